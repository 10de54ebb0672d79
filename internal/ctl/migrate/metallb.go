// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/heraldlb/herald/internal/core/preflight"
)

// Goal is the state that a migration from MetalLB should reach.
type Goal int

const (
	// Takeover leaves Herald running, and MetalLB stopped.
	Takeover Goal = iota
	// Finish also deletes MetalLB. It cannot be rolled back.
	Finish
	// Rollback leaves MetalLB running, and removes Herald.
	Rollback
)

// Options are the user's choices for a migration from MetalLB.
type Options struct {
	Goal Goal
	// Chart is Herald's chart in any form that Helm accepts: a directory, an archive or an OCI reference.
	Chart string
	// KubeVersion is the version of the API server, which helm template does not look up.
	KubeVersion string
	// HelmArgs are added to each helm upgrade, for example --set controller.image.repository=...
	HelmArgs []string
	// Saved is the path of the rollback file, which holds MetalLB's CRDs.
	Saved string
	// Force turns failed preflight checks into a warning. In a rollback, it skips the wait for Herald's rollout.
	// If an earlier run has completed the takeover, it lets Finish skip the final check.
	Force bool
	// RollbackOnFailure makes Run roll back if the takeover costs a VIP its announcement.
	RollbackOnFailure bool
}

// MetalLB plans a migration from MetalLB.
type MetalLB struct {
	Cluster
	Options
	// CheckOnNodes is install.CheckOnNodes for this cluster. It is the only preflight check that creates objects, and
	// the only slow one. A dry run leaves it nil.
	CheckOnNodes func(ctx context.Context, namespace string, manifest []byte, held preflight.NodePorts) error
}

// Plan inspects the cluster, prints what it finds, and returns the steps that remain to reach the goal.
func (m *MetalLB) Plan(ctx context.Context, out io.Writer) ([]Step, error) {
	if err := m.checkHelm(ctx); err != nil {
		return nil, err
	}
	f, err := find(ctx, m.Cluster)
	if errors.Is(err, errFinished) && m.Goal == Finish {
		fmt.Fprintf(out, "%v.\n", err)
		return finishWithoutWorkloads(ctx, m.Client)
	}
	if errors.Is(err, errFinished) && m.Goal == Rollback {
		return nil, fmt.Errorf("cannot roll back: %w. After --finish, MetalLB has to be installed again", err)
	}
	if err != nil {
		return nil, err
	}
	fmt.Fprintln(out, f)
	r := newRelease(f, m.Options)
	if f.valuesChanged, err = r.changesValues(ctx, m.Cluster, f); err != nil {
		return nil, err
	}
	_, backupErr := readBackup(f, m.Saved)
	steps := allSteps(f, m.Options, backupErr == nil)
	if m.Goal == Rollback {
		if err := m.checkRollback(ctx, f, backupErr); err != nil {
			return nil, err
		}
		return rollback(steps), nil
	}
	if f.HasHeraldCRDs && backupErr != nil && m.Goal == Takeover {
		m.Warn("the CRDs are already replaced, and --back needs the file that the first run saved: " +
			backupErr.Error())
	}
	if err := m.checkValuesKept(ctx, f, r); err != nil {
		return nil, err
	}
	steps = remaining(steps)
	// A run that resumes after Herald's installation has begun skips the checks, unless it is about to deploy the
	// user's Helm arguments, which may have changed, or finds configuration that Herald does not support.
	deploysHelmArgs := len(m.HelmArgs) > 0 && redeploys(f, r)
	if f.passedPreflight() && !deploysHelmArgs && f.checkSupported() == nil {
		return steps, nil
	}
	fmt.Fprintln(out, "Running preflight checks.")
	if err := m.preflight(ctx, f, r, steps); err != nil {
		if !m.Force {
			return nil, fmt.Errorf("preflight checks failed, and nothing was changed:\n%w", err)
		}
		m.Warn("ignoring failed preflight checks:\n" + err.Error())
	}
	return steps, nil
}

// Run is Cluster.Run with the automatic rollback. The error matches ErrUnannounced even if that succeeds.
func (m *MetalLB) Run(ctx context.Context, out io.Writer, steps []Step) error {
	failure := m.Cluster.Run(ctx, out, steps)
	if !m.RollbackOnFailure || !errors.Is(failure, ErrUnannounced) {
		return failure
	}
	fmt.Fprintln(out, "\nThe takeover failed. Rolling back to MetalLB. If this is interrupted, resume it with --back.")
	back := *m
	back.Goal = Rollback
	back.Force = true // VIPs are down, so do not wait while Herald restarts one node at a time
	undo, err := back.Plan(ctx, io.Discard)
	if err == nil {
		err = back.Cluster.Run(ctx, out, undo)
	}
	if err != nil {
		return fmt.Errorf("%w\nThe rollback failed, too: %w\nRun the command with --back to resume it", failure, err)
	}
	return fmt.Errorf("%w\nThe migration was rolled back, and MetalLB is running again", failure)
}
