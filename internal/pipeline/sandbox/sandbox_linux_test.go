package sandbox

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"granary.dev/granary/internal/pipeline"
)

// tryMapping maps private memory and returns the error as text.
func tryMapping(size int) string {
	b, err := unix.Mmap(-1, 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err == nil {
		_ = unix.Munmap(b)
	}
	return fmt.Sprint(err)
}

func processExists(pid int) bool { return unix.Kill(pid, 0) == nil }

// orphanMaker starts a worker, prints its pid and waits to be killed.
func orphanMaker() {
	exe, err := os.Executable()
	if err != nil {
		exitWith(err)
	}
	p, err := NewPool(Config{Command: []string{exe, "hostile-worker"}})
	if err != nil {
		exitWith(err)
	}
	out, err := p.Parse(context.Background(), Request{Name: "ok", Data: strings.NewReader("")})
	if err != nil {
		exitWith(err)
	}
	_, _ = os.Stdout.WriteString(strings.Fields(out.Text)[0] + "\n")
	_, _ = p.Parse(context.Background(), Request{Name: "sleep", Data: strings.NewReader("")})
}

func TestWorkersDieWithTheServer(t *testing.T) {
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(exe, "orphan-maker")
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	pid, err := strconv.Atoi(strings.TrimSpace(line))
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = cmd.Wait()
	for deadline := time.Now().Add(10 * time.Second); running(pid); {
		if time.Now().After(deadline) {
			t.Fatalf("worker %d has outlived its server", pid)
		}
		time.Sleep(5 * time.Millisecond) // cannot wait for a process that is not our child
	}
}

// running reports whether a process exists and is not a zombie.
func running(pid int) bool {
	stat, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	if err != nil {
		return false
	}
	_, rest, _ := strings.Cut(string(stat), ") ")
	return !strings.HasPrefix(rest, "Z")
}

// processorTime returns this process's CPU time. Wall time is unreliable on a busy machine.
func processorTime(t *testing.T) time.Duration {
	var u unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &u); err != nil {
		t.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

func TestUsageIsThatOfTheProcess(t *testing.T) {
	before, err := usageOf(os.Getpid())
	if err != nil {
		t.Fatal(err)
	}
	block := make([]byte, 64<<20)
	for i := range block {
		block[i] = byte(i)
	}
	for start := processorTime(t); processorTime(t)-start < 100*time.Millisecond; {
		block[0]++
	}
	after, err := usageOf(os.Getpid())
	if err != nil {
		t.Fatal(err)
	}
	if after.private < before.private+48<<20 || after.cpu < before.cpu+50*time.Millisecond {
		t.Errorf("from %+v to %+v", before, after)
	}
	if block[1] != 1 {
		t.Error("unreachable, keeps the block alive")
	}
}

func TestOnlyAProcessThatWasEndedFromOutsideIsRetried_H4(t *testing.T) {
	p := newPool(t, "hostile-worker", Config{})
	check := func(what string, err error, want bool) {
		t.Helper()
		e, ok := errors.AsType[*pipeline.Error](err)
		if got := ok && e.Retryable; err == nil || got != want {
			t.Errorf("%s: %v, retryable: %v", what, err, got)
		}
	}

	for name, want := range map[string]bool{"terminated": true, "killed": true, "exit": false, "huge": false} {
		_, err := ask(t, p, name, "")
		check(name, err, want)
	}

	for script, want := range map[string]bool{"kill $$": true, "exit 255": true, "kill -SEGV $$": false, "exit 1": false} {
		_, err := p.Run(
			t.Context(),
			Program{Args: []string{"/bin/sh", "-c", script}, CPUTime: time.Minute, SignalStatus: 255},
		)
		check(script, err, want)
	}
}
