// SPDX-License-Identifier: Apache-2.0

//go:build linux

package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/heraldlb/herald/e2etest/internal/frames"
)

const (
	megabyte = 1_000_000
	// eventLimit is how long an event may take during a download.
	eventLimit = 2 * time.Minute
	// slowRate is the speed of a download during an event, in bytes per second.
	slowRate = megabyte
	// downloadSize exceeds what is read within eventLimit by far more than the socket buffers hold. So a download
	// cannot complete unless its connection still works after the event.
	downloadSize = 200 * megabyte
	// observeTime is how long the VIP is watched after an event. It is longer than the default speaker.failoverAfter.
	observeTime = 3 * time.Second
)

// downloadDuring downloads from the VIP on one connection: slowly while event runs, and then at full speed. It fails
// unless the whole response arrives.
func (d *demo) downloadDuring(ctx context.Context, event func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, eventLimit+waitLimit)
	defer cancel()
	group, ctx := errgroup.WithContext(ctx)
	url := fmt.Sprintf("http://%s/?bytes=%d", vip(), downloadSize)
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return err
	}
	transport := &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			return d.cluster.Dial(ctx, client, &net.Dialer{}, address)
		},
	}
	begun := time.Now()
	response, err := transport.RoundTrip(request)
	if err != nil {
		return fmt.Errorf("start the download: %w", err)
	}
	defer response.Body.Close()
	d.say(client + " is downloading " + url)

	eventDone := make(chan struct{})
	group.Go(func() error {
		defer close(eventDone)
		ctx, cancel := context.WithTimeout(ctx, eventLimit)
		defer cancel()
		return event(ctx)
	})
	group.Go(func() error { return readDownload(response.Body, eventDone) })
	if err := group.Wait(); err != nil {
		return err
	}
	d.say(fmt.Sprintf("%s received all %d MB on one connection, in %.1f s",
		client, downloadSize/megabyte, time.Since(begun).Seconds()))
	return nil
}

// readDownload reads at slowRate until eventDone is closed, and then reads the rest.
func readDownload(body io.Reader, eventDone <-chan struct{}) error {
	const readsPerSecond = 20
	ticker := time.NewTicker(time.Second / readsPerSecond)
	defer ticker.Stop()
	for received := int64(0); received < downloadSize; {
		size := int64(slowRate / readsPerSecond)
		select {
		case <-ticker.C:
		case <-eventDone:
			size = downloadSize - received
		}
		n, err := io.CopyN(io.Discard, body, size)
		received += n
		if err != nil {
			return fmt.Errorf("the download broke after %d of %d bytes: %w", received, downloadSize, err)
		}
	}
	return nil
}

// withoutMove runs event, and fails if the VIP leaves its owner, however briefly. It checks the ARP packets that
// reach the client, because the status objects can miss a short move.
func (d *demo) withoutMove(ctx context.Context, event func(context.Context) error) error {
	var socket *frames.Socket
	err := d.cluster.From(client)(func() (err error) {
		socket, err = frames.Open("eth0", false)
		return err
	})
	if err != nil {
		return err
	}
	defer socket.Close()
	if err := event(ctx); err != nil {
		return err
	}
	if err := socket.Solicit(d.cluster.Topology.Clients[0].IPs[0], vip()); err != nil {
		return err
	}
	// The socket has buffered the packets that arrived during the event.
	deadline := time.Now().Add(observeTime)
	answered := false
	for {
		answer, _, err := socket.Next(deadline)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			break
		}
		if err != nil {
			return err
		}
		if answer.Addr != vip() {
			continue
		}
		if node := d.nodeWithMAC(answer.MAC); node != d.owner {
			return fmt.Errorf("the VIP moved from %s to %s", d.owner, node)
		}
		answered = true
	}
	if !answered {
		return fmt.Errorf("%s no longer answers ARP requests for the VIP", d.owner)
	}
	return nil
}

// nodeWithMAC returns the name of the node that has a MAC address, or the address itself if there is no such node.
func (d *demo) nodeWithMAC(mac frames.MAC) string {
	for _, node := range d.cluster.Topology.Nodes {
		if node.MAC == mac.String() {
			return node.Name
		}
	}
	return mac.String()
}
