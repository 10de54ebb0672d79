// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// A container is the only container of a speaker Pod, to be run as a plain process. Its volumes are directories below
// root, so a program finds them only through the paths in its arguments and environment.
type container struct {
	corev1.Container

	pod  *corev1.Pod
	root string
}

func newContainer(pod *corev1.Pod, root string) (container, error) {
	if n := len(pod.Spec.Containers); n != 1 {
		return container{}, fmt.Errorf("a hollow node runs one container, but Pod %s has %d", pod.Name, n)
	}
	return container{Container: pod.Spec.Containers[0], pod: pod, root: root}, nil
}

// invocation returns the arguments and the environment that a kubelet would pass, with the paths of volumes relocated.
// It fails on anything that it cannot reproduce, because the speaker would then not be measured as it is installed.
func (c container) invocation() (args, env []string, err error) {
	if len(c.Command) > 0 || len(c.EnvFrom) > 0 {
		return nil, nil, fmt.Errorf("a hollow node does not support command or envFrom, which Pod %s sets", c.pod.Name)
	}
	var references []string
	for _, v := range c.Env {
		value := strings.NewReplacer(references...).Replace(v.Value)
		if v.ValueFrom != nil {
			if value, err = c.resolve(v); err != nil {
				return nil, nil, err
			}
		}
		references = append(references, "$("+v.Name+")", value)
		env = append(env, c.relocate(v.Name+"="+value))
	}
	expander := strings.NewReplacer(references...)
	for _, arg := range c.Args {
		args = append(args, c.relocate(expander.Replace(arg)))
	}
	return args, env, nil
}

// resolve returns the value of a variable that uses the downward API.
func (c container) resolve(v corev1.EnvVar) (string, error) {
	fields := map[string]string{
		"metadata.name":      c.pod.Name,
		"metadata.namespace": c.pod.Namespace,
		"spec.nodeName":      c.pod.Spec.NodeName,
		"status.hostIP":      c.pod.Status.HostIP,
		"status.podIP":       c.pod.Status.PodIP,
	}
	if ref := v.ValueFrom.FieldRef; ref != nil && fields[ref.FieldPath] != "" {
		return fields[ref.FieldPath], nil
	}
	limit, limited := c.Resources.Limits[corev1.ResourceMemory]
	if ref := v.ValueFrom.ResourceFieldRef; ref != nil && ref.Resource == "limits.memory" && limited {
		divisor := max(1, ref.Divisor.Value())
		return fmt.Sprint((limit.Value() + divisor - 1) / divisor), nil // The kubelet rounds up.
	}
	return "", fmt.Errorf("a hollow node cannot resolve variable %s of Pod %s: add its source to container.resolve",
		v.Name, c.pod.Name)
}

// relocate moves a path in a volume below root. The setting has the form NAME=VALUE, or is a bare value.
func (c container) relocate(setting string) string {
	start := strings.Index(setting, "=") + 1
	value := setting[start:]
	contains := func(m corev1.VolumeMount) bool { return strings.HasPrefix(value+"/", filepath.Clean(m.MountPath)+"/") }
	if !slices.ContainsFunc(c.VolumeMounts, contains) {
		return setting
	}
	return setting[:start] + filepath.Join(c.root, value)
}

// writeVolumes creates the directory and the files of each volume that the container mounts.
func (c *cluster) writeVolumes(ctx context.Context, speaker container) error {
	volumes := map[string]corev1.Volume{}
	for _, v := range speaker.pod.Spec.Volumes {
		volumes[v.Name] = v
	}
	for _, mount := range speaker.VolumeMounts {
		files, err := c.volumeFiles(ctx, volumes[mount.Name])
		if err != nil {
			return fmt.Errorf("read volume %s of Pod %s: %w", mount.Name, speaker.pod.Name, err)
		}
		dir := filepath.Join(speaker.root, mount.MountPath)
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return err
		}
		for name, content := range files {
			if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
				return err
			}
		}
	}
	return nil
}

// volumeFiles returns the files of a Secret or a ConfigMap. Any other volume is empty.
func (c *cluster) volumeFiles(ctx context.Context, v corev1.Volume) (map[string][]byte, error) {
	files := map[string][]byte{}
	switch {
	case v.Secret != nil:
		secret, err := c.Kube.CoreV1().Secrets(namespace).Get(ctx, v.Secret.SecretName, metav1.GetOptions{})
		if err != nil {
			return nil, err
		}
		files = secret.Data
	case v.ConfigMap != nil:
		config, err := c.Kube.CoreV1().ConfigMaps(namespace).Get(ctx, v.ConfigMap.Name, metav1.GetOptions{})
		optional := v.ConfigMap.Optional != nil && *v.ConfigMap.Optional
		if optional && apierrors.IsNotFound(err) {
			return files, nil
		}
		if err != nil {
			return nil, err
		}
		for name, content := range config.Data {
			files[name] = []byte(content)
		}
	}
	return files, nil
}
