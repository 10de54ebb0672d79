// SPDX-License-Identifier: Apache-2.0

package main

import (
	"archive/tar"
	"bytes"
	"context"
	"encoding/pem"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"testing/fstest"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"golang.org/x/crypto/x509roots/fallback/bundle"
)

const (
	passwd = "root:x:0:0:root:/:/sbin/nologin\nnonroot:x:65532:65532:nonroot:/:/sbin/nologin\n"
	groups = "root:x:0:\nnonroot:x:65532:\n"

	licensePath    = "licenses/LICENSE"
	thirdPartyPath = "licenses/THIRD_PARTY_LICENSES"
)

// newRootFS returns everything in an image except the binary.
func newRootFS(ctx context.Context, o options) (fstest.MapFS, error) {
	license, err := o.read("LICENSE")
	if err != nil {
		return nil, err
	}
	thirdParty, err := thirdPartyLicenses(ctx, o)
	if err != nil {
		return nil, err
	}
	return fstest.MapFS{
		"etc":                               {Mode: fs.ModeDir | 0o755}, // container runtimes add files here
		"etc/passwd":                        {Mode: 0o644, Data: []byte(passwd)},
		"etc/group":                         {Mode: 0o644, Data: []byte(groups)},
		"etc/ssl/certs/ca-certificates.crt": {Mode: 0o644, Data: rootCertificates()},
		licensePath:                         {Mode: 0o644, Data: []byte(license)},
		thirdPartyPath:                      {Mode: 0o644, Data: []byte(thirdParty)},
	}, nil
}

func writeRootFS(ctx context.Context, o options) error {
	files, err := newRootFS(ctx, o)
	if err != nil {
		return err
	}
	return os.CopyFS(o.out, files)
}

// rootCertificates returns Mozilla's root certificates, except those with constraints, which PEM cannot express.
func rootCertificates() []byte {
	var text []byte
	for root := range bundle.Roots() {
		if root.Constraint == nil {
			text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate})...)
		}
	}
	return text
}

// cacheBaseImage stores a base image in ko's cache directory, and returns its name. ko cannot build from scratch, but
// it does not contact a registry for a digest that it has cached.
func cacheBaseImage(koCache string, files fs.FS, architectures []string) (string, error) {
	layer, err := newLayer(files)
	if err != nil {
		return "", err
	}
	cache, err := layout.Write(filepath.Join(koCache, "img"), empty.Index)
	if err != nil {
		return "", err
	}
	var index v1.ImageIndex = empty.Index
	for _, arch := range architectures {
		config := &v1.ConfigFile{OS: "linux", Architecture: arch, RootFS: v1.RootFS{Type: "layers"}}
		img, err := newImage(config, layer)
		if err != nil {
			return "", err
		}
		// ko looks up each image separately from the index.
		if err := cache.AppendImage(img); err != nil {
			return "", err
		}
		entry := mutate.IndexAddendum{Add: img, Descriptor: v1.Descriptor{Platform: config.Platform()}}
		index = mutate.AppendManifests(index, entry)
	}
	if err := cache.AppendIndex(index); err != nil {
		return "", err
	}
	digest, err := index.Digest()
	return "herald.invalid/base@" + digest.String(), err
}

func newImage(config *v1.ConfigFile, layer v1.Layer) (v1.Image, error) {
	// Strict registries reject an OCI manifest whose configuration has Docker's media type.
	img := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	img, err := mutate.ConfigFile(img, config)
	if err != nil {
		return nil, err
	}
	return mutate.AppendLayers(img, layer)
}

func newLayer(files fs.FS) (v1.Layer, error) {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	if err := errors.Join(w.AddFS(files), w.Close()); err != nil {
		return nil, err
	}
	open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(archive.Bytes())), nil }
	return tarball.LayerFromOpener(open, tarball.WithMediaType(types.OCILayer))
}
