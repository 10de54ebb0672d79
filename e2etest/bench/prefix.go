// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/e2etest/internal/wait"
)

// prefixRest is the time between two changes. A speaker listens to its routers for 4 s after each.
const prefixRest = 6 * time.Second

const following = `
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata: {name: load, namespace: $namespace}
spec: {ipv6Prefix: {suffixes: '::1:1-::1:ff'}}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {type: LoadBalancer, ipFamilies: [IPv6], selector: {app: server}, ports: [{port: 80}]}
`

// advertise replaces the last radvd with one for the prefix $0. The last one does not get to withdraw its prefix.
const advertise = `cd /run; [ ! -e radvd.pid ] || kill -9 -$(cat radvd.pid)
echo "interface eth0 { AdvSendAdvert on; AdvDefaultLifetime 0; prefix $0/64 {}; };" >radvd.conf
setsid radvd --nodaemon --config=radvd.conf --pidfile=radvd-$0.lock --logmethod=stderr >radvd.log 2>&1 &
echo $! >radvd.pid`

// prefixChanges measures how long a Service needs for its address in a new prefix. Every second time, the nodes have
// lost the old one.
func prefixChanges(ctx context.Context, c *cluster) ([]Result, error) {
	onNodes := func(line string) (err error) {
		for _, node := range []string{"node1", "node2", "node3"} {
			_, failed := c.Exec(ctx, node, strings.Fields(line)...)
			err = errors.Join(err, failed)
		}
		return err
	}
	err := errors.Join(onNodes("sysctl -qw net.ipv6.conf.eth0.accept_ra=2"),
		c.serve(ctx, following, byL2(""), servers("", 2)))
	var all []float64
	for i := 0; i <= max(2, c.Cuts/2) && err == nil; i++ {
		if i%2 == 0 {
			err = onNodes("ip address flush dev eth0 to 2001:db8::/32")
		}
		err = errors.Join(err, wait.Sleep(ctx, prefixRest))
		prefix := fmt.Sprintf("2001:db8:%d::", i+1)
		begun := time.Now()
		_, failed := c.Exec(ctx, "gateway", "sh", "-c", advertise, prefix)
		err = errors.Join(
			err,
			failed,
			wait.Within(ctx, readyLimit, 50*time.Millisecond, func(ctx context.Context) error {
				svc, err := c.kube.CoreV1().Services("default").Get(ctx, "web", metav1.GetOptions{})
				if err == nil && !strings.Contains(svc.Status.LoadBalancer.String(), prefix+"1:1") {
					return fmt.Errorf("the Service has %v", svc.Status.LoadBalancer.Ingress)
				}
				return err
			}),
		)
		all = append(all, time.Since(begun).Seconds())
	}
	if err != nil {
		return nil, err
	}
	c.say("the first prefix after %.1f s, the others after %.1f s", all[0], all[1:])
	return []Result{{"prefix_change_s_max", slices.Max(all[1:]), "s"}}, nil
}
