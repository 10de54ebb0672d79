// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"errors"
	"net"
	"syscall"
	"time"
)

// These timeouts can be short because SYNs, keepalives and data are acknowledged by the kernel of the API server's
// host, however busy the API server is.
const (
	// connectTimeout allows for one lost SYN. The next attempt may reach another API server.
	connectTimeout = 1500 * time.Millisecond

	// An idle connection is closed after keepaliveProbes consecutive probes are lost. With 1% packet loss in each
	// direction, that happens by chance less than once a day.
	keepaliveInterval = time.Second
	keepaliveProbes   = 3
	// silenceLimit is how long data may remain unacknowledged. Linux applies it to keepalives too, instead of their
	// count, so it must expire after the last probe is sent.
	silenceLimit = keepaliveProbes*keepaliveInterval + keepaliveInterval/2
)

// dialer creates connections that fail within 4 s if the remote host dies. By default, client-go takes 45 s to notice.
// If the dead node ran the API server that the controller is connected to, the controller would not see the reports
// about that failure in the meantime.
type dialer struct {
	// apiServers are the fallback if the configured address is unreachable.
	apiServers apiServers
}

// dial implements rest.Config.Dial.
func (d *dialer) dial(ctx context.Context, network, address string) (net.Conn, error) {
	tcp := net.Dialer{
		Control: func(_, _ string, socket syscall.RawConn) error { return setUserTimeout(socket, connectTimeout) },
		KeepAliveConfig: net.KeepAliveConfig{
			Enable:   true,
			Idle:     keepaliveInterval,
			Interval: keepaliveInterval,
			Count:    keepaliveProbes,
		},
	}
	conn, err := tcp.DialContext(ctx, network, address)
	if direct, known := d.apiServers.pick(); err != nil && known {
		conn, err = tcp.DialContext(ctx, network, direct)
	}
	if err != nil {
		return nil, err
	}
	socket, err := conn.(syscall.Conn).SyscallConn()
	if err == nil {
		err = setUserTimeout(socket, silenceLimit)
	}
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}
