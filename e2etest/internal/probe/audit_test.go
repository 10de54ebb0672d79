// SPDX-License-Identifier: Apache-2.0

//go:build linux

package probe

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestRequests(t *testing.T) {
	t.Parallel()
	line := func(id, stage, verb, uri, user, second string) string {
		return fmt.Sprintf(`{"auditID":%q,"stage":%q,"requestURI":%q,"verb":%q,"user":{"username":%q},`+
			`"requestReceivedTimestamp":"2026-01-01T00:00:%sZ"}`+"\n", id, stage, uri, verb, user, second)
	}
	const lease = "/apis/coordination.k8s.io/v1/namespaces/x/leases/herald-controller"
	log := line("1", "", "list", "/api/v1/services", "early", "00.900000") +
		line("2", "ResponseStarted", "watch", "/api/v1/services?watch=true", "s", "01.500000") +
		line("2", "ResponseComplete", "watch", "/api/v1/services?watch=true", "s", "01.500000") +
		line("3", "", "update", lease, "c", "01.600000") +
		line("4", "", "create", "/api/v1/namespaces/default/events", "s", "02.000000") +
		line("5", "", "create", "/api/v1/namespaces/default/events", "late", "02.000001")
	begin := time.Date(2026, 1, 1, 0, 0, 1, 0, time.UTC)
	got, err := Requests(strings.NewReader(log), begin, begin.Add(time.Second))
	if err != nil {
		t.Fatal(err)
	}
	var words []string
	for _, r := range got {
		words = append(words, r.String())
	}
	want := []string{"watch /api/v1/services?watch=true by s", "create /api/v1/namespaces/default/events by s"}
	if diff := cmp.Diff(want, words); diff != "" {
		t.Errorf("requests (-want +got):\n%s", diff)
	}
	if _, err := Requests(strings.NewReader("no JSON\n"), begin, begin); err == nil {
		t.Error("want an error for what is no audit log")
	}
}
