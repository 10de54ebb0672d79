// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
)

// metallbRecord is Helm's record of the metallb chart, with the subcharts crds and frr-k8s.
const metallbRecord = "SDRzSUFBQUFBQUFDQTZ0V1NzNUlMQ3BSc2xLb1ZzcE5MVWxNU1N4SkJIUHlFbk5UZ1F5d1lFNU9rcEtPZ2xKS2FrRnFYa3BxWG5K" +
	"bWFqRlFLaHFoS0xrb3BWaXBWZ2RKVzFwUmtXNjJCVkF3dHJhMkZnQW00UjUzWlFBQUFBPT0="

func TestGuardStaysAsLongAsMetalLBsRelease(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		record             string
		uninstalled, stays bool
	}{
		"own chart":              {record: metallbRecord},
		"own chart, uninstalled": {record: metallbRecord, uninstalled: true},
		"subchart":               {record: "other", stays: true},
		"subchart, uninstalled":  {record: "other", uninstalled: true, stays: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			saved := filepath.Join(t.TempDir(), "saved.yaml")
			c := newFakeCluster(t, nativeMetalLB+`
- {kind: Secret, metadata: {name: record, namespace: lb, labels: {owner: helm, name: lb}}, data: {release: `+tt.record+`}}`)
			c.merge(metallbSpeakerKey, `{"metadata": {"annotations": {"meta.helm.sh/release-name": "lb"}}}`)
			c.must(migrateTo(c, Takeover, saved))
			if tt.uninstalled {
				maps.DeleteFunc(c.objects, func(key objectKey, _ string) bool {
					return key == metallbSpeakerKey || key == metallbControllerKey
				})
			}
			c.must(migrateTo(c, Finish, saved))
			for _, key := range []objectKey{
				{"Secret", "lb", "record"},
				{Kind: "ValidatingAdmissionPolicy", Name: guardName},
				{Kind: "ValidatingAdmissionPolicyBinding", Name: guardName},
			} {
				if _, exists := c.objects[key]; exists != tt.stays {
					t.Errorf("%s: %s exists = %t, want %t", name, key.Kind, exists, tt.stays)
				}
			}
		})
	}
}

func TestConfigurationIsSaved(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		c := newFakeCluster(t, nativeMetalLB+`
- {kind: IPAddressPool, metadata: {name: elsewhere, namespace: other}}
- kind: IPAddressPool
  metadata: {name: lan, namespace: lb, uid: u, resourceVersion: "1", labels: {zone: a}}
  spec: {addresses: ["fd00::/120"]}
  status: {assignedIPv6: 1}`)
		c.must(migrateTo(c.clone(), Takeover, filepath.Join(dir, "saved.yaml")))
		const want = `apiVersion: v1
items:
- apiVersion: metallb.io/v1beta1
  kind: IPAddressPool
  metadata:
    labels:
      zone: a
    name: lan
    namespace: lb
  spec:
    addresses:
    - fd00::/120
kind: List
`
		path := filepath.Join(dir, "saved-objects.yaml")
		if got := readFile(t, path); got != want {
			t.Errorf("got:\n%s\nwant:\n%s", got, want)
		}

		// Without its rollback file, the file could be anybody's.
		c.must(os.Remove(filepath.Join(dir, "saved.yaml")))
		err := migrateTo(c, Takeover, filepath.Join(dir, "saved.yaml"))
		if err == nil || !strings.Contains(err.Error(), path+" already exists") {
			t.Errorf("got error %v", err)
		}
	})
}
