// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/addresses"
	"github.com/heraldlb/herald/internal/ctl/render"
)

const addressesLong = `Lists LoadBalancer IPs with their Services, pools and announcing nodes.

SINCE is when the IP was assigned; "<TIME" means at or before TIME. "-" means none or unknown.
-o wide adds interfaces, sharing keys, quotas, and the reason of the Announced condition.`

const addressesExample = `  heraldctl addresses -n shop --pool web
  heraldctl addresses -o jsonpath='{.addresses[*].address}'
  heraldctl addresses -o json | jq -r '.addresses[] | select(.nodes == null).address'`

// addressesCommand returns heraldctl addresses, which reads the cluster or, with --from, a dump.
func addressesCommand(s *source) *cobra.Command {
	var f addresses.Filter
	var output render.Format
	cmd := &cobra.Command{
		Use:     "addresses",
		Aliases: []string{"address", "addr"},
		Short:   "List LoadBalancer IPs",
		Long:    addressesLong,
		Example: addressesExample,
		Args:    cobra.NoArgs,
		RunE: s.withView(func(cmd *cobra.Command, v *ctl.View, _ model.ServiceKey) error {
			f.Namespace = s.namespaceFilter()
			list, err := addresses.List(v, f)
			if err != nil {
				return err
			}
			if len(list) == 0 {
				fmt.Fprintln(cmd.ErrOrStderr(), "No Service has an address"+describeFilter(f)+".")
			}
			return addresses.Print(cmd.OutOrStdout(), list, output)
		}),
	}
	s.addFromFlag(cmd)
	cmd.Flags().StringVar(&f.Pool, "pool", "", "filter by IPAddressPool")
	s.addAllNamespacesFlag(cmd)
	addTableFlags(cmd, &output)
	completeFlag(cmd, "pool", s.complete(&v1beta1.IPAddressPoolList{}))
	return cmd
}

// describeFilter returns a suffix such as " from pool web in namespace shop".
func describeFilter(f addresses.Filter) string {
	text := ""
	if f.Pool != "" {
		text += " from pool " + f.Pool
	}
	if f.Namespace != "" {
		text += " in namespace " + f.Namespace
	}
	return text
}
