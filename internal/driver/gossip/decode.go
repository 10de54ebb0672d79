// SPDX-License-Identifier: Apache-2.0

package gossip

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/fxamacker/cbor/v2"

	"github.com/heraldlb/herald/internal/core/bond"
	"github.com/heraldlb/herald/internal/core/connreset"
	"github.com/heraldlb/herald/internal/core/controlplane"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
)

const (
	// maxName is the length of the longest name of a Kubernetes object, in bytes.
	maxName = 253

	// These limit the CBOR structure, including that of unknown fields. They bound what decoding one datagram can
	// cost, and leave room for later versions.
	maxNesting       = 16
	maxArrayElements = 1024
	maxMapPairs      = 128
)

// ErrUnknownType means that a message is well-formed, but of a type that this version does not know or does not expect
// on that port. A receiver ignores it.
var ErrUnknownType = errors.New("unknown type of message")

// Decoder decodes and validates the payloads of datagrams. It skips unknown fields. It is safe for concurrent use.
type Decoder struct{ mode cbor.DecMode }

// NewDecoder returns a Decoder with the limits of the wire format.
func NewDecoder() *Decoder {
	mode, err := cbor.DecOptions{
		MaxNestedLevels:  maxNesting,
		MaxArrayElements: maxArrayElements,
		MaxMapPairs:      maxMapPairs,
		IndefLength:      cbor.IndefLengthForbidden,
		TagsMd:           cbor.TagsForbidden,
		UTF8:             cbor.UTF8DecodeInvalid, // Linux allows almost any bytes in the name of an interface
	}.DecMode()
	if err != nil {
		panic("gossip: invalid options for decoding: " + err.Error())
	}
	return &Decoder{mode: mode}
}

// Decode returns the Event for a payload from another speaker. The result holds no reference to the payload. The
// error is ErrUnknownType, or says why the payload is not valid.
func (d *Decoder) Decode(payload []byte) (Event, error) {
	msg, err := decodeAs(d.mode, payload, typeReplication, (*validator).message)
	return Event{Message: msg}, err
}

// decodeHello is Decode for hellos, by which the nodes for the control-plane VIP discover each other on another port.
func (d *Decoder) decodeHello(payload []byte) (*controlplane.Hello, error) {
	return decodeAs(d.mode, payload, typeHello, (*validator).hello)
}

// decodeAs decodes a payload of the wanted type into its wire form, and converts that.
func decodeAs[Wire, Msg any](
	mode cbor.DecMode, payload []byte, wantType uint64, convert func(*validator, *Wire) *Msg,
) (*Msg, error) {
	var envelope wireEnvelope[cbor.RawMessage]
	if err := mode.Unmarshal(payload, &envelope); err != nil {
		return nil, err
	}
	if envelope.Type != wantType {
		return nil, ErrUnknownType
	}
	var wire Wire
	if err := mode.Unmarshal(envelope.Body, &wire); err != nil {
		return nil, err
	}
	var v validator
	msg := convert(&v, &wire)
	if v.err != nil {
		return nil, v.err
	}
	return msg, nil
}

// validator converts wire types to those of the core, and remembers the first value that is not valid. After that,
// its results are meaningless.
type validator struct{ err error }

// require records a problem unless ok is true. It returns ok.
func (v *validator) require(ok bool, problem string) bool {
	if !ok && v.err == nil {
		v.err = fmt.Errorf("invalid message: %s", problem)
	}
	return ok
}

func (v *validator) message(w *wireMessage[wireRecord, wireClaim]) *replication.Message {
	msg := &replication.Message{
		Routine:      w.Routine,
		Sender:       v.requiredNode(w.Sender),
		Clock:        w.Clock,
		Echo:         w.Echo,
		Monitoring:   w.Monitoring,
		Keepalive:    w.Keepalive,
		Digest:       w.Digest,
		SyncReply:    w.SyncReply,
		Forward:      w.Forward,
		DeadInterval: time.Duration(w.DeadInterval) * time.Millisecond,
	}
	for i := range w.Records {
		msg.Records = append(msg.Records, v.record(&w.Records[i]))
	}
	for i := range w.Claims {
		msg.Claims = append(msg.Claims, v.claim(&w.Claims[i], w.Sender))
	}
	if w.Checksums != nil {
		msg.Checksums = &replication.Checksums{}
		v.require(len(w.Checksums) == len(msg.Checksums), "wrong number of checksums")
		copy(msg.Checksums[:], w.Checksums)
	}
	return msg
}

// claim converts a statement of which node owns a VIP. An omitted owner is the sender, and an empty one is no owner.
func (v *validator) claim(w *wireClaim, sender model.NodeName) replication.Claim {
	owner := sender
	if w.Owner != nil {
		owner = v.node(*w.Owner)
	}
	v.require(len(w.PreviousOwners) <= replication.MaxPreviousOwners, "too many previous owners")
	for _, node := range w.PreviousOwners {
		v.requiredNode(node)
	}
	return replication.Claim{
		VIP:            v.ip(w.VIP),
		Epoch:          v.counter(w.Epoch),
		Owner:          owner,
		OfferedTo:      v.node(w.OfferedTo),
		ServiceID:      w.ServiceID,
		Announced:      w.Announced,
		NoCandidates:   w.NoCandidates,
		PartitionSize:  w.PartitionSize,
		PreviousOwners: replication.NewPreviousOwners(w.PreviousOwners...),
	}
}

func (v *validator) record(w *wireRecord) replication.NodeRecord {
	record := replication.NodeRecord{
		Node:    v.requiredNode(w.Node),
		Version: v.counter(w.Version),
		Stage:   replication.Stage(w.Stage),
	}
	record.Extension = string(w.Extension)
	v.require(len(w.Extension) <= replication.MaxExtension, "extension too large")
	v.require(record.Stage <= replication.StageReady, "unknown stage")
	v.require(len(w.Interfaces) <= replication.MaxInterfaces, "too many interfaces")
	for i := range w.Interfaces {
		record.Interfaces = append(record.Interfaces, v.networkInterface(&w.Interfaces[i]))
	}
	return record
}

func (v *validator) networkInterface(w *wireInterface) replication.NICRecord {
	iface := replication.NICRecord{Name: v.name(w.Name), Up: w.Up, Isolated: w.Isolated}
	iface.RecoveryTime = min(time.Duration(w.RecoveryTime)*time.Millisecond, bond.MaxRecoveryTime)
	if v.require(len(w.MAC) == len(l2.MAC{}), "not a MAC address") {
		iface.MAC = l2.MAC(w.MAC)
	}
	v.require(len(w.MemberMACs) <= replication.MaxMemberMACs, "too many members of a bond")
	for _, mac := range w.MemberMACs {
		if v.require(len(mac) == len(l2.MAC{}), "not a MAC address") {
			iface.MemberMACs = append(iface.MemberMACs, l2.MAC(mac))
		}
	}
	v.require(len(w.Addrs) <= replication.MaxAddrs, "too many IPs on an interface")
	for _, b := range w.Addrs {
		iface.Addrs = append(iface.Addrs, v.prefix(b))
	}
	return iface
}

// page converts a subset of the sender's connections to the control-plane VIP.
func (v *validator) page(w *wirePage) connreset.Page {
	page := connreset.Page{Index: int(w.Index), Count: int(w.Count)}
	for _, c := range w.Connections {
		v.require(len(c.Client) == len(c.Server), "connection between two IP families")
		conn := model.Connection{Client: v.endpoint(c.Client), Server: v.endpoint(c.Server)}
		page.Connections = append(page.Connections, conn)
	}
	return page
}

func (v *validator) hello(w *wireHello) *controlplane.Hello {
	hello := &controlplane.Hello{
		Node: controlplane.Node{
			Name:          v.name(w.Name),
			Addr:          v.ip(w.Addr),
			Best:          v.health(w.Best),
			Worst:         v.health(w.Worst),
			Serving:       w.Serving,
			PreviousOwner: w.PreviousOwner,
			Ineligible:    w.Ineligible,
			Routed:        w.Routed,
			NoLocalRoutes: w.NoLocalRoutes,
			Interface:     v.name(w.Interface),
			Problem:       w.Problem,
		},
		Clock: w.Clock,
		Echo:  w.Echo,
		Page:  v.page(&w.Page),
	}
	for _, b := range w.VIPs {
		hello.Addresses = append(hello.Addresses, v.ip(b))
	}
	return hello
}

func (v *validator) name(name string) string {
	v.require(len(name) <= maxName, "name too long")
	return name
}

func (v *validator) node(name model.NodeName) model.NodeName {
	return model.NodeName(v.name(string(name)))
}

func (v *validator) requiredNode(name model.NodeName) model.NodeName {
	v.require(name != "", "name of a node missing")
	return v.node(name)
}

// maxCounter returns the highest valid claim epoch or record version. It is low enough that increments cannot overflow.
// It rises with time, because nobody could supersede an entry that a hostile node had written at a fixed limit.
func maxCounter() uint64 { return 1<<62 + uint64(max(0, time.Now().UnixMicro())) }

func (v *validator) counter(n uint64) uint64 {
	v.require(n > 0 && n <= maxCounter(), "epoch or version out of range")
	return n
}

func (v *validator) health(n uint8) controlplane.Health {
	v.require(controlplane.Health(n) <= controlplane.Ready, "unknown health")
	return controlplane.Health(n)
}

func (v *validator) ip(b []byte) netip.Addr {
	ip, ok := netip.AddrFromSlice(b)
	v.require(ok && !ip.Is4In6(), "not an IP address")
	return ip
}

// prefix converts an IP that is followed by one byte with the length of its prefix.
func (v *validator) prefix(b []byte) netip.Prefix {
	end := len(b) - 1
	if !v.require(end >= 0, "not a prefix") {
		return netip.Prefix{}
	}
	prefix := netip.PrefixFrom(v.ip(b[:end]), int(b[end]))
	v.require(prefix.IsValid(), "prefix too long")
	return prefix
}

// endpoint converts an IP that is followed by a port. The IP of a client comes from the kernel and may be of any kind.
func (v *validator) endpoint(b []byte) netip.AddrPort {
	end := max(0, len(b)-2)
	ip, ok := netip.AddrFromSlice(b[:end])
	if !v.require(ok, "not an IP address and port") {
		return netip.AddrPort{}
	}
	return netip.AddrPortFrom(ip, binary.BigEndian.Uint16(b[end:]))
}
