// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// collectDecodeErrors copies each object's decode errors to c.DecodeErrors. A custom resource whose spec or status is
// malformed is decoded with that part empty, and carries the error. A dump would otherwise lose these errors, because
// the objects omit them from their JSON.
func (c *State) collectDecodeErrors() {
	c.DecodeErrors = map[string]api.DecodeErrors{}
	for _, list := range c.Lists() {
		for _, obj := range list.Items() {
			if errs := api.DecodeErrorsOf(obj); errs != (api.DecodeErrors{}) {
				c.DecodeErrors[decodeErrorKey(list.Kind, obj)] = errs
			}
		}
	}
}

// restoreDecodeErrors gives the objects of a loaded dump their errors from c.DecodeErrors.
func (c *State) restoreDecodeErrors() {
	for _, list := range c.Lists() {
		for _, obj := range list.Items() {
			api.SetDecodeErrorsOf(obj, c.DecodeErrors[decodeErrorKey(list.Kind, obj)])
		}
	}
}

func decodeErrorKey(kind string, obj snapshot.Object) string {
	return kind + " " + obj.GetNamespace() + "/" + obj.GetName()
}
