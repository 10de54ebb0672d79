// SPDX-License-Identifier: Apache-2.0

package main

import (
	"archive/tar"
	"bytes"
	"context"
	"encoding/pem"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/static"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"golang.org/x/crypto/x509roots/fallback/bundle"

	"github.com/google/go-containerregistry/pkg/authn"
)

// nonroot is the user that programs run as unless the Pod says otherwise. Other images
// without a shell have the same.
const nonroot = 65532

const certificates = "/etc/ssl/certs/ca-certificates.crt"

type file struct {
	name string
	mode int64
	data []byte
}

// newImage makes the image of one program for one architecture.
func newImage(path, program, arch, version string, c commit) (v1.Image, error) {
	binary, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	const passwd = "root:x:0:0:root:/:/sbin/nologin\nnonroot:x:%d:%d:nonroot:/:/sbin/nologin\n"
	base, err := layer(c.at,
		file{name: "etc/passwd", mode: 0o644, data: fmt.Appendf(nil, passwd, nonroot, nonroot)},
		file{name: "etc/group", mode: 0o644, data: fmt.Appendf(nil, "root:x:0:\nnonroot:x:%d:\n", nonroot)},
		file{name: certificates[1:], mode: 0o644, data: roots()},
	)
	if err != nil {
		return nil, err
	}
	own, err := layer(c.at, file{name: program, mode: 0o755, data: binary})
	if err != nil {
		return nil, err
	}
	img, err := mutate.AppendLayers(mutate.MediaType(empty.Image, types.OCIManifestSchema1), base, own)
	if err != nil {
		return nil, err
	}
	have, err := img.ConfigFile()
	if err != nil {
		return nil, err
	}
	description := "Herald, a load balancer for Kubernetes on your own machines: the " + program
	cfg := have.DeepCopy()
	cfg.OS = "linux"
	cfg.Architecture = arch
	cfg.Created = v1.Time{Time: c.at}
	cfg.Config = v1.Config{
		Entrypoint: []string{"/" + program},
		User:       fmt.Sprintf("%d:%d", nonroot, nonroot),
		WorkingDir: "/",
		Env:        []string{"PATH=/", "SSL_CERT_FILE=" + certificates},
		Labels: map[string]string{
			"org.opencontainers.image.title":       "herald-" + program,
			"org.opencontainers.image.description": description,
			"org.opencontainers.image.source":      "https://github.com/heraldlb/herald",
			"org.opencontainers.image.licenses":    "Apache-2.0",
			"org.opencontainers.image.version":     version,
			"org.opencontainers.image.revision":    c.hash,
			"org.opencontainers.image.created":     c.at.Format(time.RFC3339),
		},
	}
	if img, err = mutate.ConfigFile(img, cfg); err != nil {
		return nil, err
	}
	size, err := compressed(img)
	if err != nil {
		return nil, err
	}
	fmt.Printf("%s for %s: %.1f MB to download\n", program, arch, float64(size)/1e6)
	return img, nil
}

// layer packs files. Their times are those of the commit, so that the bytes are always the same.
func layer(at time.Time, files ...file) (v1.Layer, error) {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, f := range files {
		err := w.WriteHeader(
			&tar.Header{
				Name:     f.name,
				Mode:     f.mode,
				Size:     int64(len(f.data)),
				ModTime:  at,
				Typeflag: tar.TypeReg,
				Format:   tar.FormatPAX,
			},
		)
		if err != nil {
			return nil, err
		}
		if _, err := w.Write(f.data); err != nil {
			return nil, err
		}
	}
	if err := w.Close(); err != nil {
		return nil, err
	}
	open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(b.Bytes())), nil }
	return tarball.LayerFromOpener(open, tarball.WithMediaType(types.OCILayer))
}

// roots are Mozilla's root certificates without those that are trusted for a part of the
// web only, which the format cannot say.
func roots() []byte {
	var b bytes.Buffer
	for r := range bundle.Roots() {
		if r.Constraint == nil {
			_ = pem.Encode(&b, &pem.Block{Type: "CERTIFICATE", Bytes: r.Certificate}) // a Buffer takes everything
		}
	}
	return b.Bytes()
}

func compressed(img v1.Image) (int64, error) {
	layers, err := img.Layers()
	if err != nil {
		return 0, err
	}
	total := int64(0)
	for _, l := range layers {
		n, err := l.Size()
		if err != nil {
			return 0, err
		}
		total += n
	}
	return total, nil
}

// push pushes the images of all architectures as one, with the list of modules attached to it.
func push(ctx context.Context, to string, archs []string, images []v1.Image, modules []byte) error {
	ref, err := name.ParseReference(to)
	if err != nil {
		return err
	}
	index := mutate.IndexMediaType(empty.Index, types.OCIImageIndex)
	for i, img := range images {
		index = mutate.AppendManifests(index, mutate.IndexAddendum{
			Add: img, Descriptor: v1.Descriptor{Platform: &v1.Platform{OS: "linux", Architecture: archs[i]}},
		})
	}
	options := []remote.Option{remote.WithContext(ctx), remote.WithAuthFromKeychain(authn.DefaultKeychain)}
	if err := remote.WriteIndex(ref, index, options...); err != nil {
		return fmt.Errorf("push %s: %w", ref, err)
	}
	digest, err := index.Digest()
	if err != nil {
		return err
	}
	fmt.Printf("pushed %s@%s\n", ref, digest)
	size, err := index.Size()
	if err != nil {
		return err
	}
	list := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), spdxType)
	list, err = mutate.AppendLayers(list, static.NewLayer(modules, spdxType))
	if err != nil {
		return err
	}
	attached := mutate.Subject(list,
		v1.Descriptor{MediaType: types.OCIImageIndex, Digest: digest, Size: size}).(v1.Image)
	digest, err = attached.Digest()
	if err != nil {
		return err
	}
	if err := remote.Write(ref.Context().Digest(digest.String()), attached, options...); err != nil {
		return fmt.Errorf("attach the list of modules to %s: %w", ref, err)
	}
	return nil
}
