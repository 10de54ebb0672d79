// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"testing"
)

// The last step deletes Helm's record of a release only if the release is nothing but MetalLB.
func TestHelmRecordOfParentChartIsKept(t *testing.T) {
	t.Parallel()
	const cluster = `
- {kind: ClusterRoleBinding, metadata: {name: "metallb:speaker"}, subjects: [{namespace: lb}]}
- {kind: CustomResourceDefinition, metadata: {name: ipaddresspools.metallb.io}}
- kind: DaemonSet
  metadata:
    name: speaker
    namespace: lb
    labels: {app: metallb, component: speaker}
    annotations: {meta.helm.sh/release-name: lb}
- {kind: Secret, metadata: {name: record, namespace: lb, labels: {owner: helm, name: lb}}, data: {release: %s}}`
	for chart, want := range map[string]bool{
		`{"name": "metallb", "dependencies": [{"name": "crds"}]}`:     true,
		`{"name": "platform", "dependencies": [{"name": "metallb"}]}`: false,
		`{"name": "metallb", "dependencies": [{"name": "metallb"}]}`:  false,
		`no JSON`: false,
	} {
		var compressed bytes.Buffer
		writer := gzip.NewWriter(&compressed)
		_, err := fmt.Fprintf(writer, `{"chart": {"metadata": %s}}`, chart)
		if err := errors.Join(err, writer.Close()); err != nil {
			t.Fatal(err)
		}
		record := base64.StdEncoding.AppendEncode(nil, compressed.Bytes())
		found, err := findIn(t, fmt.Sprintf(cluster, base64.StdEncoding.EncodeToString(record)))
		if err != nil {
			t.Fatal(err)
		}
		if got := slices.Contains(found.leftovers, ref{kindSecret, "lb", "record"}); got != want {
			t.Errorf("chart %s: the record is deleted: %v, want %v", chart, got, want)
		}
	}
}
