// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"context"
	"errors"
	"fmt"

	"github.com/heraldlb/herald/internal/ctl/render"
)

// checkRollback fails if a rollback could not be completed. backupErr is the result of reading the rollback file.
func (c Cluster) checkRollback(ctx context.Context, f Found, backupErr error) error {
	if f.Deleting {
		return errors.New("cannot roll back: MetalLB is partly deleted. Use --finish to delete the rest")
	}
	if f.HasHeraldCRDs && backupErr != nil {
		return fmt.Errorf("cannot roll back: %w. Run the command in the directory where the migration began, "+
			"or specify the file with --saved", backupErr)
	}
	c.warnAboutLostIPs(ctx, f)
	return nil
}

// warnAboutLostIPs reports each Service that would lose its IPs in a rollback to MetalLB.
func (c Cluster) warnAboutLostIPs(ctx context.Context, f Found) {
	v, err := c.View(ctx, f)
	if err != nil {
		c.Warn("cannot check whether the Services would keep their IPs: " + err.Error())
		return
	}
	for i := range v.Snapshot.Services {
		svc := &v.Snapshot.Services[i]
		if effect := describeRollback(svc, v.IPAM.DecisionOf(svc.Key)); len(svc.Assigned) > 1 && effect != keepsBoth {
			c.Warn(fmt.Sprintf("Service %s has %s. %s", svc.Key, render.Enumerate(svc.Assigned, 3), effect))
		}
	}
}
