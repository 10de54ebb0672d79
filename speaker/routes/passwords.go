// SPDX-License-Identifier: Apache-2.0

//go:build linux

package routes

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"unicode"

	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/latest"
)

// passwords watches the Secrets that hold the passwords of BGP peers. Only the goroutine of loop calls its methods.
type passwords struct {
	secrets kube.Secrets
	watches map[string]*secretWatch // by the name of the Secret
	changed latest.Signal
}

// secretWatch is the watch on one Secret.
type secretWatch struct {
	stop   context.CancelFunc
	result atomic.Pointer[secretResult] // nil until the watch first reports
}

// secretResult is a password, or an error for users.
type secretResult struct {
	password bgp.Password
	err      error
}

func newPasswords(secrets kube.Secrets) *passwords {
	return &passwords{secrets: secrets, watches: map[string]*secretWatch{}, changed: latest.NewSignal()}
}

// secretsOf returns the names of the Secrets of the peers that select a node.
func secretsOf(s *model.Snapshot, node model.NodeName) []string {
	n := s.Node(node)
	var names []string
	for i := range s.Peers {
		if peer := &s.Peers[i]; n != nil && peer.PasswordSecret != "" && peer.Selects(n) {
			names = append(names, peer.PasswordSecret)
		}
	}
	return names
}

// set watches the named Secrets, and no others, until ctx ends.
func (p *passwords) set(ctx context.Context, names []string) {
	for name, w := range p.watches {
		if !slices.Contains(names, name) {
			w.stop()
			delete(p.watches, name)
		}
	}
	for _, name := range names {
		if p.watches[name] == nil {
			p.watches[name] = p.start(ctx, name)
		}
	}
}

// start starts a watch. Nothing waits for it to end, because client-go does not always interrupt its backoff.
func (p *passwords) start(ctx context.Context, name string) *secretWatch {
	ctx, stop := context.WithCancel(ctx)
	w := &secretWatch{stop: stop}
	go kube.WatchSecret(ctx, p.secrets, name, func(secret *corev1.Secret, readErr error) {
		password, err := passwordIn(name, secret, readErr)
		w.result.Store(&secretResult{password: password, err: err})
		p.changed.Notify()
	})
	return w
}

// get returns the password in a Secret, or an error for users.
func (p *passwords) get(name string) (bgp.Password, error) {
	if w := p.watches[name]; w != nil {
		if result := w.result.Load(); result != nil {
			return result.password, result.err
		}
	}
	return "", fmt.Errorf("the password Secret %q has not been read yet", name)
}

// problems says what is wrong with each Secret that is known to be unusable.
func (p *passwords) problems() map[string]string {
	out := map[string]string{}
	for name, w := range p.watches {
		if result := w.result.Load(); result != nil && result.err != nil {
			out[name] = result.err.Error()
		}
	}
	return out
}

// passwordIn interprets a report from kube.WatchSecret. As with MetalLB, an empty password disables authentication.
// Trailing whitespace, such as the newline from "echo password | base64", is ignored, as it is by FRR.
func passwordIn(name string, secret *corev1.Secret, readErr error) (bgp.Password, error) {
	switch {
	case readErr != nil:
		reason := cmp.Or(apierrors.ReasonForError(readErr), "no answer")
		return "", fmt.Errorf("the password Secret %q cannot be read (%s)", name, reason)
	case secret == nil:
		return "", fmt.Errorf("the password Secret %q does not exist: create it in Herald's namespace, with type %s",
			name, corev1.SecretTypeBasicAuth)
	case secret.Type != corev1.SecretTypeBasicAuth:
		return "", fmt.Errorf("the Secret %q is of type %s: it must be of type %s",
			name, secret.Type, corev1.SecretTypeBasicAuth)
	}
	value, found := secret.Data[corev1.BasicAuthPasswordKey]
	if !found {
		return "", fmt.Errorf("the Secret %q has no key %s", name, corev1.BasicAuthPasswordKey)
	}
	password := bytes.TrimRightFunc(value, unicode.IsSpace)
	if len(password) > unix.TCP_MD5SIG_MAXKEYLEN {
		return "", fmt.Errorf("the password in the Secret %q is longer than %d bytes", name, unix.TCP_MD5SIG_MAXKEYLEN)
	}
	return bgp.Password(password), nil
}
