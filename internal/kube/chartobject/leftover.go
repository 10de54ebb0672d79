// SPDX-License-Identifier: Apache-2.0

package chartobject

import (
	"maps"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api/v1beta1"
)

// SettingThatDeletes returns what to add to the values, such as "bgpPeers: []", to delete an object that is kept only
// because a value is omitted. It returns "" for any other object. Its arguments are as for Deletes.
func (v Values) SettingThatDeletes(list string, object metav1.Object, pools []*v1beta1.IPAddressPool) string {
	if v.Deletes(list, object, pools) {
		return ""
	}
	for _, value := range []string{CreatedFor(object), list} {
		with := Values{value: nil}
		maps.Copy(with, v)
		if !with.Deletes(list, object, pools) {
			continue
		}
		if value == "dhcp" {
			return "dhcp: false"
		}
		return value + ": []"
	}
	return ""
}
