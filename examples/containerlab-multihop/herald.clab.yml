name: herald-multihop
topology:
  kinds:
    frr:
      image: frrouting/frr:v8.4.1
      daemons: [bgpd, bfdd]
      startup-config: __clabNodeName__.conf
      sysctls: {net.ipv4.fib_multipath_hash_policy: 1} # spread connections, not clients
      exec:
        # containerlab replaces vtysh while FRR starts. If FRR misses it just then, it has no configuration.
        - vtysh --boot
  nodes:
    herald: # the kind cluster: containerlab makes it, its containers are the three below
      kind: k8s-kind
      image: ${KIND_IMAGE:=""}
      startup-config: kind.yaml
      kubeconfig: kubeconfig
    herald-control-plane:
      kind: ext-container
      exec:
        - ip addr add 10.0.1.11/24 dev eth1
        - ip route add 10.0.8.0/24 via 10.0.1.1
        - ip route add 10.0.9.0/24 via 10.0.1.1
    herald-worker:
      kind: ext-container
      exec:
        - ip addr add 10.0.1.12/24 dev eth1
        - ip route add 10.0.8.0/24 via 10.0.1.1
        - ip route add 10.0.9.0/24 via 10.0.1.1
    herald-worker2:
      kind: ext-container
      exec:
        - ip addr add 10.0.1.13/24 dev eth1
        - ip route add 10.0.8.0/24 via 10.0.1.1
        - ip route add 10.0.9.0/24 via 10.0.1.1
    tor:
      kind: frr
      exec:
        # Without a MAC address of its own, a bridge takes that of a port, and changes it when this port goes.
        - ip link add nodes address 02:00:00:00:01:01 type bridge
        - ip link set nodes up
        - ip link set eth1 master nodes
        - ip link set eth2 master nodes
        - ip link set eth3 master nodes
    far: {kind: frr}
    client:
      kind: linux
      image: nicolaka/netshoot:v0.13
      cmd: sleep infinity
      exec:
        - ip addr add 10.0.9.100/24 dev eth1
        - ip route add 198.51.100.0/24 via 10.0.9.1
  links:
    - endpoints: ["tor:eth1", "herald-control-plane:eth1"]
    - endpoints: ["tor:eth2", "herald-worker:eth1"]
    - endpoints: ["tor:eth3", "herald-worker2:eth1"]
    - endpoints: ["tor:eth4", "far:eth1"]
    - endpoints: ["far:eth2", "client:eth1"]
