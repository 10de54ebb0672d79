// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"bytes"
	"encoding/json"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/kube"
)

// A password in a variable could be guessed from the digest of the containers.
func TestDumpOmitsTemplateWithExtraEnv(t *testing.T) {
	t.Parallel()
	for variable, wantTemplate := range map[string]bool{"METALLB_ML_LABELS": true, "HTTPS_PROXY": false} {
		speakers := &appsv1.DaemonSet{Labels: map[string]string{kube.LabelComponent: api.ComponentSpeaker}}
		speakers.Spec.Template.Spec.Containers = []corev1.Container{{
			Name: api.ComponentSpeaker,
			Args: []string{"--saved-plan=/run/plan"},
			Env:  []corev1.EnvVar{{Name: variable, Value: "text"}},
		}}
		r := &reader{state: &State{Installation: &Installation{}}}
		r.addWorkload(speakers)
		var written bytes.Buffer
		if err := Write(&written, r.state, "json"); err != nil {
			t.Fatal(err)
		}
		var dumped State
		if err := json.Unmarshal(written.Bytes(), &dumped); err != nil {
			t.Fatal(err)
		}
		if _, isKnown := dumped.SpeakerDaemonSet(); isKnown != wantTemplate {
			t.Errorf("%s: the dump has the template: %v, want %v", variable, isKnown, wantTemplate)
		}
		if found, _ := r.state.SpeakerDaemonSet(); found == nil {
			t.Errorf("%s: the State has lost the template", variable)
		}
	}
}
