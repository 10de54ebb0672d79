// SPDX-License-Identifier: Apache-2.0

//go:build linux

package supervisor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"path/filepath"
	"time"

	"github.com/heraldlb/herald/e2etest/internal/netdev"
	"github.com/heraldlb/herald/e2etest/internal/registry"
)

// registryAddr is on the LAN, beside the API server.
func (s *Supervisor) registryAddr() string {
	return netip.AddrPortFrom(s.plan.cp.ips[0].Addr(), 5000).String()
}

// addImages puts the images that the options name into the registry, unless they are there already.
func (s *Supervisor) addImages() error {
	var errs []error
	for name, path := range s.opts.Images {
		switch {
		case s.images[name] == path:
		case filepath.Ext(path) == ".tar":
			errs = append(errs, s.registry.AddArchive(path))
		default:
			errs = append(errs, s.registry.AddProgram(registry.Name(name), path))
		}
		s.images[name] = path
	}
	return errors.Join(errs...)
}

// serveImages starts the registry that the nodes pull from.
func (s *Supervisor) serveImages() error {
	r, err := registry.New(filepath.Join(s.private, "registry"))
	if err != nil {
		return err
	}
	s.registry = r
	s.images = map[string]string{}
	podhelper := filepath.Join(s.opts.Root, "bin", "podhelper")
	err = errors.Join(r.AddProgram("lab/pause", podhelper, "pause"), r.AddProgram("", podhelper, "echo"))
	if err != nil {
		return err
	}
	var l net.Listener
	err = netdev.Do(netdev.Path(s.plan.cp.name), func() (err error) {
		ctx := context.Background() //nolint:forbidigo // the listener ends with the lab
		l, err = (&net.ListenConfig{}).Listen(ctx, "tcp", s.registryAddr())
		return err
	})
	if err != nil {
		return fmt.Errorf("image registry: %w", err)
	}
	server := &http.Server{Handler: r, ReadHeaderTimeout: 10 * time.Second}
	go func() { s.log.Error("image registry ended", "err", server.Serve(l)) }()
	return nil
}
