// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/ui"
	"github.com/heraldlb/herald/internal/kube"
)

const uiLong = `Shows the cluster as a picture in your browser: which node answers for each address, which Pods get the
traffic, which addresses clients do not reach, and what to do. The picture changes as soon as the cluster does.

The command serves the page itself, to this machine only, and with your permissions. It installs nothing in the
cluster, and the page cannot change anything. The address of the page has a secret part: do not share it.`

const uiExample = `  heraldctl ui
  heraldctl ui --from cluster.yaml    draw a dump
  ssh -t -L 8470:127.0.0.1:8470 admin.example.com heraldctl ui --port 8470`

// uiPort is the port that the page has unless it is taken.
const uiPort = 8470

func uiCommand(s *source) *cobra.Command {
	port := 0
	cmd := &cobra.Command{
		Use:     "ui",
		Short:   "Show the cluster as a picture in your browser",
		Long:    uiLong,
		Example: uiExample,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			s.operations = true
			l, err := listen(cmd.Context(), port, cmd.Flags().Changed("port"))
			if err != nil {
				return err
			}
			defer l.Close()
			server := ui.New()
			if err := draw(cmd, s, server); err != nil {
				return err
			}
			fmt.Fprintf(cmd.OutOrStdout(), "Open http://%s%s in your browser. To stop, press Ctrl-C.\n", l.Addr(), server.Path())
			return server.Serve(cmd.Context(), l)
		},
	}
	s.addFrom(cmd)
	cmd.Flags().IntVar(&port, "port", uiPort, "port of the page; without this flag, another one if it is taken")
	return cmd
}

// listen takes the port, or any if it need not be this one. Other machines cannot connect to it.
func listen(ctx context.Context, port int, exact bool) (net.Listener, error) {
	var c net.ListenConfig
	l, err := c.Listen(ctx, "tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
	if err != nil && !exact {
		l, err = c.Listen(ctx, "tcp", "127.0.0.1:0")
	}
	return l, err
}

// draw gives the server a picture of the dump or, again after every change, of the cluster.
func draw(cmd *cobra.Command, s *source, server *ui.Server) error {
	if s.from != "" {
		c, err := s.dump(cmd)
		if err != nil {
			return err
		}
		return server.Show(ctl.NewView(c), "")
	}
	api, err := s.connect()
	if err != nil {
		return err
	}
	mirror := kube.NewMirror(cmd.Context(), api)
	read := func() (*ctl.View, error) {
		c, err := s.read(cmd, mirror, model.ServiceKey{})
		if err != nil {
			return nil, err
		}
		return ctl.NewView(c), nil
	}
	started := time.Now()
	view, err := read()
	if err != nil {
		return err
	}
	go func() {
		for {
			trouble := ""
			if err != nil {
				trouble = err.Error()
			}
			if err := server.Show(view, trouble); err != nil {
				panic("heraldctl: " + err.Error()) // what it shows can always be encoded
			}
			// Most of the time belongs to others, also in a large cluster.
			if !sleep(cmd.Context(), nil, 3*time.Since(started)) || !sleep(cmd.Context(), mirror.Changed(), redrawEvery) {
				return
			}
			started = time.Now()
			var next *ctl.View
			if next, err = read(); err == nil {
				view = next
			}
		}
	}()
	return nil
}

// redrawEvery is for what changes without a change of an object, such as a leader that does not lead any more.
const redrawEvery = 10 * time.Second

// sleep returns early if something has changed, and false if ctx has ended.
func sleep(ctx context.Context, changed <-chan struct{}, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-changed:
	case <-time.After(d):
	}
	return true
}
