// SPDX-License-Identifier: Apache-2.0

//go:build linux

package script

import (
	"bufio"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// prompt waits for the user to press Enter. It opens the terminal, because go test does not connect stdin. The
// scenario's timeout is suspended, but that of go test is not, so pass -timeout 0.
func (s *session) prompt(why string) error {
	tty, err := os.OpenFile("/dev/tty", os.O_RDWR, 0)
	if err != nil {
		return fmt.Errorf("break: no terminal: %w", err)
	}
	defer tty.Close()
	s.timer.Stop()
	defer s.timer.Reset(scenarioTimeout)
	fmt.Fprintf(tty, "\n--- %s stops here: %s (%.0f s after its start)\n", s.name, why, time.Since(s.begun).Seconds())
	cmd := filepath.Join(s.opts.Root, "bin", "lab") + " --name " + s.lab.Name()
	fmt.Fprintf(tty, "  %s shell [PLACE]\n  %s kubectl get services -A\n  %s status\n", cmd, cmd, cmd)
	fmt.Fprintf(tty, "captures: %s\nPress Enter to continue. ", s.dir)
	if _, err := bufio.NewReader(tty).ReadString('\n'); err != nil {
		return fmt.Errorf("break: %w", err)
	}
	return nil
}
