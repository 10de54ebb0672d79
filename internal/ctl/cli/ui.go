// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/ctl/ui"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/latest"
	"github.com/heraldlb/herald/internal/sleep"
)

const uiLong = `Serves a live, read-only page of problems, VIPs, nodes and Pods on localhost, using your credentials.
The URL contains a secret token: do not share it.`

const uiExample = `  heraldctl ui
  ssh -t -L 8470:127.0.0.1:8470 admin.example.com heraldctl ui --port 8470`

const (
	// uiPort is the default port of the page.
	uiPort = 8470
	// uiCheckInterval is how often to confirm that the page is current while nothing changes. It also limits the pause
	// after an update, so that a pause never makes the page stale.
	uiCheckInterval = 2 * time.Second
	// uiPauseFactor is the pause after an update, as a multiple of the time that the update took. It bounds the CPU
	// load in a large cluster, and uiMinPause bounds the rate of requests in a small one.
	uiPauseFactor = 3
	uiMinPause    = 250 * time.Millisecond
)

func uiCommand(s *source) *cobra.Command {
	var port int
	cmd := &cobra.Command{
		Use:     "ui",
		Short:   "Show the cluster in your browser",
		Long:    uiLong,
		Example: uiExample,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			s.readLeaderAndKubeProxy = true
			l, err := listen(cmd.Context(), port, cmd.Flags().Changed("port"))
			if err != nil {
				return err
			}
			defer l.Close()
			server := ui.New()
			if err := startUpdates(cmd, s, server); err != nil {
				return err
			}
			url := "http://" + l.Addr().String() + server.Path()
			fmt.Fprintf(cmd.OutOrStdout(), "Open %s in your browser. To stop, press Ctrl-C.\n", url)
			return server.Serve(cmd.Context(), l)
		},
	}
	s.addFromFlag(cmd)
	cmd.Flags().IntVar(&port, "port", uiPort, "listen port; if the default is in use, a free one is chosen")
	return cmd
}

// listen listens on a port of the loopback address. If that fails and exact is false, it takes any free port.
func listen(ctx context.Context, port int, exact bool) (net.Listener, error) {
	var c net.ListenConfig
	l, err := c.Listen(ctx, "tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
	if err != nil && !exact {
		l, err = c.Listen(ctx, "tcp", "127.0.0.1:0")
	}
	return l, err
}

// startUpdates gives the server the view of the dump that --from names. Without a dump, it reads the cluster once, and
// then starts a goroutine that keeps the server up to date until the command's context ends.
func startUpdates(cmd *cobra.Command, s *source, server *ui.Server) error {
	if s.from != "" {
		c, err := s.loadDump(cmd)
		if err != nil {
			return err
		}
		return server.ShowDump(ctl.NewView(c))
	}
	u := &updater{cmd: cmd, source: s, changed: latest.NewSignal(), server: server}
	var err error
	if u.watcher, err = newWatcher(s, u.changed.Notify); err != nil {
		return err
	}
	if err := u.update(); err != nil {
		return err
	}
	go u.run(cmd.Context())
	return nil
}

func newWatcher(s *source, changed func()) (*cluster.Watcher, error) {
	cfg, err := s.restConfig()
	if err != nil {
		return nil, err
	}
	cfg.Wrap(cluster.AbortStalled)
	requests, err := kube.NewViewClient(cfg)
	if err != nil {
		return nil, err
	}
	cfg.Timeout = 0 // --request-timeout covers the whole response, so it would cut off every watch
	watches, err := kube.NewViewClient(cfg)
	if err != nil {
		return nil, err
	}
	return cluster.NewWatcher(requests, watches, changed), nil
}

// updater passes each new state of a cluster to the server of the page.
type updater struct {
	cmd     *cobra.Command
	source  *source
	watcher *cluster.Watcher
	changed latest.Signal // the watcher notifies it
	server  *ui.Server

	view *ctl.View // from the last read that has succeeded
}

// update reads the cluster, and shows the result.
func (u *updater) update() error {
	opt := u.source.readOptions(u.cmd, model.ServiceKey{})
	c, err := u.watcher.Read(u.cmd.Context(), opt)
	if err != nil {
		return err
	}
	if u.view == nil || u.view.Cluster != c {
		u.view = ctl.NewView(c)
	}
	return u.server.Show(u.view, opt.Now)
}

// run updates the page after each change of the cluster, and every uiCheckInterval, until ctx ends.
func (u *updater) run(ctx context.Context) {
	check := time.NewTicker(uiCheckInterval)
	defer check.Stop()
	for idleSince := time.Now(); ; {
		select {
		case <-ctx.Done():
			return
		case <-u.changed:
		case <-check.C:
		}
		started := time.Now()
		if wasSuspended := started.Round(0).Sub(idleSince) > 3*uiCheckInterval; wasSuspended {
			u.watcher.Reset() // its watches are behind
		}
		if err := u.update(); err != nil {
			u.server.ShowError(err)
		}
		idleSince = time.Now()
		pause := uiPauseFactor * idleSince.Sub(started)
		sleep.For(ctx, min(max(pause, uiMinPause), uiCheckInterval))
	}
}
