// SPDX-License-Identifier: Apache-2.0

//go:build linux

package gossip

import "github.com/heraldlb/herald/internal/core/model"

// SendPayload sends any bytes in an authentic datagram.
func (d *Driver) SendPayload(payload []byte, to model.NodeName) { d.send(payload, to) }
