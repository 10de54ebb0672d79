// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/partial"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"
	"github.com/google/go-containerregistry/pkg/v1/static"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

// reference parses the name of an image or chart.
func (o options) reference(text string) (name.Tag, error) {
	if o.plainHTTP {
		return name.NewTag(text, name.StrictValidation, name.Insecure)
	}
	return name.NewTag(text, name.StrictValidation)
}

func (o options) imageName(program string) string {
	return o.registry + "/" + program + ":" + o.version
}

// chartRegistry returns the path under which the chart is pushed. Docker Hub has no nested repositories.
// charts.Build.Published follows the same rule.
func chartRegistry(registry string) string {
	if strings.HasPrefix(registry, "docker.io/") {
		return registry
	}
	return registry + "/charts"
}

// pingRegistry finds a wrong or unreachable registry before minutes are spent compiling.
func pingRegistry(ctx context.Context, o options) (usesHTTP bool, err error) {
	ref, err := o.reference(o.imageName("speaker"))
	if err != nil {
		return false, fmt.Errorf("set REGISTRY to a host and path, such as registry.example.com/herald: %w", err)
	}
	answer, err := transport.Ping(ctx, ref.Registry, remote.DefaultTransport)
	if err != nil {
		return false, fmt.Errorf("connect to %s (set PLAIN_HTTP=1 if it does not use TLS): %w", ref.Registry, err)
	}
	return answer.Insecure, nil
}

// remoteOptions use the credentials of docker login or podman login.
func remoteOptions(ctx context.Context) []remote.Option {
	return []remote.Option{remote.WithContext(ctx), remote.WithAuthFromKeychain(authn.DefaultKeychain)}
}

// push pushes a multi-platform image and its SBOM. It returns the image's name, with tag and digest.
func push(ctx context.Context, o options, c component) (string, error) {
	ref, err := o.reference(o.imageName(c.program))
	if err != nil {
		return "", err
	}
	index := mutate.IndexMediaType(empty.Index, types.OCIImageIndex)
	for _, img := range c.images {
		config, err := img.ConfigFile()
		if err != nil {
			return "", err
		}
		entry := mutate.IndexAddendum{Add: img.Image, Descriptor: v1.Descriptor{Platform: config.Platform()}}
		index = mutate.AppendManifests(index, entry)
	}
	if err := remote.WriteIndex(ref, index, remoteOptions(ctx)...); err != nil {
		return "", fmt.Errorf("push %s: %w", ref, err)
	}
	subject, err := partial.Descriptor(index)
	if err != nil {
		return "", err
	}
	// Some registries accept only the media types that they know. The image works without its SBOM.
	if err := attachSBOM(ctx, ref.Repository, *subject, c.sbom); err != nil {
		fmt.Fprintf(os.Stderr, "warning: could not attach the SBOM to %s: %v\n", ref, err)
	}
	pinned := o.imageName(c.program) + "@" + subject.Digest.String()
	fmt.Println("pushed", pinned)
	return pinned, nil
}

// attachSBOM uses the referrers API, or else the fallback tag of the OCI distribution specification.
func attachSBOM(ctx context.Context, repo name.Repository, subject v1.Descriptor, sbom []byte) error {
	artifact := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), spdxType)
	artifact, err := mutate.AppendLayers(artifact, static.NewLayer(sbom, spdxType))
	if err != nil {
		return err
	}
	artifact = mutate.Subject(artifact, subject).(v1.Image)
	digest, err := artifact.Digest()
	if err != nil {
		return err
	}
	return remote.Write(repo.Digest(digest.String()), artifact, remoteOptions(ctx)...)
}
