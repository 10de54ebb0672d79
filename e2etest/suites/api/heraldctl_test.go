// SPDX-License-Identifier: Apache-2.0

package api

import (
	"fmt"
	"strings"
	"testing"
)

// twoContexts is a format for a kubeconfig whose current context has an invalid token.
const twoContexts = `
apiVersion: v1
kind: Config
current-context: expired
clusters: [{name: test, cluster: {server: %q, insecure-skip-tls-verify: true}}]
users: [{name: admin, user: {token: %q}}, {name: expired, user: {token: expired}}]
contexts:
- {name: admin, context: {cluster: test, user: admin, namespace: shop}}
- {name: expired, context: {cluster: test, user: expired}}
`

// TestHeraldctlConnectionFlags checks that the API server sees the identity that kubectl's flags select.
func TestHeraldctlConnectionFlags(t *testing.T) {
	t.Parallel()
	heraldctl := binaryPath(t, "heraldctl", "build")
	c := sharedCluster(t)
	c.apply(t, `{apiVersion: v1, kind: Service, metadata: {name: db, namespace: shop}, spec: {ports: [{port: 5432}]}}`)
	kubeconfig := writeFile(t, t.TempDir(), "kubeconfig", fmt.Sprintf(twoContexts, c.config.Host, adminToken))
	for _, tc := range []struct{ flags, wantErr string }{
		{flags: "", wantErr: "rejected your credentials"},
		{flags: "--context admin"},
		{flags: "--user admin -n shop"},
		{flags: "--token " + adminToken + " -n shop"},
		{flags: "--context admin --as jane", wantErr: `User "jane" cannot list`},
		{flags: "--context admin --as jane --as-group system:masters"},
		{flags: "--context admin --request-timeout 5m"},
		{flags: "--context admin --request-timeout 1ns", wantErr: "exceeded"},
		{flags: "--context admin --server https://127.0.0.1:1", wantErr: "connection refused"},
	} {
		args := append([]string{"explain", "db", "--kubeconfig", kubeconfig}, strings.Fields(tc.flags)...)
		out, err := c.run(t, heraldctl, args...)
		if tc.wantErr != "" {
			if err == nil || !strings.Contains(err.Error(), tc.wantErr) {
				t.Errorf("%q: got error %v, want %q", tc.flags, err, tc.wantErr)
			}
		} else if err != nil || !strings.Contains(out, "Service shop/db is of type ClusterIP") {
			t.Errorf("%q: got error %v and output:\n%s", tc.flags, err, out)
		}
	}
}
