// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package lab runs a real Kubernetes cluster in network namespaces of one Linux host, as root. Its nodes run the
// kubelet, containerd and kube-proxy.
//
//	supervisor: PID 1 of its own PID, mount and network namespaces
//
//	            ---------------- bridge "lan" -----------------
//	            |            |             |          |
//	           cp           node1         node2      client1    ... router1, gateway
//	           etcd         kubelet       (same)
//	           apiserver    kube-proxy
//	           kcm, sched   Pods
//
// Everything runs under the supervisor. However it exits, the kernel removes all of the lab's processes, interfaces,
// mounts and addresses. Several labs can use the same addresses concurrently. Only the state directory, with the logs
// and the control socket, is visible outside. Starting a lab removes any stale state directories.
//
//	l, err := lab.Up(ctx, lab.Options{Progress: os.Stderr})
//	if err != nil { ... }
//	defer l.Down(ctx)
//	out, _, err := l.Kubectl(ctx, nil, "get", "nodes")
//	err = l.Act(ctx, lab.Cut, "node1")
//	out, err = l.Exec(ctx, "client1", "curl", "-s", "http://192.168.2.128/")
package lab
