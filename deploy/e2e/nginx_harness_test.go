package e2e

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"
)

// nginxConfig wraps a server block. It sets only what lets nginx run as one unprivileged process in a temporary
// directory, so all else has nginx's defaults.
const nginxConfig = `daemon off;
master_process off;
pid pid;
error_log stderr;
events {}
http {
	access_log off;
	client_body_temp_path body;
	proxy_temp_path proxy;
	fastcgi_temp_path fastcgi;
	uwsgi_temp_path uwsgi;
	scgi_temp_path scgi;
	%s
}
`

// findNginx returns the program that deploy/provide.sh has unpacked, or an installed one.
// Without either it skips the test.
func findNginx(t *testing.T) string {
	t.Helper()
	program, err := exec.LookPath(cmp.Or(os.Getenv("GRANARY_TEST_NGINX"), "nginx"))
	if err != nil {
		t.Skip("there is no nginx: ", err)
	}
	return program
}

// startNginx runs nginx with a server block that listens on addr, until the test ends.
func startNginx(t *testing.T, addr, serverBlock string) {
	t.Helper()
	dir := t.TempDir()
	config := filepath.Join(dir, "nginx.conf")
	if err := os.WriteFile(config, fmt.Appendf(nil, nginxConfig, serverBlock), 0o600); err != nil {
		t.Fatal(err)
	}

	log := &logBuffer{}
	nginx := exec.CommandContext(t.Context(), findNginx(t), "-p", dir, "-c", config, "-e", "stderr")
	nginx.Stderr = log
	if err := nginx.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = nginx.Wait() }) // the end of the context has killed it

	for deadline := time.Now().Add(time.Minute); ; time.Sleep(20 * time.Millisecond) { // polling another process
		conn, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", addr)
		if err == nil {
			_ = conn.Close()
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("nginx does not listen: %v\n%s", err, log)
		}
	}
}
