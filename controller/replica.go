// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"context"
	"fmt"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"
	"sigs.k8s.io/controller-runtime/pkg/client"
	ctrllog "sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/kube"
)

// The timing of leader election. A leader that crashes is replaced after leaseDuration. One that shuts down gracefully
// releases the Lease.
const (
	leaseDuration = 15 * time.Second
	renewDeadline = 10 * time.Second
	// retryPeriod adds twice to the failover time after a crash. A standby sees each renewal up to one period late, and
	// checks again up to one period after the Lease has expired.
	retryPeriod = time.Second
)

// shutdownTimeout is how long running tasks get to return. It is within the Pods' termination grace period.
const shutdownTimeout = 8 * time.Second

// task is a function that every replica runs from the start, or that only the leader runs. If it returns an error, the
// process exits. On a graceful shutdown the context of the leader's tasks ends first, and the Lease is released after
// they have returned.
type task struct {
	work       func(context.Context) error
	leaderOnly bool
}

// Start implements manager.Runnable.
func (t task) Start(ctx context.Context) error { return t.work(ctx) }

// NeedLeaderElection implements manager.LeaderElectionRunnable.
func (t task) NeedLeaderElection() bool { return t.leaderOnly }

// runReplica runs all tasks until ctx is done or one of them fails, or until the
// leadership is lost. It uses controller-runtime's manager for the tasks and the
// leader election, and not for caches, clients, health or metrics.
func runReplica(ctx context.Context, conn *kube.Client, namespace string, direct client.Client, tasks []task) error {
	ctrllog.SetLogger(klog.Background())
	mgr, err := manager.New(conn.Config, manager.Options{
		// "0" turns both off. Package telemetry serves them, with a limit on connections and with its own registry.
		HealthProbeBindAddress:        "0",
		Metrics:                       metricsserver.Options{BindAddress: "0"},
		GracefulShutdownTimeout:       new(shutdownTimeout),
		LeaderElection:                true,
		LeaderElectionID:              api.LeaseController,
		LeaderElectionNamespace:       namespace,
		LeaderElectionReleaseOnCancel: true,
		LeaseDuration:                 new(leaseDuration),
		RenewDeadline:                 new(renewDeadline),
		RetryPeriod:                   new(retryPeriod),
		// The manager's client would read from a cache of its own and fill it.
		NewClient: func(*rest.Config, client.Options) (client.Client, error) { return direct, nil },
	})
	if err != nil {
		return fmt.Errorf("make the manager: %w", err)
	}
	for _, t := range tasks {
		if err := mgr.Add(t); err != nil {
			return fmt.Errorf("add a task: %w", err)
		}
	}
	return mgr.Start(ctx)
}
