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

// The speaker reads Secrets by name, again and again. To watch them, it would
// need the right to list all Secrets of the namespace.
const (
	secretsEvery = 30 * time.Second
	secretsRetry = 3 * time.Second // while one is missing or wrong
)

// passwords reads the passwords of BGP peers from Secrets.
type passwords struct {
	// read returns a Secret of Herald's own namespace.
	read  func(ctx context.Context, name string) (*corev1.Secret, error)
	names latest.Value[[]string] // the Secrets that are needed
	found latest.Value[secrets]  // what they said last, whenever that changed
}

// secrets are by name.
type secrets map[string]secret

// secret is a password, or the reason why there is none. With both, the password is the last one that the
// Secret had. Deleting a Secret must not end the session: the user may be about to create it again.
type secret struct {
	password bgp.Password
	problem  string
}

// secretsOf lists the Secrets that peers name.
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

// get returns the password that was read last from a Secret, and an error if the Secret has none now.
func (s secrets) get(name string) (bgp.Password, error) {
	k, ok := s[name]
	switch {
	case !ok:
		return "", fmt.Errorf("the Secret %q with the password has not been read yet", name)
	case k.problem != "":
		return k.password, errors.New(k.problem)
	}
	return k.password, nil
}

// run reads each Secret now and then, until ctx ends.
func (s *passwords) run(ctx context.Context) error {
	var names []string
	var known secrets
	for {
		found, again := secrets{}, time.Hour
		for _, name := range names {
			found[name] = s.readOne(ctx, name, known[name])
			again = min(again, secretsEvery)
			if found[name].problem != "" {
				again = secretsRetry
			}
		}
		if !maps.Equal(found, known) {
			s.found.Put(found)
		}
		known = found
		select {
		case <-ctx.Done():
			return nil
		case names = <-s.names:
		case <-time.After(again):
		}
	}
}

// readOne reads a Secret. If the API server does not answer, or refuses because it
// is starting or the Role is being replaced, what it read before counts.
func (s *passwords) readOne(ctx context.Context, name string, before secret) secret {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	obj, err := s.read(ctx, name)
	var problem string
	switch {
	case apierrors.IsNotFound(err):
		problem = fmt.Sprintf("the Secret %q with the password does not exist: create it in Herald's namespace, of type %s", name, corev1.SecretTypeBasicAuth)
	case err != nil && before.password != "":
		return before
	case err != nil:
		problem = fmt.Sprintf("the Secret %q with the password cannot be read now (%s)", name, cmp.Or(apierrors.ReasonForError(err), "no answer"))
	case obj.Type != corev1.SecretTypeBasicAuth:
		problem = fmt.Sprintf("the Secret %q is of type %s: it must be of type %s", name, obj.Type, corev1.SecretTypeBasicAuth)
	case len(obj.Data[corev1.BasicAuthPasswordKey]) == 0:
		problem = fmt.Sprintf("the Secret %q has no key %s, or it is empty", name, corev1.BasicAuthPasswordKey)
	default:
		return secret{password: bgp.Password(obj.Data[corev1.BasicAuthPasswordKey])}
	}
	return secret{before.password, problem}
}
