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
	"path/filepath"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"golang.org/x/crypto/x509roots/fallback/bundle"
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

// component is the controller or the speaker, with an image for each Linux platform.
type component struct {
	program string
	images  []image
	sbom    []byte
}

type image struct {
	v1.Image
	binary binary
}

// makeImages pushes the images, or writes them to archives if there is no registry.
func makeImages(ctx context.Context, o options) error {
	if o.registry != "" {
		if _, err := pingRegistry(ctx, o); err != nil {
			return err
		}
	}
	source, err := readCommit(ctx, o)
	if err != nil {
		return err
	}
	components, err := buildComponents(ctx, o, source)
	if err != nil {
		return err
	}
	if o.registry == "" {
		return writeArchives(o, components)
	}
	for _, c := range components {
		if _, err := push(ctx, o, c); err != nil {
			return err
		}
	}
	return nil
}

func buildComponents(ctx context.Context, o options, source commit) ([]component, error) {
	controller, err := buildComponent(ctx, o, "controller", source)
	if err != nil {
		return nil, err
	}
	speaker, err := buildComponent(ctx, o, "speaker", source)
	return []component{controller, speaker}, err
}

func buildComponent(ctx context.Context, o options, program string, source commit) (component, error) {
	var images []image
	for _, p := range o.platforms {
		if !p.isLinux() {
			continue
		}
		b, err := compile(ctx, o, program, p)
		if err != nil {
			return component{}, err
		}
		img, err := newImage(o, b, source)
		if err != nil {
			return component{}, fmt.Errorf("build the %s image for %s: %w", program, p, err)
		}
		images = append(images, image{Image: img, binary: b})
	}
	sbom, err := moduleList(images[0].binary, o.version, source)
	return component{program: program, images: images, sbom: sbom}, err
}

// writeArchives writes one tar file for each architecture. The images are named as in the chart's default values.
func writeArchives(o options, components []component) error {
	defaults, err := sourceTarget(o)
	if err != nil {
		return err
	}
	o.registry = defaults.registry
	if err := os.MkdirAll(o.out, 0o755); err != nil {
		return err
	}
	for i, first := range components[0].images {
		images := map[name.Reference]v1.Image{}
		for _, c := range components {
			ref, err := o.reference(o.imageName(c.program))
			if err != nil {
				return err
			}
			images[ref] = c.images[i].Image
		}
		path := filepath.Join(o.out, "images-"+first.binary.platform.cpu()+".tar")
		if err := tarball.MultiRefWriteToFile(path, images); err != nil {
			return fmt.Errorf("write %s: %w", path, err)
		}
		fmt.Printf("wrote %s with %s\n", path, o.imageName("{controller,speaker}"))
	}
	return nil
}

// newImage packs a binary with root certificates and a passwd file.
func newImage(o options, b binary, c commit) (v1.Image, error) {
	const passwd = "root:x:0:0:root:/:/sbin/nologin\nnonroot:x:%d:%d:nonroot:/:/sbin/nologin\n"
	base, err := layer(c.at,
		file{name: "etc/passwd", mode: 0o644, data: fmt.Appendf(nil, passwd, nonroot, nonroot)},
		file{name: "etc/group", mode: 0o644, data: fmt.Appendf(nil, "root:x:0:\nnonroot:x:%d:\n", nonroot)},
		file{name: certificates[1:], mode: 0o644, data: roots()},
	)
	if err != nil {
		return nil, err
	}
	own, err := layer(c.at, b.files("licenses/")...)
	if err != nil {
		return nil, err
	}
	// Strict registries reject an OCI manifest whose configuration has Docker's media type.
	scratch := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	img, err := mutate.AppendLayers(scratch, base, own)
	if err != nil {
		return nil, err
	}
	have, err := img.ConfigFile()
	if err != nil {
		return nil, err
	}
	description := "The " + b.program + " of Herald, a load balancer for bare-metal Kubernetes"
	cfg := have.DeepCopy()
	cfg.OS = "linux"
	cfg.Architecture = b.platform.arch
	cfg.Variant = b.platform.variant
	cfg.Created = v1.Time{Time: c.at}
	cfg.Config = v1.Config{
		Entrypoint: []string{"/" + b.program},
		User:       fmt.Sprintf("%d:%d", nonroot, nonroot),
		WorkingDir: "/",
		Env:        []string{"PATH=/", "SSL_CERT_FILE=" + certificates},
		Labels: map[string]string{
			"org.opencontainers.image.title":       "herald-" + b.program,
			"org.opencontainers.image.description": description,
			"org.opencontainers.image.source":      o.repositoryURL(),
			"org.opencontainers.image.licenses":    "Apache-2.0",
			"org.opencontainers.image.version":     o.version,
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
	fmt.Printf("%s for %s: %.1f MB to download\n", b.program, b.platform, float64(size)/1e6)
	return img, nil
}

func layer(at time.Time, files ...file) (v1.Layer, error) {
	var b bytes.Buffer
	if err := writeTar(&b, at, files); err != nil {
		return nil, err
	}
	open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(b.Bytes())), nil }
	return tarball.LayerFromOpener(open, tarball.WithMediaType(types.OCILayer), tarball.WithCompressedCaching)
}

// writeTar packs files with a fixed time and owner, so that the archive is reproducible.
func writeTar(out io.Writer, at time.Time, files []file) error {
	w := tar.NewWriter(out)
	for _, f := range files {
		header := &tar.Header{Name: f.name, Mode: f.mode, Size: int64(len(f.data)), ModTime: at, Format: tar.FormatPAX}
		if err := w.WriteHeader(header); err != nil {
			return err
		}
		if _, err := w.Write(f.data); err != nil {
			return err
		}
	}
	return w.Close()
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
