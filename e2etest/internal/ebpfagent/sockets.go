// SPDX-License-Identifier: Apache-2.0

//go:build linux

package ebpfagent

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"unsafe"

	"golang.org/x/sys/unix"
)

// nodeCgroup is the root of the node's own cgroup namespace.
const nodeCgroup = "/sys/fs/cgroup"

// Offsets in the kernel's struct bpf_sock_addr.
const (
	offsetIPv4 = 4
	offsetIPv6 = 8
	offsetPort = 24
)

// instruction is the kernel's struct bpf_insn.
type instruction struct {
	code uint8
	// registers has the source in its upper half, and the destination in its lower half.
	registers uint8
	offset    int16
	value     uint32
}

// redirectProgram returns a program that replaces the destination of connect(2). Register 1 points to a bpf_sock_addr.
func redirectProgram(from netip.Addr, to netip.AddrPort) []instruction {
	offset := int16(offsetIPv6)
	if from.Is4() {
		offset = offsetIPv4
	}
	allow := []instruction{{code: unix.BPF_ALU64 | unix.BPF_MOV, value: 1}, {code: unix.BPF_JMP | unix.BPF_EXIT}}
	port := binary.BigEndian.AppendUint16(nil, to.Port())
	stores := store(offsetPort, uint32(binary.NativeEndian.Uint16(port)))
	var checks []instruction
	for i := 0; i < len(from.AsSlice()); i += 4 {
		word := binary.NativeEndian.Uint32(from.AsSlice()[i:])
		checks = append(checks,
			instruction{code: unix.BPF_LDX | unix.BPF_MEM, registers: 0x12, offset: offset},
			instruction{code: unix.BPF_JMP32 | unix.BPF_JEQ, registers: 0x02, offset: int16(len(allow)), value: word},
		)
		checks = append(checks, allow...)
		stores = append(stores, store(offset, binary.NativeEndian.Uint32(to.Addr().AsSlice()[i:]))...)
		offset += 4
	}
	return slices.Concat(checks, stores, allow)
}

// store writes a word of the bpf_sock_addr.
func store(offset int16, value uint32) []instruction {
	return []instruction{
		{code: unix.BPF_ALU | unix.BPF_MOV, registers: 0x02, value: value},
		{code: unix.BPF_STX | unix.BPF_MEM, registers: 0x21, offset: offset},
	}
}

// loadRequest and attachRequest are members of the kernel's union bpf_attr.
type (
	loadRequest struct {
		programType, length uint32
		program             *instruction
		license             *byte
		_                   [44]byte
		attachType          uint32
	}
	attachRequest struct{ cgroup, program, attachType uint32 }
)

// redirectSockets makes the processes of this node connect to a backend instead of a ClusterIP. It replaces the
// previous redirection.
func redirectSockets(from netip.Addr, to netip.AddrPort) error {
	// Only the host's root cgroup lacks this file.
	if _, err := os.Stat(nodeCgroup + "/cgroup.type"); err != nil {
		return fmt.Errorf("the node has no cgroup of its own: %w", err)
	}
	cgroup, err := os.Open(nodeCgroup)
	if err != nil {
		return err
	}
	defer cgroup.Close()
	attachType := uint32(unix.BPF_CGROUP_INET6_CONNECT)
	if from.Is4() {
		attachType = unix.BPF_CGROUP_INET4_CONNECT
	}
	instructions := redirectProgram(from, to)
	fd, err := bpf(unix.BPF_PROG_LOAD, &loadRequest{
		programType: unix.BPF_PROG_TYPE_CGROUP_SOCK_ADDR,
		length:      uint32(len(instructions)),
		program:     &instructions[0],
		license:     new(byte),
		attachType:  attachType,
	})
	if err != nil {
		return err
	}
	defer func() { _ = unix.Close(int(fd)) }()
	_, err = bpf(unix.BPF_PROG_ATTACH, &attachRequest{cgroup: uint32(cgroup.Fd()), program: fd, attachType: attachType})
	return err
}

func bpf[T any](command uintptr, request *T) (uint32, error) {
	result, _, errno := unix.Syscall(unix.SYS_BPF, command, uintptr(unsafe.Pointer(request)), unsafe.Sizeof(*request))
	if errno != 0 {
		return 0, fmt.Errorf("bpf command %d: %w", command, errno)
	}
	return uint32(result), nil
}
