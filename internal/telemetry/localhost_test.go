// SPDX-License-Identifier: Apache-2.0

//go:build linux

package telemetry

import (
	"crypto/tls"
	"net"
	"net/http"
	"testing"
)

func TestOnlyLocalhostMayOmitTLS(t *testing.T) {
	t.Parallel()
	config, err := Certificate("")
	if err != nil {
		t.Fatal(err)
	}
	address := serveTest(t, config, Health(nil, nil))
	silent, err := new(net.Dialer).DialContext(t.Context(), "tcp", address) // it must not hold up the others
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = silent.Close() }()

	for _, tt := range []struct {
		from, scheme string
		want         int
	}{
		{"127.0.0.1", "http", http.StatusOK},
		{"127.0.0.1", "https", http.StatusOK},
		{"127.0.0.2", "http", http.StatusBadRequest},
		{"127.0.0.2", "https", http.StatusOK},
	} {
		dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(tt.from)}}
		client := http.Client{Transport: &http.Transport{
			DialContext:     dialer.DialContext,
			TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
		}}
		response, err := client.Get(tt.scheme + "://" + address + "/healthz")
		if err != nil {
			t.Fatalf("%s from %s: %v", tt.scheme, tt.from, err)
		}
		_ = response.Body.Close()
		if response.StatusCode != tt.want {
			t.Errorf("%s from %s: status %d, want %d", tt.scheme, tt.from, response.StatusCode, tt.want)
		}
	}
}
