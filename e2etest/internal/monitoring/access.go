// SPDX-License-Identifier: Apache-2.0

//go:build linux

package monitoring

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"github.com/heraldlb/herald/e2etest/internal/harness"
)

const revokeTimeout = 30 * time.Second

// access is what the chart adds to a default installation so that its monitors may read the metrics.
type access struct {
	lab      harness.Testbed
	manifest []byte
}

// secretKey selects a key of a Secret in Herald's namespace.
type secretKey struct{ Name, Key string }

func (a access) grant(ctx context.Context) error {
	_, _, err := a.lab.Kubectl(ctx, bytes.NewReader(a.manifest), "create", "-f", "-")
	return err
}

// revoke deletes the objects, because resetting the lab would leave the ClusterRoleBinding behind.
func (a access) revoke() error {
	ctx, cancel := context.WithTimeout(context.Background(), revokeTimeout) //nolint:forbidigo // also after Ctrl-C
	defer cancel()
	_, _, err := a.lab.Kubectl(ctx, bytes.NewReader(a.manifest), "delete", "--ignore-not-found", "-f", "-")
	return err
}

// read waits until Kubernetes has filled in a key of a Secret, and returns its value.
func (a access) read(ctx context.Context, secret secretKey) (string, error) {
	name := "secret/" + secret.Name
	filled := fmt.Sprintf("--for=jsonpath={.data.%s}", secret.Key)
	if _, _, err := a.lab.Kubectl(ctx, nil, "wait", name, "-n", namespace, filled); err != nil {
		return "", err
	}
	decoded := fmt.Sprintf("--output=go-template={{.data.%s | base64decode}}", secret.Key)
	value, _, err := a.lab.Kubectl(ctx, nil, "get", name, "-n", namespace, decoded)
	return string(value), err
}
