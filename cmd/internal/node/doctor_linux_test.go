package node_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/testkit/privileged"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// mountSmallDisk mounts a file system of 64 MiB on dir until the test ends.
func mountSmallDisk(t *testing.T, dir string) {
	privileged.Require(t)

	ok(0, os.MkdirAll(dir, 0o700))(t)
	if err := unix.Mount("none", dir, "tmpfs", 0, "size=64m"); err != nil {
		t.Skip("no file system can be mounted here: ", err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(dir, unix.MNT_DETACH); err != nil && !errors.Is(err, syscall.EINVAL) {
			t.Error(err)
		}
	})
}

// nearlyFillDisk leaves 4 MiB free: too little for the store, but enough for a small file.
func nearlyFillDisk(t *testing.T, disk, file string) {
	var stat unix.Statfs_t
	ok(0, unix.Statfs(disk, &stat))(t)
	size := max(0, int64(stat.Bavail)*stat.Bsize-4<<20)
	ok(0, os.WriteFile(filepath.Join(disk, file), make([]byte, size), 0o600))(t)
}

func TestO4_DoctorFailsWhileAFullDiskRejectsWrites(t *testing.T) {
	disk := t.TempDir()
	mountSmallDisk(t, disk)
	s := nodetest.Start(t, func(c *node.Config) { c.Data = filepath.Join(disk, "data") })
	s.CreateKB(t, "first")
	expectFindings(t, runDoctor(t, s), "ok health", "ok disk", "ok audit")

	nearlyFillDisk(t, disk, "ballast")
	_, err := s.KBs.CreateKnowledgeBase(t.Context(), &v1.CreateKnowledgeBaseRequest{KnowledgeBaseId: "second"})
	if reason(t, err) != "STORE_FULL" {
		t.Fatalf("a write on a full disk: %v", err)
	}
	expectFindings(t, runDoctor(t, s), "error health STORE_FULL", "error disk is full")

	// Stopping frees the space that the audit log has preallocated.
	s.Stop()
	nearlyFillDisk(t, disk, "more ballast")
	stopped := newInstallation(t, s.Data, "")
	expectFindings(t, runDoctor(t, nil, "--config", stopped.configFile()), "error disk is full")
	ok(0, os.Remove(filepath.Join(disk, "ballast")))(t)
	stopped.expectNoError()
}

func TestO4_DoctorSuggestsTheFixForAFullOrReadOnlyDisk(t *testing.T) {
	in := newInstallation(t, t.TempDir(), "")
	mountSmallDisk(t, in.data)
	ok(0, os.Mkdir(filepath.Join(in.data, "blobs"), 0o700))(t)
	expectFix := func(fix string) {
		t.Helper()
		out := runDoctor(t, nil, "--config", in.configFile())
		if !strings.Contains(out, fix) || strings.Contains(out, "chown") {
			t.Errorf("the fix is not %q:\n%s", fix, out)
		}
	}

	if err := os.WriteFile(filepath.Join(in.data, "ballast"), make([]byte, 65<<20), 0o600); err == nil {
		t.Fatal("the disk is not full")
	}
	expectFix("enlarge the disk")

	ok(0, unix.Mount("none", in.data, "", unix.MS_REMOUNT|unix.MS_RDONLY, ""))(t)
	expectFix("Mount the file system for writing")
}

func TestO4_DoctorNamesAnAuditLogThatRejectsAllCalls(t *testing.T) {
	var dir string
	s := nodetest.Start(t, func(c *node.Config) {
		dir = filepath.Join(c.Data, "audit")
		mountSmallDisk(t, dir)
	})
	breakDisk(t, dir)

	var out string
	nodetest.Await(t, "doctor reports an error", func() bool {
		out = runDoctor(t, s)
		return strings.Contains("\n"+out, "\nerror ")
	})
	expectFindings(t, out, "error audit")
}
