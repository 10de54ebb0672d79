// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"slices"
	"strings"
	"unicode"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"

	"github.com/heraldlb/herald/api/v1beta2"
)

// IsPasswordSecret reports whether a BGPPeer takes its password from the Secret with that name.
func (c *State) IsPasswordSecret(name string) bool {
	usesSecret := func(peer *v1beta2.BGPPeer) bool { return peer.Spec.PasswordSecret.Name == name }
	return name != "" && slices.ContainsFunc(c.Peers, usesSecret)
}

// DigestOfSecret returns the digest of the password in a Secret or in its manifest, as a speaker reads it.
func DigestOfSecret(secret *corev1.Secret) Digest {
	password, isSet := secret.StringData[corev1.BasicAuthPasswordKey]
	if !isSet {
		password = string(secret.Data[corev1.BasicAuthPasswordKey])
	}
	return DigestOf(strings.TrimRightFunc(password, unicode.IsSpace))
}

// readSecrets fills in State.SecretPasswords. Most accounts may not read Secrets, so a refusal is not an error.
func (r *reader) readSecrets(names []string) {
	c := r.state
	for _, name := range names {
		if r.err != nil || !c.IsPasswordSecret(name) {
			continue
		}
		var secret corev1.Secret
		switch err := r.from.Get(r.ctx, types.NamespacedName{Namespace: c.Namespace, Name: name}, &secret); {
		case apierrors.IsForbidden(err), apierrors.IsNotFound(err):
		case err != nil:
			r.fail("Secret "+name, err)
		case c.SecretPasswords == nil:
			c.SecretPasswords = map[string]Digest{name: DigestOfSecret(&secret)}
		default:
			c.SecretPasswords[name] = DigestOfSecret(&secret)
		}
	}
}
