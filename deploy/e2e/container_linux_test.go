package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/internal/testkit/privileged"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// memoryGroup creates a cgroup with a memory limit, as a container has, and returns its directory.
func memoryGroup(t *testing.T, limit int64) string {
	t.Helper()
	privileged.Require(t)

	name := fmt.Sprintf("granary-e2e-%d", os.Getpid())
	for _, at := range []struct{ dir, file string }{{"/sys/fs/cgroup/memory", "memory.limit_in_bytes"}, {"/sys/fs/cgroup", "memory.max"}} {
		dir := filepath.Join(at.dir, name)
		if os.Mkdir(dir, 0o755) != nil {
			continue
		}
		t.Cleanup(func() {
			// Its last processes may be ending.
			for deadline := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
				err := os.Remove(dir)
				if err == nil || errors.Is(err, os.ErrNotExist) {
					return
				}
				if time.Now().After(deadline) {
					t.Error(err)
					return
				}
			}
		})
		if _, err := os.Stat(filepath.Join(dir, at.file)); err != nil {
			continue
		}
		if err := os.WriteFile(filepath.Join(dir, at.file), fmt.Append(nil, limit), 0); err != nil {
			t.Fatal(err)
		}
		return dir
	}
	t.Skip("no control group of memory can be made here; that is for root")
	return ""
}

// H1: in a small container on a large machine, the server and its parsers stay within the container's
// memory.
func TestAServerKeepsWithinTheMemoryOfItsContainer_H1(t *testing.T) {
	runInParallel(t)
	group, metrics := memoryGroup(t, 1<<30), freePort(t)
	s := startBy(
		t,
		[]string{"/bin/sh", "-c", `echo $$ > "$0/cgroup.procs" && exec "$@"`, group},
		filepath.Join(t.TempDir(), "data"),
		freePort(t),
		"--metrics",
		metrics,
	)
	defer s.stop()
	r, err := http.Get("http://" + metrics + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	shown, err := io.ReadAll(r.Body)
	_ = r.Body.Close()
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{"granary_memory_limit_bytes 1.073741824e+09\n", "go_gc_gomemlimit_bytes 6.03979776e+08\n"} {
		if !strings.Contains(string(shown), line) {
			t.Errorf("the metrics do not say %q", line)
		}
	}
	retryUntil(t, "not one parser", 30*time.Second, func(context.Context) error { // the log comes through a pipe
		if log := s.log.String(); !strings.Contains(log, "parsers=1 ") {
			return errors.New(log)
		}
		return nil
	})
	c := s.clients()
	if _, err := c.kbs.CreateKnowledgeBase(
		t.Context(),
		&granaryv1.CreateKnowledgeBaseRequest{KnowledgeBaseId: "small"},
	); err != nil {
		t.Fatal(err)
	}
}
