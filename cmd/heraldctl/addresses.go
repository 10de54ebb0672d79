// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl"
)

const addressesLong = `Shows the addresses of Services, their pools, and the nodes that announce them.

SINCE is the time at which the controller assigned the address. "<TIME" means that the Service had the address at
that time already. "-" means none or unknown. A shared address has one line for each Service. A reserved address that
no Service uses has "-" as its Service. -o wide also shows the quota of the namespace.`

const addressesExample = `  heraldctl addresses                        all addresses
  heraldctl addresses -n shop --pool web     addresses from pool web in namespace shop
  heraldctl addresses -o wide                also interfaces, sharing keys, reasons and quotas
  heraldctl addresses -o json | jq -r '.addresses[] | select(.nodes == null).address'
  heraldctl addresses --from cluster.yaml    read a dump`

func addressesCommand(s *source) *cobra.Command {
	var f ctl.Filter
	output := ""
	cmd := &cobra.Command{
		Use:     "addresses",
		Aliases: []string{"address", "addr"},
		Short:   "Show the addresses of Services",
		Long:    addressesLong,
		Example: addressesExample,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			v, err := s.look(cmd, output, model.ServiceKey{})
			if err != nil {
				return err
			}
			f.Namespace = s.namespace
			list, err := v.Addresses(f)
			if err != nil {
				return err
			}
			if len(list) == 0 {
				fmt.Fprintln(cmd.ErrOrStderr(), "No Service has an address"+which(f)+".")
			}
			return ctl.PrintAddresses(cmd.OutOrStdout(), list, output)
		},
	}
	s.addFrom(cmd)
	cmd.Flags().StringVar(&f.Pool, "pool", "", "show only addresses from this IPAddressPool")
	cmd.Flags().StringVarP(&output, "output", "o", "table", "table, wide, json or yaml")
	offer(cmd, "pool", s.complete(ctl.Pools))
	return cmd
}

// which ends the sentence that there is none.
func which(f ctl.Filter) string {
	text := ""
	if f.Pool != "" {
		text += " from pool " + f.Pool
	}
	if f.Namespace != "" {
		text += " in namespace " + f.Namespace
	}
	return text
}
