name: herald-racks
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
    # The nodes keep Docker's default route, which has the lower metric, to pull images. So the client needs a route of its own.
    herald-worker:
      kind: ext-container
      exec:
        - ip addr add 10.1.1.11/24 dev eth1
        - ip addr add 10.1.2.11/24 dev eth2
        - ip route add default metric 100 nexthop via 10.1.1.1 nexthop via 10.1.2.1
        - ip route add 10.0.9.0/24 nexthop via 10.1.1.1 nexthop via 10.1.2.1
    herald-worker2:
      kind: ext-container
      exec:
        - ip addr add 10.1.1.12/24 dev eth1
        - ip addr add 10.1.2.12/24 dev eth2
        - ip route add default metric 100 nexthop via 10.1.1.1 nexthop via 10.1.2.1
        - ip route add 10.0.9.0/24 nexthop via 10.1.1.1 nexthop via 10.1.2.1
    herald-control-plane:
      kind: ext-container
      exec:
        - ip addr add 10.2.1.11/24 dev eth1
        - ip addr add 10.2.2.11/24 dev eth2
        - ip route add default metric 100 nexthop via 10.2.1.1 nexthop via 10.2.2.1
        - ip route add 10.0.9.0/24 nexthop via 10.2.1.1 nexthop via 10.2.2.1
    tor1a: &two-nodes
      kind: frr
      exec:
        # Without a MAC address of its own, a bridge takes that of a port, and changes it when this port goes.
        - ip link add nodes address 02:00:00:00:01:01 up type bridge
        - ip link set eth2 master nodes
        - ip link set eth3 master nodes
    tor1b: *two-nodes
    tor2a: &one-node
      kind: frr
      exec:
        - ip link add nodes address 02:00:00:00:01:01 up type bridge
        - ip link set eth2 master nodes
    tor2b: *one-node
    spine: {kind: frr}
    client:
      kind: linux
      image: nicolaka/netshoot:v0.13
      cmd: sleep infinity
      exec:
        - ip addr add 10.0.9.100/24 dev eth1
        - ip route add 198.51.100.0/24 via 10.0.9.1
  links:
    - endpoints: ["tor1a:eth2", "herald-worker:eth1"]
    - endpoints: ["tor1b:eth2", "herald-worker:eth2"]
    - endpoints: ["tor1a:eth3", "herald-worker2:eth1"]
    - endpoints: ["tor1b:eth3", "herald-worker2:eth2"]
    - endpoints: ["tor2a:eth2", "herald-control-plane:eth1"]
    - endpoints: ["tor2b:eth2", "herald-control-plane:eth2"]
    - endpoints: ["spine:eth1", "tor1a:eth1"]
    - endpoints: ["spine:eth2", "tor1b:eth1"]
    - endpoints: ["spine:eth3", "tor2a:eth1"]
    - endpoints: ["spine:eth4", "tor2b:eth1"]
    - endpoints: ["spine:eth5", "client:eth1"]
