// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl"
)

const addressesLong = `Shows the LoadBalancer IPs of Services, their pools, and the nodes that announce them.

SINCE is the time at which the controller assigned the IP. "<TIME" means that the Service had the IP at that
time already. "-" means none or unknown. A shared IP has one line for each Service. A reserved IP that no
Service uses has "-" as its Service. -o wide also shows the quota of the namespace.`

const addressesExample = `  heraldctl addresses                        all IPs
  heraldctl addresses -n shop --pool web     IPs from pool web in namespace shop
  heraldctl addresses -o wide                also interfaces, sharing keys, reasons and quotas
  heraldctl addresses -o json | jq -r '.addresses[] | select(.nodes == null).address'
  heraldctl addresses --from cluster.yaml    read a dump`

func addressesCommand(s *source) *cobra.Command {
	var f ctl.Filter
	var output string
	cmd := &cobra.Command{
		Use:     "addresses",
		Aliases: []string{"address", "addr"},
		Short:   "Show the LoadBalancer IPs of Services",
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
	cmd.Flags().StringVar(&f.Pool, "pool", "", "show only IPs from this IPAddressPool")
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
