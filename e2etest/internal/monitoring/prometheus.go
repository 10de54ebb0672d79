// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package monitoring runs a real Prometheus in a lab, with the chart's monitors, alerts and dashboard. It stands in for
// the Prometheus Operator, which would configure the server, and for Grafana, which would display the dashboard.
package monitoring

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/heraldlb/herald/e2etest/internal/harness"
)

const (
	// host is where Prometheus runs. It has routes to all nodes and Pods, and survives the failure of any node.
	host    = "cp"
	address = "127.0.0.1:9090"
)

// Options configure Start.
type Options struct {
	// Root is the repository root.
	Root string
	// Values are optional files with chart values, in addition to those of the monitoring guide.
	Values []string
	// Dir receives the server's configuration, log and data.
	Dir string
}

// Prometheus is a running server.
type Prometheus struct {
	cmd      *exec.Cmd
	client   *http.Client
	dir      string
	monitors []manifest
	panels   []panel
	access   access
}

// Start starts Prometheus, and does not wait for it to become ready. It scrapes nothing until Discover is called.
// The caller must call Stop.
func Start(ctx context.Context, lab harness.Testbed, o Options) (_ *Prometheus, err error) {
	rendered, err := renderChart(ctx, lab, o)
	if err != nil {
		return nil, err
	}
	granted := access{lab: lab, manifest: rendered.access}
	defer func() {
		if err != nil {
			err = errors.Join(err, granted.revoke())
		}
	}()
	if err := granted.grant(ctx); err != nil {
		return nil, err
	}
	if err := rendered.writeConfig(ctx, granted, o.Dir); err != nil {
		return nil, err
	}
	cmd, err := lab.Command(ctx, host, filepath.Join(o.Root, "bin/prometheus/usr/bin/prometheus"),
		"--config.file", filepath.Join(o.Dir, configFile),
		"--storage.tsdb.path", filepath.Join(o.Dir, "prometheus"),
		"--web.listen-address", address)
	if err != nil {
		return nil, err
	}
	log, err := os.Create(filepath.Join(o.Dir, "prometheus.log"))
	if err != nil {
		return nil, err
	}
	defer log.Close()
	cmd.Stderr = log
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	return &Prometheus{
		cmd:      cmd,
		client:   newClient(lab),
		dir:      o.Dir,
		monitors: rendered.monitors,
		panels:   rendered.panels,
		access:   granted,
	}, nil
}

// newClient returns a client that connects from the server's network namespace.
func newClient(lab harness.Testbed) *http.Client {
	dial := func(ctx context.Context, network, addr string) (conn net.Conn, err error) {
		err = lab.Do(host, func() (err error) {
			conn, err = new(net.Dialer).DialContext(ctx, network, addr)
			return err
		})
		return conn, err
	}
	return &http.Client{Transport: &http.Transport{DialContext: dial}}
}

// Stop kills the server, and deletes its credentials.
func (p *Prometheus) Stop() error {
	_ = p.cmd.Cancel()
	_ = p.cmd.Wait() // it only reports the kill
	return p.access.revoke()
}

// FiringAlerts returns the sorted names of the firing alerts. It fails unless every rule was evaluated successfully.
func (p *Prometheus) FiringAlerts(ctx context.Context) ([]string, error) {
	var data struct {
		Groups []struct {
			Rules []struct{ Name, State, Health, LastError string }
		}
	}
	if err := p.get(ctx, "rules", &data); err != nil {
		return nil, err
	}
	var firing []string
	for _, group := range data.Groups {
		for _, rule := range group.Rules {
			if rule.Health != "ok" {
				return nil, fmt.Errorf("the health of rule %s is %q: %s", rule.Name, rule.Health, rule.LastError)
			}
			if rule.State == "firing" {
				firing = append(firing, rule.Name)
			}
		}
	}
	slices.Sort(firing)
	return firing, nil
}

// get calls the HTTP API, and decodes the data field of the response.
func (p *Prometheus) get(ctx context.Context, path string, data any) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/api/v1/"+path, nil)
	if err != nil {
		return err
	}
	resp, err := p.client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("get %s: %s", req.URL, resp.Status)
	}
	return json.NewDecoder(resp.Body).Decode(&struct{ Data any }{data})
}
