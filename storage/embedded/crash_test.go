//go:build unix

package embedded

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"granary.dev/granary/internal/domain/storeapi"
)

// These tests run the test binary as a child process: one that is killed, and one with a file size limit.
const (
	childEnv = "GRANARY_EMBEDDED_TEST_CHILD"
	childDir = "GRANARY_EMBEDDED_TEST_DIR"
)

// childMain runs the child process's role. It returns false in the parent.
func childMain() bool {
	role := os.Getenv(childEnv)
	if role == "" {
		return false
	}
	run := map[string]func(string) error{"append": childAppend, "limit": childLimit}[role]
	if err := run(os.Getenv(childDir)); err != nil {
		fmt.Fprintln(os.Stderr, "child:", err)
		os.Exit(1)
	}
	return true
}

func child(t *testing.T, role, dir string) *exec.Cmd {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), os.Args[0])
	cmd.Env = append(os.Environ(), childEnv+"="+role, childDir+"="+dir)
	cmd.Stderr = t.Output()
	return cmd
}

const testGrains = 8

func testGrain(i int) storeapi.Identity {
	return storeapi.Identity{Kind: "kb", Tenant: "acme", ID: "k" + strconv.Itoa(i)}
}

// childAppend appends to several grains concurrently until it is killed, and prints each acknowledged sequence
// number on a line.
func childAppend(dir string) error {
	ctx := context.Background()
	s, err := Open(ctx, Config{Dir: dir})
	if err != nil {
		return err
	}
	var mu sync.Mutex
	var wg sync.WaitGroup
	errs := make([]error, testGrains)
	for i := range testGrains {
		wg.Go(func() {
			f, head, err := s.Acquire(ctx, testGrain(i), storeapi.Claim{Node: "child"})
			for err == nil {
				head++
				err = s.Append(ctx, f, storeapi.Batch{Head: head - 1, Events: []storeapi.Event{{
					Seq:  head,
					Type: "t",
					Data: fmt.Appendf(nil, "%s %d %s", f.Activation, head, strings.Repeat("x", int(head%3000))),
				}}})
				if err == nil {
					mu.Lock()
					_, err = fmt.Printf("%d %d\n", i, head)
					mu.Unlock()
				}
			}
			errs[i] = err
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

func TestINV4_AcknowledgedEventsSurviveKill9(t *testing.T) {
	dir := t.TempDir()
	acked := make([]int64, testGrains)
	for round := range 12 {
		cmd := child(t, "append", dir)
		out, err := cmd.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		// Kill the child while it writes, and read everything that it printed before.
		killAfter := 150 + 37*round
		tenants := bufio.NewScanner(out)
		n := 0
		for ; tenants.Scan(); n++ {
			var i int
			var seq int64
			if _, err := fmt.Sscanf(tenants.Text(), "%d %d", &i, &seq); err != nil {
				break // the last line may be incomplete
			}
			acked[i] = max(acked[i], seq)
			if n == killAfter {
				if err := cmd.Process.Kill(); err != nil {
					t.Fatal(err)
				}
			}
		}
		err = cmd.Wait()
		if exit, ok := errors.AsType[*exec.ExitError](err); !ok ||
			exit.Sys().(syscall.WaitStatus).Signal() != syscall.SIGKILL {
			t.Fatalf("round %d: the child ended by itself after %d lines: %v", round, n, err)
		}
		verifyAfterKill(t, dir, round, acked)
	}
	t.Logf("acknowledged at the end: %v", acked)
}

func verifyAfterKill(t *testing.T, dir string, round int, acked []int64) {
	t.Helper()
	s, err := Open(t.Context(), Config{Dir: dir}) // the killed process's lock was released
	if err != nil {
		t.Fatalf("round %d: %v", round, err)
	}
	defer func() {
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}()
	for i, want := range acked {
		o, err := s.Owner(t.Context(), testGrain(i))
		if err != nil && want > 0 {
			t.Fatalf("round %d: %v", round, err)
		}
		list, err := s.Events(t.Context(), testGrain(i), 0, 1<<30)
		if err != nil {
			t.Fatal(err)
		}
		if o.Head < want || int64(len(list)) != o.Head {
			t.Fatalf("round %d, grain %d: %d acknowledged, head %d, %d events", round, i, want, o.Head, len(list))
		}
		for j, e := range list {
			if _, rest, ok := strings.Cut(string(e.Data), " "); e.Seq != int64(j)+1 || !ok ||
				rest != fmt.Sprintf("%d %s", e.Seq, strings.Repeat("x", int(e.Seq%3000))) {
				t.Fatalf("round %d, grain %d: event %d is torn", round, i, e.Seq)
			}
		}
	}
}

// childLimit causes real write failures with a file size limit (RLIMIT_FSIZE), and checks the store's errors.
func childLimit(dir string) error {
	signal.Ignore(syscall.SIGXFSZ)
	ctx := context.Background()
	s, err := Open(ctx, Config{Dir: dir})
	if err != nil {
		return err
	}
	f, _, err := s.Acquire(ctx, testGrain(0), storeapi.Claim{Node: "child"})
	if err != nil {
		return err
	}
	fill := func(head int64) error {
		return s.Append(ctx, f, storeapi.Batch{Head: head, Events: []storeapi.Event{{
			Seq: head + 1, Type: "t", Data: make([]byte, 100<<10),
		}}})
	}
	var free syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_FSIZE, &free); err != nil {
		return err
	}
	log, err := os.Stat(filepath.Join(dir, "granary.db-wal")) // the migrations already use some of it
	if err != nil {
		return err
	}
	full := syscall.Rlimit{Cur: uint64(log.Size()) + 400<<10, Max: free.Max}
	if err := syscall.Setrlimit(syscall.RLIMIT_FSIZE, &full); err != nil {
		return err
	}
	head, err := childFailing(ctx, s, fill)
	if err != nil {
		return err
	}
	if err := syscall.Setrlimit(syscall.RLIMIT_FSIZE, &free); err != nil {
		return err
	}
	if err := fill(head); err != nil { // the connection was opened again
		return fmt.Errorf("append after the disk had room again: %w", err)
	}
	if _, err := childBlob(ctx, s); err != nil {
		return err
	}
	left, err := filepath.Glob(filepath.Join(dir, "tmp", "*"))
	if err != nil || len(left) != 0 {
		return fmt.Errorf("temporary files remain: %v %w", left, err)
	}
	return s.Close()
}

// childFailing appends until a write fails, and returns the number of acknowledged events.
func childFailing(ctx context.Context, s *Store, fill func(int64) error) (int64, error) {
	head := int64(0)
	err := fill(head)
	for ; err == nil; err = fill(head) {
		head++
	}
	if !errors.Is(err, storeapi.ErrInDoubt) {
		return 0, fmt.Errorf("a commit the disk refused answered %w", err)
	}
	// The limit is for each file, and a checkpoint may empty the log now. Below the size of one event, no commit fits.
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_FSIZE, &limit); err != nil {
		return 0, err
	}
	limit.Cur = 64 << 10
	if err := syscall.Setrlimit(syscall.RLIMIT_FSIZE, &limit); err != nil {
		return 0, err
	}
	if err := fill(head); !errors.Is(err, storeapi.ErrInDoubt) && !errors.Is(err, storeapi.ErrUnavailable) {
		return 0, fmt.Errorf("a commit on a full disk answered %w", err)
	}
	list, err := s.Events(ctx, testGrain(0), 0, 1000) // reads still work
	if err != nil || head == 0 || int64(len(list)) != head {
		return 0, fmt.Errorf("%d of %d events readable: %w", len(list), head, err)
	}
	if _, err := childBlob(ctx, s); !errors.Is(err, storeapi.ErrUnavailable) {
		return 0, fmt.Errorf("a blob on a full disk answered %w", err)
	}
	return head, nil
}

func childBlob(ctx context.Context, s *Store) (storeapi.BlobInfo, error) {
	w, err := s.CreateBlob(ctx, "acme")
	if err != nil {
		return storeapi.BlobInfo{}, err
	}
	defer w.Abort()
	// Larger than what childLimit leaves, whatever the log already has.
	if _, err := w.Write(make([]byte, 16<<20)); err != nil {
		return storeapi.BlobInfo{}, err
	}
	return w.Commit(ctx)
}

func TestINV4_FailingDiskReturnsCorrectErrorsAndReadsStillWork(t *testing.T) {
	if err := child(t, "limit", t.TempDir()).Run(); err != nil {
		t.Fatal(err)
	}
}
