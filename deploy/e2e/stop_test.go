//go:build unix

package e2e

import (
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// H3: a stopping node reports that it is not ready, and keeps serving until load balancers have noticed. ^C
// or a second signal skips that wait.
func TestANodeThatStopsServesUntilBalancersNotice_H3(t *testing.T) {
	runInParallel(t)
	dir := t.TempDir()
	config := filepath.Join(dir, "granary.yaml")
	if err := os.WriteFile(config, []byte("stop_wait: 1h\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	s := start(t, filepath.Join(dir, "data"), freePort(t), "--config", config)
	defer s.kill()
	if err := s.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) { // polling another process
		r, err := http.Get("http://" + s.addr + "/ready")
		if err != nil {
			t.Fatalf("the port closed before anybody could notice: %v", err)
		}
		_ = r.Body.Close()
		if r.StatusCode == http.StatusServiceUnavailable {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("the node that stops says it is ready\n%s", s.log)
		}
	}
	if _, err := s.clients().kbs.CreateKnowledgeBase(
		t.Context(),
		&granaryv1.CreateKnowledgeBaseRequest{KnowledgeBaseId: "late"},
	); err != nil {
		t.Errorf("a request that still comes: %v", err)
	}
	if err := s.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := s.cmd.Wait(); err == nil {
		t.Error("a second signal did not end the process at once")
	}

	s = start(t, filepath.Join(dir, "data"), freePort(t), "--config", config)
	s.stop() // ^C stops it gracefully, without the wait of an hour
}
