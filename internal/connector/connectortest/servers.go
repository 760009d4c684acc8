package connectortest

import (
	"bufio"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// WriteFiles makes a directory hold exactly the files of a tree, besides a .git directory.
func WriteFiles(t testing.TB, tree *Tree, dir string) {
	t.Helper()
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	wanted := map[string]bool{}
	for _, n := range tree.Nodes() {
		path := filepath.Join(dir, tree.Path(n.ID))
		if wanted[path] = true; n.IsFolder {
			continue
		}
		if info, err := os.Stat(path); err != nil || !info.ModTime().Equal(n.Modified()) {
			must(os.MkdirAll(filepath.Dir(path), 0o700))
			must(os.WriteFile(path, []byte(n.Content()), 0o600))
			must(os.Chtimes(path, n.Modified(), n.Modified()))
		}
	}
	must(filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || wanted[path] {
			return err
		}
		if entry.Name() != ".git" {
			must(os.RemoveAll(path))
		}
		if entry.IsDir() {
			return fs.SkipDir
		}
		return nil
	}))
}

// Rclone runs "rclone serve" with arguments until the test ends, and returns its address. It skips the test
// unless GRANARY_TEST_RCLONE names the program, which deploy/test.sh arranges.
func Rclone(t testing.TB, args ...string) string {
	t.Helper()
	program := os.Getenv("GRANARY_TEST_RCLONE")
	if program == "" {
		t.Skip("GRANARY_TEST_RCLONE is not set")
	}
	cmd := exec.CommandContext(t.Context(), program, append(append([]string{"serve"}, args...), "--addr", "127.0.0.1:0", "--dir-cache-time", "0s", "--config", "")...)
	cmd.Env = []string{"HOME=" + t.TempDir()}
	log, err := cmd.StderrPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	address, done := make(chan string, 1), make(chan struct{})
	var output strings.Builder
	go func() {
		defer close(done)
		listening, found := regexp.MustCompile(`http://127\.0\.0\.1:\d+`), ""
		for lines := bufio.NewScanner(log); lines.Scan(); {
			if found == "" {
				output.WriteString(lines.Text() + "\n")
				if found = listening.FindString(lines.Text()); found != "" {
					address <- found
				}
			}
		}
	}()
	t.Cleanup(func() {
		<-done
		_ = cmd.Wait() // the end of the test has killed it
	})
	select {
	case found := <-address:
		return found
	case <-done:
		t.Fatalf("rclone ended: %s", &output)
		return ""
	}
}
