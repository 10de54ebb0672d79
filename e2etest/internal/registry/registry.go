// SPDX-License-Identifier: Apache-2.0

// Package registry implements the lab's image registry. Nodes pull every image from it, regardless of the registry host
// in the name. It serves a fallback image for unknown names.
//
// It speaks the part of the OCI distribution specification that a pull needs.
package registry

import (
	"archive/tar"
	"bytes"
	"cmp"
	"crypto/sha256"
	"debug/elf"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
)

const (
	manifestType = "application/vnd.oci.image.manifest.v1+json"
	configType   = "application/vnd.oci.image.config.v1+json"
	layerType    = "application/vnd.oci.image.layer.v1.tar"
)

// Registry serves images over HTTP. Images may be added while it serves.
type Registry struct {
	dir string // its files are named by their digests

	mu sync.Mutex // guards manifests
	// manifests maps image names, without host and tag, to digests. The key "" is the fallback image.
	manifests map[string]string
}

// New creates an empty registry that keeps its files in dir.
func New(dir string) (*Registry, error) {
	return &Registry{dir: dir, manifests: map[string]string{}}, os.MkdirAll(dir, 0o755)
}

type descriptor struct {
	MediaType string `json:"mediaType"`
	Digest    string `json:"digest"`
	Size      int64  `json:"size"`
}

type manifest struct {
	SchemaVersion int          `json:"schemaVersion"`
	MediaType     string       `json:"mediaType"`
	Config        descriptor   `json:"config"`
	Layers        []descriptor `json:"layers"`
}

// AddProgram adds an image that contains a binary and its libraries, and runs it with args. The name "" sets the
// fallback image.
func (r *Registry) AddProgram(name, program string, args ...string) error {
	layer, err := pack(program)
	if err != nil {
		return fmt.Errorf("image %s: %w", name, err)
	}
	packed, err := r.store(layerType, layer)
	if err != nil {
		return err
	}
	config, err := json.Marshal(map[string]any{
		"os": "linux", "architecture": runtime.GOARCH,
		"config": map[string]any{
			"Entrypoint": append([]string{"/" + filepath.Base(program)}, args...),
			"Env":        []string{"PATH=/"},
		},
		"rootfs": map[string]any{"type": "layers", "diff_ids": []string{packed.Digest}},
	})
	if err != nil {
		return err
	}
	return r.add(name, config, []descriptor{packed})
}

// pack returns a layer with the program in its top directory, and its libraries where they are on this host.
func pack(program string) ([]byte, error) {
	files := map[string]string{filepath.Base(program): program}
	libraries, _ := exec.Command("ldd", program).Output() // it fails for a static program
	for _, library := range regexp.MustCompile(`/(\S+) \(0x`).FindAllSubmatch(libraries, -1) {
		files[string(library[1])] = "/" + string(library[1])
	}
	if f, err := elf.Open(program); err == nil { // ldd does not name the loader of a program without libraries
		defer f.Close()
		if section := f.Section(".interp"); section != nil {
			loader, _ := section.Data()
			name := string(bytes.Trim(loader, "/\x00"))
			files[name] = "/" + name
		}
	}
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		data, err := os.ReadFile(files[name])
		if err != nil {
			return nil, err
		}
		if err := w.WriteHeader(&tar.Header{Name: name, Mode: 0o755, Size: int64(len(data))}); err != nil {
			return nil, err
		}
		if _, err := w.Write(data); err != nil {
			return nil, err
		}
	}
	err := w.Close()
	return b.Bytes(), err
}

// readArchive returns the contents of the files in a tar archive, by name.
func readArchive(file string) (map[string][]byte, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	files := map[string][]byte{}
	archive := tar.NewReader(f)
	for {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return files, nil
		}
		if err != nil {
			return nil, err
		}
		files[header.Name], err = io.ReadAll(archive)
		if err != nil {
			return nil, err
		}
	}
}

// AddArchive adds the images of a file as "make images" and "docker save" write it.
func (r *Registry) AddArchive(file string) error {
	files, err := readArchive(file)
	if err != nil {
		return fmt.Errorf("images in %s: %w", file, err)
	}
	var images []struct {
		Config   string
		RepoTags []string
		Layers   []string
	}
	if err := json.Unmarshal(files["manifest.json"], &images); err != nil {
		return fmt.Errorf("images in %s: manifest.json: %w", file, err)
	}
	for _, img := range images {
		var layers []descriptor
		for _, name := range img.Layers {
			kind := layerType
			if bytes.HasPrefix(files[name], []byte{0x1f, 0x8b}) {
				kind += "+gzip"
			}
			layer, err := r.store(kind, files[name])
			if err != nil {
				return err
			}
			layers = append(layers, layer)
		}
		for _, tag := range img.RepoTags {
			if err := r.add(Name(tag), files[img.Config], layers); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *Registry) add(name string, config []byte, layers []descriptor) error {
	c, err := r.store(configType, config)
	if err != nil {
		return err
	}
	data, err := json.Marshal(manifest{SchemaVersion: 2, MediaType: manifestType, Config: c, Layers: layers})
	if err != nil {
		return err
	}
	m, err := r.store(manifestType, data)
	if err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.manifests[name] = m.Digest
	return nil
}

func (r *Registry) store(kind string, data []byte) (descriptor, error) {
	d := descriptor{MediaType: kind, Digest: fmt.Sprintf("sha256:%x", sha256.Sum256(data)), Size: int64(len(data))}
	return d, os.WriteFile(filepath.Join(r.dir, d.Digest), data, 0o644)
}

// Name strips the registry host, tag and digest from an image reference.
func Name(image string) string {
	image, _, _ = strings.Cut(image, "@")
	if colon := strings.LastIndexByte(image, ':'); colon > strings.LastIndexByte(image, '/') {
		image = image[:colon]
	}
	if host, rest, ok := strings.Cut(image, "/"); ok && (strings.ContainsAny(host, ".:") || host == "localhost") {
		image = rest
	}
	return strings.TrimPrefix(image, "library/")
}

// ServeHTTP answers /v2/NAME/manifests/TAG-OR-DIGEST and /v2/NAME/blobs/DIGEST.
func (r *Registry) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	where, ref := path.Split(req.URL.Path)
	name, isManifest := strings.CutSuffix(strings.TrimPrefix(where, "/v2/"), "/manifests/")
	digest := ref
	if isManifest {
		w.Header().Set("Content-Type", manifestType)
		if !strings.HasPrefix(ref, "sha256:") {
			r.mu.Lock()
			digest = cmp.Or(r.manifests[Name(name)], r.manifests[""])
			r.mu.Unlock()
		}
		w.Header().Set("Docker-Content-Digest", digest)
	} else {
		w.Header().Set("Content-Type", "application/octet-stream")
	}
	if !strings.HasPrefix(digest, "sha256:") {
		http.NotFound(w, req)
		return
	}
	http.ServeFile(w, req, filepath.Join(r.dir, digest))
}
