// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"bufio"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// confirm asks the user whether to continue. Ctrl-C means no.
func confirm(cmd *cobra.Command) bool {
	fmt.Fprint(cmd.OutOrStdout(), "\nContinue? (y/N) ")
	answer := make(chan string, 1)
	go func() {
		line, _ := bufio.NewReader(cmd.InOrStdin()).ReadSlice('\n') // at most one buffer
		answer <- string(line)
	}()
	select {
	case line := <-answer:
		if line == "" {
			fmt.Fprintln(cmd.OutOrStdout(), "\nNo input. To skip this prompt, add --yes.")
		}
		return strings.TrimSpace(line) == "y"
	case <-cmd.Context().Done():
		return false
	}
}
