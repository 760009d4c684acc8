//go:build unix

package pgtest

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func start(t *testing.T, opts Options) *Server {
	t.Helper()
	s, err := Start(t.Context(), opts)
	SkipWithout(t, err)
	t.Cleanup(func() {
		if err := s.Stop(); err != nil {
			t.Error(err)
		}
	})
	return s
}

func query(t *testing.T, url, sql string) string {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	var out string
	if err := conn.QueryRow(t.Context(), sql).Scan(&out); err != nil {
		t.Fatal(err)
	}
	return out
}

func TestServerOverTCPRestartsAndLeavesNothing(t *testing.T) {
	s := start(t, Options{TCP: true, Fsync: true, Settings: []string{"work_mem=5MB"}})
	url := s.URL("postgres")
	if got := query(t, url, "SHOW fsync") + query(t, url, "SHOW work_mem"); got != "on5MB" {
		t.Fatalf("settings are %s", got)
	}
	if err := s.Do(t.Context(), "postgres", "CREATE TABLE kept AS SELECT 'yes' AS answer"); err != nil {
		t.Fatal(err)
	}
	for _, mode := range []Mode{Immediate, Fast} {
		if err := s.Restart(t.Context(), mode); err != nil {
			t.Fatal(err)
		}
		if got := query(t, url, "SELECT answer FROM kept"); got != "yes" {
			t.Fatalf("after a restart: %q", got)
		}
	}
	wrong := strings.Replace(url, s.Password(), "wrong", 1)
	if _, err := pgx.Connect(t.Context(), wrong); err == nil {
		t.Fatal("the server let a stranger in")
	}
	pid, root := s.PID(), s.root
	for range 2 {
		if err := s.Stop(); err != nil {
			t.Fatal(err)
		}
	}
	if err := syscall.Kill(pid, 0); !errors.Is(err, syscall.ESRCH) {
		t.Fatalf("process %d after the stop: %v", pid, err)
	}
	if _, err := os.Stat(root); !errors.Is(err, os.ErrNotExist) {
		t.Fatalf("%s after the stop: %v", root, err)
	}
}

func TestServerWithAHomeFindsItsDataAgain(t *testing.T) {
	home := filepath.Join(openTempDir(t), strings.Repeat("deep", 20), "home") // too long for a socket
	for i, statement := range []string{"CREATE TABLE kept AS SELECT 1 AS answer", "UPDATE kept SET answer = 2", "DROP TABLE kept"} {
		s, err := Start(t.Context(), Options{TCP: true, Home: home})
		SkipWithout(t, err)
		if _, err := Start(t.Context(), Options{TCP: true, Home: home}); err == nil {
			t.Error("two servers over one folder")
		}
		if err := errors.Join(s.Do(t.Context(), "postgres", statement), s.Stop()); err != nil {
			t.Fatalf("start %d: %v", i+1, err)
		}
	}
	info, err := os.Stat(filepath.Join(home, "password"))
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("password: %v %v", info, err)
	}
}

func TestStandbyOfAServerWithAHomeLeavesNoFolder(t *testing.T) {
	primary := start(t, Options{TCP: true, Home: filepath.Join(openTempDir(t), "home")})
	standby, err := primary.Standby(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := standby.Stop(); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(standby.root); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("%s after the stop: %v", standby.root, err)
	}
}

// openTempDir is a temporary folder that the server's account can enter.
func openTempDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "granary-pg-home-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestUnreachableHomeIsReported(t *testing.T) {
	dir := openTempDir(t)
	if err := os.Chmod(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	s := &Server{as: &account{name: "somebody"}}
	if err := s.checkReachable(dir); err == nil || !strings.Contains(err.Error(), "somebody") ||
		!strings.Contains(err.Error(), dir) {
		t.Fatal(err)
	}
	if err := (&Server{}).checkReachable(dir); err != nil {
		t.Fatal(err)
	}
}

func TestEachTestGetsACloneOfTheTemplate(t *testing.T) {
	h := New(Options{Migrate: func(ctx context.Context, url string) error {
		conn, err := pgx.Connect(ctx, url)
		if err != nil {
			return err
		}
		_, err = conn.Exec(ctx, "CREATE TABLE migrated AS SELECT 'once' AS answer")
		return errors.Join(err, conn.Close(ctx))
	}})
	t.Cleanup(func() { // runs last, after the databases are dropped
		if err := errors.Join(h.Close(), h.Close()); err != nil {
			t.Error(err)
		}
	})
	a, b := h.Database(t), h.Database(t)
	if a == b || query(t, a, "UPDATE migrated SET answer = 'mine' RETURNING answer") != "mine" {
		t.Fatal("no database of its own")
	}
	if got := query(t, b, "SELECT answer FROM migrated"); got != "once" {
		t.Fatalf("the neighbour sees %q", got)
	}
	t.Run("dropped", func(t *testing.T) {
		var name string
		t.Run("inner", func(t *testing.T) { name = query(t, h.Database(t), "SELECT current_database()") })
		n := query(t, h.server.URL("postgres"), "SELECT count(*)::text FROM pg_database WHERE datname = '"+name+"'")
		if n != "0" {
			t.Fatalf("%s is still there", name)
		}
	})
}

// fakeInstallation runs the setup script's installation with an apt-get whose package lists are old.
const fakeInstallation = `. ../../deploy/provide.sh
can_install() { true; }
as_root() { "$@"; }
apt_get() {
	echo "apt-get $*"
	[ "$*" != "install postgresql" ] || cat "$CONFIGURATION"
	[ "$1" != update ] || updated=$NETWORK
	[ "$updated" = up ]
}
install_postgres "$CONFIGURATION"`

func TestSetupInstallsTheServerWithoutACluster(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("packages are installed only on Debian")
	}
	config := filepath.Join(t.TempDir(), "createcluster.conf")
	if err := os.WriteFile(config, []byte("ssl = on\ncreate_main_cluster = true\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	install := func(network string) ([]byte, error) {
		cmd := exec.CommandContext(t.Context(), "bash", "-c", fakeInstallation)
		cmd.Env = append(os.Environ(), "CONFIGURATION="+config, "NETWORK="+network)
		return cmd.CombinedOutput()
	}

	if out, err := install("down"); err == nil {
		t.Errorf("a failed installation succeeds:\n%s", out)
	}

	const want = `setup: installing the Debian packages postgresql-common
apt-get install postgresql-common
apt-get update
apt-get install postgresql-common
setup: installing the Debian packages postgresql
apt-get install postgresql
ssl = on
create_main_cluster = false
`
	if out, err := install("up"); err != nil || string(out) != want {
		t.Errorf("%v:\n%s", err, out)
	}
}

func TestBinariesAreFoundByVariablePathAndVersion(t *testing.T) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv(EnvBinaries, "")
	t.Setenv("PATH", dir)
	expect := func(want string, wantErr error) {
		t.Helper()
		if got, err := findBinaries(dir + "/*/bin"); got != want || !errors.Is(err, wantErr) {
			t.Errorf("found %q (%v), want %q (%v)", got, err, want, wantErr)
		}
	}

	expect("", ErrNoServer)

	fakeServer(t, dir+"/15/bin")
	fakeServer(t, dir+"/9.6/bin") // older, though later in the alphabet
	expect(dir+"/15/bin", nil)

	if err := os.Symlink(dir+"/9.6/bin/initdb", dir+"/initdb"); err != nil {
		t.Fatal(err)
	}
	expect(dir+"/9.6/bin", nil)

	t.Setenv(EnvBinaries, "/chosen")
	expect("/chosen", nil)
}

func fakeServer(t *testing.T, dir string) {
	t.Helper()
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"postgres", "initdb"} {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o755); err != nil {
			t.Fatal(err)
		}
	}
}
