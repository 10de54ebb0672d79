// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"
)

// redeploys reports whether the remaining steps upgrade an existing release. restartOnDefaultPorts is the last step
// that runs helm upgrade.
func redeploys(f Found, r release) bool {
	return f.HeraldRelease.Exists() && !f.Deleting && !restartOnDefaultPorts(f, r).done
}

// checkValuesKept fails if a run without Helm arguments would reset values that the user has set. Reusing the release's
// values is not an option, because they may include the temporary ports that let Herald run alongside MetalLB (see
// sideBySideValues).
func (m *MetalLB) checkValuesKept(ctx context.Context, f Found, r release) error {
	if !redeploys(f, r) || len(m.HelmArgs) > 0 {
		return nil
	}
	values, err := r.deployedValues(ctx, m.Cluster)
	if err != nil || len(values) == 0 {
		return err
	}
	return r.wouldReset(keysOf(values))
}

// keysOf returns the keys of values in the form KEY=VALUE. The rest may be a password.
func keysOf(values []string) sets.Set[string] {
	keys := sets.New[string]()
	for _, value := range values {
		key, _, _ := strings.Cut(value, "=")
		keys.Insert(key)
	}
	return keys
}

// wouldReset returns the error for values that the user has set earlier, but not in this run.
func (r release) wouldReset(lost sets.Set[string]) error {
	return fmt.Errorf("nothing was changed: redeploying Helm release %s/%s would reset %s. "+
		"Repeat your Helm arguments after --, or add -- --reset-values to discard these values",
		r.namespace, releaseName, strings.Join(sets.List(lost), ", "))
}

// changesValues reports whether the user's Helm arguments would change the values of a release that is deployed. It
// fails if they leave out a value by accident.
func (r release) changesValues(ctx context.Context, c Cluster, f Found) (bool, error) {
	if len(r.options.HelmArgs) == 0 || r.options.Goal == Rollback || !f.heraldDeployed() || f.Deleting {
		return false, nil
	}
	deployed, err := r.deployedValues(ctx, c)
	if err != nil {
		return false, err
	}
	rendered, err := r.render(ctx, c)
	if err != nil {
		return false, fmt.Errorf("nothing was changed: helm cannot install Herald: %w", err)
	}
	desired, err := r.userValues(rendered.Values)
	if err != nil {
		return false, err
	}
	lost := keysOf(deployed).Difference(keysOf(desired))
	if len(lost) > 0 && !slices.Contains(r.options.HelmArgs, "--reset-values") {
		return false, r.wouldReset(lost)
	}
	return !slices.Equal(deployed, desired), nil
}

// deployedValues returns the userValues of the latest revision.
func (r release) deployedValues(ctx context.Context, c Cluster) ([]string, error) {
	out, err := c.helmClient(r.namespace).Run(ctx, nil, "get", "values", releaseName, "--output=json")
	if err != nil {
		return nil, err
	}
	return r.userValues(out)
}

// userValues converts values from JSON to a sorted list of KEY=VALUE, without those that the migration sets itself.
func (r release) userValues(data []byte) ([]string, error) {
	var values map[string]any
	if err := json.Unmarshal(data, &values); err != nil {
		return nil, fmt.Errorf("parse the values of Helm release %s: %w", releaseName, err)
	}
	setByMigration := slices.Concat(r.inherited, rollbackValues(), []string{"nameOverride=", "fullnameOverride="})
	return sets.List(sets.New(flatten("", values)...).Delete(setByMigration...)), nil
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
