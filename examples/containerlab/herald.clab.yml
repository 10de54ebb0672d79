name: herald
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
        - ip link add nodes type bridge
        - ip link set nodes up
        - ip link set eth1 master nodes
        - ip link set eth2 master nodes
        - ip link set eth3 master nodes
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
        - ip addr add 10.0.2.11/24 dev eth2
        - ip route add 10.0.9.0/24 nexthop via 10.0.1.1 nexthop via 10.0.2.1
    herald-worker:
      kind: ext-container
      exec:
        - ip addr add 10.0.1.12/24 dev eth1
        - ip addr add 10.0.2.12/24 dev eth2
        - ip route add 10.0.9.0/24 nexthop via 10.0.1.1 nexthop via 10.0.2.1
    herald-worker2:
      kind: ext-container
      exec:
        - ip addr add 10.0.1.13/24 dev eth1
        - ip addr add 10.0.2.13/24 dev eth2
        - ip route add 10.0.9.0/24 nexthop via 10.0.1.1 nexthop via 10.0.2.1
    tor1: {kind: frr}
    tor2: {kind: frr}
    client:
      kind: linux
      image: nicolaka/netshoot:v0.13
      cmd: sleep infinity
      exec:
        - ip link add lan type bridge
        - ip link set lan up
        - ip link set eth1 master lan
        - ip link set eth2 master lan
        - ip addr add 10.0.9.100/24 dev lan
        - ip route add 198.51.100.0/24 nexthop via 10.0.9.1 nexthop via 10.0.9.2
  links:
    - endpoints: ["tor1:eth1", "herald-control-plane:eth1"]
    - endpoints: ["tor1:eth2", "herald-worker:eth1"]
    - endpoints: ["tor1:eth3", "herald-worker2:eth1"]
    - endpoints: ["tor1:eth4", "client:eth1"]
    - endpoints: ["tor2:eth1", "herald-control-plane:eth2"]
    - endpoints: ["tor2:eth2", "herald-worker:eth2"]
    - endpoints: ["tor2:eth3", "herald-worker2:eth2"]
    - endpoints: ["tor2:eth4", "client:eth2"]
