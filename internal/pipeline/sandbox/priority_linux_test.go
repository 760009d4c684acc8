package sandbox

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/fair"
	"granary.dev/granary/internal/pipeline/parse"
)

// busyGate returns a gate at which another tenant is searching.
func busyGate(t *testing.T) *fair.Gate {
	gate := fair.NewGate(1)
	search, _ := gate.Search.Take(t.Context(), "quiet")
	t.Cleanup(func() { search.End() })
	return gate
}

func TestOnlyBackgroundJobsBesideRequestsHaveALowPriority_B6(t *testing.T) {
	own, _ := unix.Getpriority(unix.PRIO_PROCESS, 0)
	session, _ := unix.Getsid(0)
	p := newPool(t, "hostile-worker", Config{})

	for _, job := range []struct {
		name  string
		ctx   context.Context
		lower int
	}{
		{"on an idle node", fair.NewGate(1).Begin(t.Context(), "noisy", 0), 0},
		{"beside a search", busyGate(t).Begin(t.Context(), "noisy", 0), backgroundNice},
		{"a preview after it", busyGate(t).Begin(t.Context(), "noisy", time.Hour), 0},
		{"a request", t.Context(), 0},
	} {
		out, err := p.Parse(job.ctx, Request{Name: "ok", Data: strings.NewReader("")})
		if err != nil {
			t.Fatal(err)
		}
		pid, _ := strconv.Atoi(strings.Fields(out.Text)[0])

		// The kernel reports a priority from 1 to 40.
		if got, _ := unix.Getpriority(unix.PRIO_PROCESS, pid); got != max(1, own-job.lower) {
			t.Errorf("%s: priority %d, and the server's is %d", job.name, got, own)
		}
		if got, _ := unix.Getsid(pid); got != session {
			t.Errorf("%s: the worker has an autogroup of its own", job.name)
		}
	}
}

func TestAStarvedProcessKeepsItsTimeAndOneThatHangsDoesNot_B6(t *testing.T) {
	gate := busyGate(t)
	ctx, cancel := context.WithCancel(t.Context())
	var regulating sync.WaitGroup
	defer regulating.Wait()
	defer cancel()

	// The node is at its CPU limit, so the worker is paused for most of the time.
	var periods atomic.Int64
	regulating.Go(func() { gate.Regulate(ctx, func() int64 { return periods.Add(1) }) })
	regulating.Go(func() {
		for ctxtime.Sleep(ctx, watchEvery) == nil {
			gate.Notice("quiet")
		}
	})
	task := gate.Begin(ctx, "noisy", 0)
	for gate.BackgroundShare() > 0.15 {
		gate.Spend(ctx, "noisy", time.Millisecond)
	}

	p := newPool(t, "hostile-worker", Config{CPUTime: 200 * time.Millisecond, WallTime: 700 * time.Millisecond})
	for name, want := range map[string]string{"spin": "CPU time limit", "sleep": "timed out"} {
		// The limit of OCR for a document works in the same way.
		limited, stop := withTimeLimit(task, time.Hour)
		began := time.Now()
		_, err := p.Parse(limited, Request{Name: name, Data: strings.NewReader("")})
		counted, took := stop(), time.Since(began)

		wantReason(t, err, parse.ReasonTimeout)
		if !strings.Contains(err.Error(), want) || name == "spin" && took-counted < 200*time.Millisecond {
			t.Errorf("%s: %v after %v, of which %v counted", name, err, took, counted)
		}
	}
}

func TestAWorkerCannotUseTheServersTerminal(t *testing.T) {
	if os.Getenv("HAS_TERMINAL") != "" {
		if own := tryTerminal(); own != "<nil>" {
			t.Fatalf("the server has no terminal: %s", own)
		}
		if got := wantText(t, newPool(t, "hostile-worker", Config{}), "terminal", ""); got == "<nil>" {
			t.Error("the worker has opened the terminal")
		}
		return
	}

	server := exec.Command(os.Args[0], "-test.run", t.Name())
	server.Env = append(os.Environ(), "HAS_TERMINAL=1")
	server.Stdin, server.SysProcAttr = newTerminal(t), &syscall.SysProcAttr{Setsid: true, Setctty: true}
	if out, err := server.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}

func newTerminal(t *testing.T) *os.File {
	open := func(name string) *os.File {
		f, err := os.OpenFile(name, os.O_RDWR|unix.O_NOCTTY, 0)
		if err != nil {
			t.Skipf("no pseudo-terminal: %v", err)
		}
		t.Cleanup(func() { _ = f.Close() })
		return f
	}

	master := int(open("/dev/ptmx").Fd())
	number, err := unix.IoctlGetInt(master, unix.TIOCGPTN)
	if err = errors.Join(err, unix.IoctlSetPointerInt(master, unix.TIOCSPTLCK, 0)); err != nil {
		t.Fatal(err)
	}
	return open(fmt.Sprint("/dev/pts/", number))
}
