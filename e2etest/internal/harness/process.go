// SPDX-License-Identifier: Apache-2.0

//go:build linux

package harness

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/heraldlb/herald/e2etest/internal/netdev"
)

// A Process is a directory in the testbed's /proc.
type Process string

// Processes returns the testbed's processes that were started under this name.
func (c *Cluster) Processes(name string) []Process {
	dirs, _ := filepath.Glob(filepath.Join(c.testbed.ProcDir(), "[0-9]*")) // The pattern is valid.
	var found []Process
	for _, dir := range dirs {
		if p := Process(dir); filepath.Base(p.commandLine()[0]) == name {
			found = append(found, p)
		}
	}
	return found
}

// read returns the content of a file in the directory, or nothing if the process has exited.
func (p Process) read(file string) string {
	text, _ := os.ReadFile(filepath.Join(string(p), file))
	return string(text)
}

// commandLine returns the program and its arguments. The program is empty if the process has exited.
func (p Process) commandLine() []string {
	return strings.Split(strings.TrimSuffix(p.read("cmdline"), "\x00"), "\x00")
}

// running reports whether the process has neither exited nor been paused.
func (p Process) running() bool {
	return p.commandLine()[0] != "" && !strings.Contains(p.read("status"), "\nState:\tT")
}

// Get requests a page over HTTP from inside the network namespace of the process, so the URL can be on localhost.
func (p Process) Get(ctx context.Context, url string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	client := http.Client{Transport: &http.Transport{DialContext: p.dial, DisableKeepAlives: true}}
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("get %s: %s", url, response.Status)
	}
	return io.ReadAll(response.Body)
}

func (p Process) dial(ctx context.Context, network, address string) (conn net.Conn, err error) {
	err = netdev.Do(filepath.Join(string(p), "ns", "net"), func() (err error) {
		conn, err = new(net.Dialer).DialContext(ctx, network, address)
		return err
	})
	return conn, err
}
