// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/heraldlb/herald/internal/ctl/cluster"
)

// Changes reach the browser through watches, without listing anything again.
func TestUI(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	asked := map[string]int{}
	node := make(chan string)
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		checkWatchHasNoTimeout(t, r)
		w.Header().Set("Content-Type", "application/json")
		if r.URL.Query().Get("watch") == "" {
			mu.Lock()
			asked[r.URL.String()]++
			mu.Unlock()
			fmt.Fprint(w, listOf(r.URL.Path, ""))
			return
		}
		_ = http.NewResponseController(w).Flush()
		events := node
		if r.URL.Path != "/api/v1/nodes" {
			events = nil
		}
		for {
			select {
			case name := <-events:
				object := fmt.Sprintf(`{"apiVersion": "v1", "kind": "Node", "metadata": {"name": %q}}`, name)
				fmt.Fprintf(w, `{"type": "ADDED", "object": %s}`, object)
				_ = http.NewResponseController(w).Flush()
			case <-r.Context().Done():
				return
			}
		}
	}))
	t.Cleanup(api.Close)
	started := time.Now()
	page := openUI(t, "--kubeconfig", kubeconfigOf(t, api.URL), "--request-timeout=1h")
	for _, name := range []string{"node1", "node2"} {
		node <- name
		shown := func(context.Context) (bool, error) { return strings.Contains(pollUI(t, page), `"`+name+`"`), nil }
		if err := wait.PollUntilContextTimeout(t.Context(), uiMinPause, time.Minute, true, shown); err != nil {
			t.Fatalf("%s is not shown: %v", name, err)
		}
	}
	mu.Lock()
	defer mu.Unlock()
	refreshes := int(time.Since(started) / cluster.RefreshInterval) // 0, unless the test runs in an emulator
	for url, n := range asked {
		if isPing := strings.HasPrefix(url, "/api/v1/namespaces/default?"); !isPing && n > 1+refreshes {
			t.Errorf("%s was read %d times", url, n)
		}
	}
}

// checkWatchHasNoTimeout fails if --request-timeout applies to a watch. client-go sends its timeout as a parameter.
func checkWatchHasNoTimeout(t *testing.T, r *http.Request) {
	t.Helper()
	if query := r.URL.Query(); query.Has("watch") && query.Has("timeout") {
		t.Errorf("the watch has a request timeout: %s", r.URL)
	}
}

// openUI runs heraldctl ui until the test ends, and returns the URL of its page.
func openUI(t *testing.T, args ...string) string {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	out, in := io.Pipe()
	cmd := command()
	cmd.SetArgs(append([]string{"ui"}, args...))
	cmd.SetIn(strings.NewReader(sampleDump))
	cmd.SetOut(in)
	done := make(chan error)
	go func() {
		err := cmd.ExecuteContext(ctx)
		in.CloseWithError(err)
		done <- err
	}()
	t.Cleanup(func() {
		stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	return regexp.MustCompile(`http://127\S+`).FindString(line)
}

// pollUI returns what heraldctl ui sends to the page at a URL.
func pollUI(t *testing.T, page string) string {
	t.Helper()
	res, err := http.Get(page + "updates")
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	update, err := io.ReadAll(res.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(update)
}

// A port that is taken is an error only if the user has asked for it.
func TestUIPort(t *testing.T) {
	t.Parallel()
	taken, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	port := taken.Addr().(*net.TCPAddr).Port
	if _, _, err := run(t, "ui", "--from", "-", "--port", fmt.Sprint(port)); err == nil ||
		!strings.Contains(err.Error(), "address already in use") {
		t.Errorf("error %v", err)
	}
	other, err := listen(t.Context(), port, false)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	if ip := other.Addr().(*net.TCPAddr).IP; !ip.IsLoopback() {
		t.Errorf("it listens on %s", ip)
	}
	if update := pollUI(t, openUI(t, "--from", "-")); !strings.Contains(update, "shop/web") {
		t.Errorf("the dump is not shown: %s", update)
	}
}
