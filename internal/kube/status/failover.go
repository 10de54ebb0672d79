// SPDX-License-Identifier: Apache-2.0

package status

import (
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/bond"
)

// Failover returns the failover field of a speaker's ConfigurationState, from which heraldctl computes the node's L2
// failover time. deadInterval is how long a node may be silent before its VIPs move. bonds are the node's bonded
// interfaces: Herald waits for a bond to recover from a link failure, so a slow one delays failover.
func Failover(deadInterval time.Duration, bonds []bond.Bond) *v1beta1.FailoverStatus {
	out := &v1beta1.FailoverStatus{DeadInterval: metav1.Duration{Duration: deadInterval}}
	for _, b := range bonds {
		out.Bonds = append(out.Bonds, v1beta1.BondStatus{
			Name:         b.Name,
			Mode:         string(b.Mode),
			Settings:     b.Settings(),
			RecoveryTime: metav1.Duration{Duration: b.RecoveryTime()},
			BalancesLoad: b.BalancesLoad(),
			Warning:      b.Warning(),
		})
	}
	return out
}
