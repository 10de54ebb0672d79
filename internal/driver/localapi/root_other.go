// SPDX-License-Identifier: Apache-2.0

//go:build !linux

package localapi

import "net"

// isRoot trusts no process: nodes run Linux.
func isRoot(net.Conn) bool { return false }
