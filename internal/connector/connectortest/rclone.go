package connectortest

import (
	"bufio"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

// Rclone runs "rclone serve" with arguments until the test ends, and returns its address. It skips the test
// unless GRANARY_TEST_RCLONE names the program, which deploy/provide.sh arranges.
//
// Call refresh after changing the served files on disk: it empties rclone's directory cache. That cache cannot
// be turned off, because with --dir-cache-time 0 its expiry timers spin and starve requests.
func Rclone(t testing.TB, args ...string) (address string, refresh func()) {
	t.Helper()
	program := os.Getenv("GRANARY_TEST_RCLONE")
	if program == "" {
		t.Skip("GRANARY_TEST_RCLONE is not set")
	}
	cmd := exec.CommandContext(t.Context(), program, slices.Concat(
		[]string{"serve"},
		args,
		[]string{
			"--addr", "127.0.0.1:0", "--rc", "--rc-addr", "127.0.0.1:0", "--rc-user", "test", "--rc-pass",
			"test", "--config", "",
		},
	)...)
	cmd.Env = []string{"HOME=" + t.TempDir()}
	log, err := cmd.StderrPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	var draining sync.WaitGroup
	t.Cleanup(func() {
		draining.Wait()
		_ = cmd.Wait() // the end of the test has killed it
	})
	lines := bufio.NewScanner(log)
	control := scanAddress(t, lines) // the remote control starts first
	address = scanAddress(t, lines)
	draining.Go(func() { _, _ = io.Copy(io.Discard, log) })
	return address, func() { emptyDirCache(t, control) }
}

// scanAddress returns the next address in rclone's log.
func scanAddress(t testing.TB, lines *bufio.Scanner) string {
	t.Helper()
	var output strings.Builder
	for address := regexp.MustCompile(`http://127\.0\.0\.1:\d+`); lines.Scan(); {
		if found := address.FindString(lines.Text()); found != "" {
			return found
		}
		output.WriteString(lines.Text() + "\n")
	}
	t.Fatalf("rclone ended: %s", &output)
	return ""
}

func emptyDirCache(t testing.TB, control string) {
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, control+"/vfs/forget", nil)
	if err != nil {
		t.Fatal(err)
	}
	req.SetBasicAuth("test", "test")
	req.Close = true
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	if _ = resp.Body.Close(); resp.StatusCode != http.StatusOK {
		t.Fatalf("rclone vfs/forget: %s", resp.Status)
	}
}
