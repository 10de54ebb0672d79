// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

// redeploys reports whether the remaining steps upgrade an existing release. restartOnDefaultPorts is the last step
// that runs helm upgrade.
func redeploys(f Found, r release) bool {
	return f.HeraldRelease.Exists() && !f.Deleting && !restartOnDefaultPorts(f, r).done
}

// checkValuesKept fails if a run without Helm arguments would reset values that the user has set. Reusing the release's
// values is not an option, because they may include the temporary ports that let Herald run alongside MetalLB (see
// sideBySideValues).
func (m *MetalLB) checkValuesKept(ctx context.Context, f Found) error {
	r := newRelease(f, m.Options)
	if !redeploys(f, r) || len(m.HelmArgs) > 0 {
		return nil
	}
	out, err := m.helmClient(f.Namespace).Run(ctx, nil, "get", "values", releaseName, "--output=json")
	if err != nil {
		return err
	}
	var values map[string]any
	if err := json.Unmarshal(out, &values); err != nil {
		return fmt.Errorf("parse the output of helm get values: %w", err)
	}
	setByMigration := slices.Concat(r.inherited, rollbackValues(), []string{"nameOverride=", "fullnameOverride="})
	var lost []string
	for _, value := range flatten("", values) {
		if !slices.Contains(setByMigration, value) {
			key, _, _ := strings.Cut(value, "=") // the rest may be a password
			lost = append(lost, key)
		}
	}
	if len(lost) == 0 {
		return nil
	}
	slices.Sort(lost)
	return fmt.Errorf("nothing was changed: redeploying Helm release %s/%s would reset %s. "+
		"Repeat your Helm arguments after --, or add -- --reset-values to discard these values",
		f.Namespace, releaseName, strings.Join(lost, ", "))
}

// flatten returns nested chart values as KEY=VALUE, in no particular order.
func flatten(prefix string, values map[string]any) (flat []string) {
	for key, value := range values {
		if nested, ok := value.(map[string]any); ok {
			flat = append(flat, flatten(prefix+key+".", nested)...)
		} else {
			flat = append(flat, fmt.Sprintf("%s%s=%v", prefix, key, value))
		}
	}
	return flat
}
