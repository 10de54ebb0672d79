// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl"
)

const addressesLong = `Lists LoadBalancer IPs with their Services, pools and announcing nodes.

SINCE is when the IP was assigned; "<TIME" means at or before TIME. "-" means none or unknown.
-o wide adds interfaces, sharing keys, reasons and quotas.`

const addressesExample = `  heraldctl addresses -n shop --pool web
  heraldctl addresses -o json | jq -r '.addresses[] | select(.nodes == null).address'`

func addressesCommand(s *source) *cobra.Command {
	var f ctl.Filter
	var output string
	cmd := &cobra.Command{
		Use:     "addresses",
		Aliases: []string{"address", "addr"},
		Short:   "List LoadBalancer IPs",
		Long:    addressesLong,
		Example: addressesExample,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			v, err := s.view(cmd, output, model.ServiceKey{})
			if err != nil {
				return err
			}
			f.Namespace = s.namespace
			list, err := v.Addresses(f)
			if err != nil {
				return err
			}
			if len(list) == 0 {
				fmt.Fprintln(cmd.ErrOrStderr(), "No Service has an address"+describeFilter(f)+".")
			}
			return ctl.PrintAddresses(cmd.OutOrStdout(), list, output)
		},
	}
	s.addFromFlag(cmd)
	cmd.Flags().StringVar(&f.Pool, "pool", "", "filter by IPAddressPool")
	cmd.Flags().StringVarP(&output, "output", "o", "table", "table, wide, json or yaml")
	completeFlag(cmd, "pool", s.complete(ctl.Pools))
	return cmd
}

// describeFilter returns a suffix such as " from pool web in namespace shop".
func describeFilter(f ctl.Filter) string {
	text := ""
	if f.Pool != "" {
		text += " from pool " + f.Pool
	}
	if f.Namespace != "" {
		text += " in namespace " + f.Namespace
	}
	return text
}
