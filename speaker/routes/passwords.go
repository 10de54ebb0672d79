// SPDX-License-Identifier: Apache-2.0

//go:build linux

package routes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/latest"
)

// The speaker polls Secrets by name. To watch them, it would need permission to list all Secrets of the namespace.
const (
	secretPollInterval  = 20 * time.Second
	secretRetryInterval = 3 * time.Second // while a Secret is missing or invalid
	secretReadTimeout   = 10 * time.Second
)

// passwords polls the Secrets that hold the passwords of BGP peers.
type passwords struct {
	// read returns a Secret of Herald's own namespace.
	read  func(ctx context.Context, name string) (*corev1.Secret, error)
	names latest.Value[[]string] // input: the names of the Secrets to poll
	found latest.Value[secrets]  // output: their contents, whenever those have changed
}

// secrets holds what was read from Secrets, by their names.
type secrets map[string]secret

// secret is a password, or the reason why there is none.
type secret struct {
	password bgp.Password
	problem  string
	// unread means that the request failed, so the Secret itself may be fine. That is normal for a moment after a
	// BGPPeer first names it, until the controller has granted access.
	unread bool
}

// secretsOf returns the sorted names of the Secrets that the peers refer to.
func secretsOf(s *model.Snapshot) []string {
	var out []string
	for i := range s.Peers {
		if name := s.Peers[i].PasswordSecret; name != "" {
			out = append(out, name)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// get returns the password in a Secret, or an error for users.
func (s secrets) get(name string) (bgp.Password, error) {
	entry, ok := s[name]
	switch {
	case !ok:
		return "", fmt.Errorf("the password Secret %q has not been read yet", name)
	case entry.problem != "":
		return "", errors.New(entry.problem)
	}
	return entry.password, nil
}

// problems says what is wrong with each Secret that is known to be missing or malformed.
func (s secrets) problems() map[string]string {
	out := map[string]string{}
	for name, entry := range s {
		if entry.problem != "" && !entry.unread {
			out[name] = entry.problem
		}
	}
	return out
}

// pollInterval returns the time until these Secrets must be read again.
func (s secrets) pollInterval() time.Duration {
	if len(s) == 0 {
		return time.Hour
	}
	for _, entry := range s {
		if entry.problem != "" {
			return secretRetryInterval
		}
	}
	return secretPollInterval
}

// run polls the Secrets until ctx ends. A new list of names is read immediately.
func (p *passwords) run(ctx context.Context) error {
	var names []string
	var previous secrets
	for {
		current := secrets{}
		for _, name := range names {
			current[name] = p.readOne(ctx, name, previous[name])
		}
		if !maps.Equal(current, previous) {
			p.found.Put(current)
		}
		previous = current
		select {
		case <-ctx.Done():
			return nil
		case names = <-p.names:
		case <-time.After(current.pollInterval()):
		}
	}
}

// readOne reads a Secret. It keeps the previous password if the request fails with anything but NotFound, for example
// because the API server is down, or the speakers' Role is being replaced.
func (p *passwords) readOne(ctx context.Context, name string, previous secret) secret {
	ctx, cancel := context.WithTimeout(ctx, secretReadTimeout)
	defer cancel()
	obj, err := p.read(ctx, name)
	var problem string
	switch {
	case apierrors.IsNotFound(err):
		problem = fmt.Sprintf(
			"the password Secret %q does not exist: create it in Herald's namespace, with type %s",
			name, corev1.SecretTypeBasicAuth)
	case err != nil && previous.password != "":
		return previous
	case err != nil:
		reason := cmp.Or(apierrors.ReasonForError(err), "no answer")
		return secret{problem: fmt.Sprintf("the password Secret %q cannot be read (%s)", name, reason), unread: true}
	case obj.Type != corev1.SecretTypeBasicAuth:
		problem = fmt.Sprintf("the Secret %q is of type %s: it must be of type %s",
			name, obj.Type, corev1.SecretTypeBasicAuth)
	case len(obj.Data[corev1.BasicAuthPasswordKey]) == 0:
		problem = fmt.Sprintf("the Secret %q has no key %s, or it is empty", name, corev1.BasicAuthPasswordKey)
	default:
		return secret{password: bgp.Password(obj.Data[corev1.BasicAuthPasswordKey])}
	}
	return secret{problem: problem}
}
