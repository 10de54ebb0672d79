// SPDX-License-Identifier: Apache-2.0

package install

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/internal/core/preflight"
)

func TestOnlyNamedChecksAreIgnored(t *testing.T) {
	t.Parallel()
	failure := preflight.Result{Severity: preflight.Failure}
	warning := preflight.Result{Severity: preflight.Warning}
	in := Installer{Out: io.Discard, IgnoredChecks: []string{"subnet", "nodes"}}

	in.report("subnet", failure)
	in.report("nodes", warning)
	if err := in.stopOnFailure(); err != nil || in.warned {
		t.Errorf("ignored checks: got %v, warned: %t", err, in.warned)
	}

	in.report("free-ips", failure)
	in.report("free-ips", failure)
	in.report("bgp", warning)
	if err := in.stopOnFailure(); err == nil || !strings.HasSuffix(err.Error(), "=free-ips") || !in.warned {
		t.Errorf("other checks: got %v, warned: %t", err, in.warned)
	}
}

// failingClient returns a different error each time, like a connection whose source port changes.
type failingClient struct{ client.Client }

func (failingClient) Get(context.Context, client.ObjectKey, client.Object, ...client.GetOption) error {
	return fmt.Errorf("connection reset at %s", time.Now())
}

func (failingClient) List(context.Context, client.ObjectList, ...client.ListOption) error {
	return fmt.Errorf("connection reset at %s", time.Now())
}

func TestAPIErrorsDoNotExtendTheTimeout(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		in := Installer{Out: io.Discard, Cluster: Cluster{Client: failingClient{}, Timeout: time.Minute}}
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		if err := in.awaitRollout(ctx, &workloads{}); !errors.Is(err, errTimeout) {
			t.Errorf("got %v", err)
		}
	})
}
