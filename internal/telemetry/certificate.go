// SPDX-License-Identifier: Apache-2.0

package telemetry

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"fmt"
	"path/filepath"

	"k8s.io/client-go/util/cert"
)

// Certificate returns a server's TLS configuration. dir must contain tls.crt and tls.key, as a mounted
// kubernetes.io/tls Secret does. They are reloaded for each connection, so rotation needs no restart. If dir is empty,
// Certificate generates a self-signed certificate.
func Certificate(dir string) (*tls.Config, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if dir == "" {
		own, err := selfSigned()
		if err != nil {
			return nil, fmt.Errorf("generate a certificate: %w", err)
		}
		config.Certificates = []tls.Certificate{own}
		return config, nil
	}
	config.GetCertificate = func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
		c, err := tls.LoadX509KeyPair(filepath.Join(dir, "tls.crt"), filepath.Join(dir, "tls.key"))
		return &c, err
	}
	if _, err := config.GetCertificate(nil); err != nil {
		return nil, fmt.Errorf("read the certificate: %w", err)
	}
	return config, nil
}

// selfSigned uses ECDSA, because generating an RSA key would delay the start of a speaker by seconds on a slow CPU.
func selfSigned() (tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return tls.Certificate{}, err
	}
	leaf, err := cert.NewSelfSignedCACert(cert.Config{CommonName: "herald"}, key)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.Certificate{Certificate: [][]byte{leaf.Raw}, PrivateKey: key}, nil
}
