// SPDX-License-Identifier: Apache-2.0

//go:build linux

package conformance

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"sync"
	"testing"

	"golang.org/x/net/dns/dnsmessage"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/heraldlb/herald/e2etest/internal/labtest"
	"github.com/heraldlb/herald/e2etest/lab"
)

// serviceName matches the DNS name of a Service, and captures its name and namespace.
var serviceName = regexp.MustCompile(`^([^.]+)\.([^.]+)\.svc\.cluster\.local\.$`)

// clusterDNS stands in for CoreDNS. It serves only the A records of Services.
type clusterDNS struct {
	conn net.PacketConn
	kube kubernetes.Interface
}

// startClusterDNS serves DNS on the control plane's host until the test ends, as the endpoint of the kube-dns Service.
func startClusterDNS(t *testing.T, l *lab.Lab) {
	t.Helper()
	dns := clusterDNS{kube: labtest.Connect(t, l).Kube}
	err := l.Do("cp", func() (err error) {
		dns.conn, err = net.ListenPacket("udp4", ":53")
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	var server sync.WaitGroup
	server.Go(func() {
		for t.Context().Err() == nil {
			if err := dns.serveQuery(t.Context()); err != nil && t.Context().Err() == nil {
				t.Logf("cluster DNS: %v", err)
			}
		}
	})
	t.Cleanup(func() {
		dns.conn.Close()
		server.Wait()
	})
	labtest.Run(t, l, "cp", "kubectl", "apply", "-f", "testdata/dns.yaml")
}

// serveQuery waits for one query, and replies to it.
func (d clusterDNS) serveQuery(ctx context.Context) error {
	packet := make([]byte, 1500)
	n, client, err := d.conn.ReadFrom(packet)
	if err != nil {
		return err
	}
	var query dnsmessage.Message
	if err := query.Unpack(packet[:n]); err != nil {
		return err
	}
	reply := dnsmessage.Message{
		Header:    dnsmessage.Header{ID: query.ID, Response: true, Authoritative: true},
		Questions: query.Questions,
	}
	for _, question := range query.Questions {
		records, err := d.lookUp(ctx, question)
		if err != nil {
			return fmt.Errorf("%s: %w", question.Name, err)
		}
		reply.Answers = append(reply.Answers, records...)
	}
	packet, err = reply.Pack()
	if err != nil {
		return err
	}
	_, err = d.conn.WriteTo(packet, client)
	return err
}

// lookUp returns the cluster IP of a Service, and no records for any other question.
func (d clusterDNS) lookUp(ctx context.Context, question dnsmessage.Question) ([]dnsmessage.Resource, error) {
	match := serviceName.FindStringSubmatch(question.Name.String())
	if match == nil || question.Type != dnsmessage.TypeA {
		return nil, nil
	}
	name, namespace := match[1], match[2]
	service, err := d.kube.CoreV1().Services(namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return nil, err
	}
	ip, err := netip.ParseAddr(service.Spec.ClusterIP)
	if err != nil {
		return nil, err
	}
	return []dnsmessage.Resource{{
		Header: dnsmessage.ResourceHeader{Name: question.Name, Class: dnsmessage.ClassINET},
		Body:   &dnsmessage.AResource{A: ip.As4()},
	}}, nil
}
