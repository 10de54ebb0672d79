// SPDX-License-Identifier: Apache-2.0

// Package poll is how heraldctl install, upgrade, uninstall and migrate wait for the cluster.
package poll

import (
	"context"
	"errors"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
)

const interval = 500 * time.Millisecond

// ErrTimeout means that a condition made no progress in time.
var ErrTimeout = errors.New("timed out")

// Until polls until the condition fails, or reports that nothing is pending. A description that has not been seen
// before counts as progress and restarts the timeout, so that the rollout in a large cluster can take its time.
func Until(ctx context.Context, timeout time.Duration, condition func() (pending string, err error)) error {
	seen := map[string]bool{}
	var deadline time.Time
	return wait.PollUntilContextCancel(ctx, interval, true, func(context.Context) (bool, error) {
		pending, err := condition()
		switch {
		case err != nil || pending == "":
			return true, err
		case !seen[pending]:
			seen[pending] = true
			deadline = time.Now().Add(timeout)
		case time.Now().After(deadline):
			return false, fmt.Errorf("%w after %s, waiting for %s", ErrTimeout, timeout, pending)
		}
		return false, nil
	})
}
