// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"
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

// pin appends the digest to the name of a pushed image or chart. It uses the credentials of docker login.
func (o options) pin(ctx context.Context, tagged string) (string, error) {
	ref, err := o.reference(tagged)
	if err != nil {
		return "", err
	}
	pushed, err := remote.Get(ref, remote.WithContext(ctx), remote.WithAuthFromKeychain(authn.DefaultKeychain))
	if err != nil {
		return "", err
	}
	return tagged + "@" + pushed.Digest.String(), nil
}
