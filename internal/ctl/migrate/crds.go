// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/heraldlb/herald/internal/ctl/input"
)

// crd is a CustomResourceDefinition. It is unstructured so that a backup keeps fields that heraldctl does not know.
type crd = unstructured.Unstructured

// backup is a List that kubectl accepts. The rollback file is one, with MetalLB's CRDs from before Herald's replaced
// them. YAML keys are sorted, so kind is on the last line, and a truncated file lacks it.
type backup struct {
	APIVersion string                       `json:"apiVersion"`
	Items      []*unstructured.Unstructured `json:"items"`
	Kind       string                       `json:"kind"`
}

// isHeraldPoolCRD reports whether the IPAddressPool CRD is Herald's. MetalLB's has no quotas field.
func isHeraldPoolCRD(pools *crd) bool {
	data, err := pools.MarshalJSON()
	return err == nil && bytes.Contains(data, []byte(`"quotas"`))
}

// poolsFirst moves the IPAddressPool CRD to the front. That CRD is replaced first and restored last, so as long as it
// is MetalLB's, all the others are too.
func poolsFirst(crds []*crd) error {
	i := slices.IndexFunc(crds, func(d *crd) bool { return d.GetName() == ipAddressPools })
	if i < 0 {
		return fmt.Errorf("%s is missing", ipAddressPools)
	}
	crds[0], crds[i] = crds[i], crds[0]
	return nil
}

// saveCRDs writes the rollback file. It overwrites an existing file only if that is a backup of this cluster, and only
// after verifying the new backup.
func saveCRDs(f Found, path string) action {
	return action{
		description: "save the metallb.io CRDs to " + path,
		run: func(ctx context.Context, c Cluster) error {
			if err := checkReplaceable(f, path); err != nil {
				return err
			}
			saved := backup{APIVersion: "v1", Kind: "List"}
			for _, name := range f.Definitions {
				d, err := get[*crd](ctx, c.Client, ref{kind: kindCRD, name: name})
				if err != nil {
					return fmt.Errorf("read %s: %w", name, err)
				}
				d.SetResourceVersion("")
				d.SetManagedFields(nil)
				saved.Items = append(saved.Items, d)
			}
			return writeBackup(path, saved, func(written string) error {
				_, err := readBackup(f, written)
				return err
			})
		},
	}
}

// checkReplaceable fails if a migration would overwrite anything but a backup of this cluster.
func checkReplaceable(f Found, path string) error {
	_, err := readBackup(f, path)
	if errors.Is(err, fs.ErrNotExist) {
		err = requireAbsent(configurationPath(path))
	}
	if err != nil {
		return fmt.Errorf("%w; choose another file with --saved", err)
	}
	return nil
}

func requireAbsent(path string) error {
	if _, err := os.Lstat(path); err == nil {
		return fmt.Errorf("%s already exists", path)
	}
	return nil
}

// writeBackup writes a temporary file, verifies it, and then renames it to path. Only the user can read it, because a
// BGPPeer may have a password.
func writeBackup(path string, saved backup, verify func(path string) error) error {
	data, err := yaml.Marshal(saved)
	if err != nil {
		return err
	}
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer dir.Close()
	temporary, err := os.CreateTemp(dir.Name(), ".heraldctl-")
	if err != nil {
		return err
	}
	defer os.Remove(temporary.Name())
	_, err = temporary.Write(data)
	if err := errors.Join(err, temporary.Sync(), temporary.Close()); err != nil {
		return err
	}
	if err := verify(temporary.Name()); err != nil {
		return fmt.Errorf("verify the backup: %w", err)
	}
	if err := os.Rename(temporary.Name(), path); err != nil {
		return err
	}
	_ = dir.Sync() // not all file systems can sync a directory
	return nil
}

// readBackup returns the CRDs in a rollback file, pools first. It fails unless they can restore this cluster.
func readBackup(f Found, path string) ([]*crd, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	data, err := input.ReadText(file)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	crds, err := parseBackup(data)
	if err != nil {
		return nil, fmt.Errorf("%s does not contain MetalLB's CRDs: %w", path, err)
	}
	if uid := crds[0].GetUID(); uid != "" && uid != f.poolCRDUID {
		return nil, fmt.Errorf("%s was saved from another cluster: metadata.uid of %s differs", path, ipAddressPools)
	}
	return crds, nil
}

func parseBackup(data []byte) ([]*crd, error) {
	var saved backup
	if err := input.Unmarshal(data, &saved); err != nil {
		return nil, err
	}
	isInvalid := func(d *crd) bool { return d == nil || d.GroupVersionKind() != kindCRD.gvk() }
	if saved.Kind != "List" || slices.ContainsFunc(saved.Items, isInvalid) {
		return nil, errors.New("it is not a complete List of CustomResourceDefinitions")
	}
	if err := poolsFirst(saved.Items); err != nil {
		return nil, err
	}
	if isHeraldPoolCRD(saved.Items[0]) {
		return nil, fmt.Errorf("%s is Herald's", ipAddressPools)
	}
	return saved.Items, nil
}

func installCRDs(r release) action {
	return action{
		description: "create or replace the CRDs from Herald's chart",
		run: func(ctx context.Context, c Cluster) error {
			crds, err := r.renderCRDs(ctx, c)
			if err != nil {
				return err
			}
			if err := poolsFirst(crds); err != nil {
				return err
			}
			// With any other field manager, Helm 4 would report a conflict in the first upgrade that changes a CRD.
			return putCRDs(ctx, client.WithFieldOwner(c.Client, "helm"), crds)
		},
	}
}

func restoreCRDs(f Found, path string) action {
	return action{
		description: "restore MetalLB's CRDs from " + path,
		run: func(ctx context.Context, c Cluster) error {
			crds, err := readBackup(f, path)
			if err != nil {
				return err
			}
			slices.Reverse(crds)
			return putCRDs(ctx, c.Client, crds)
		},
	}
}

// putCRDs creates or replaces CRDs, in order.
func putCRDs(ctx context.Context, api client.Client, crds []*crd) error {
	for _, desired := range crds {
		err := update(ctx, api, ref{kind: kindCRD, name: desired.GetName()}, func(live *crd) {
			live.SetLabels(desired.GetLabels())
			live.SetAnnotations(desired.GetAnnotations())
			live.Object["spec"] = desired.Object["spec"]
		})
		if apierrors.IsNotFound(err) {
			err = api.Create(ctx, desired)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", desired.GetName(), err)
		}
	}
	return nil
}
