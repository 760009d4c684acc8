//go:build unix

package connectortest

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http/httptest"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"granary.dev/granary/internal/testkit/childproc"
)

// ServerPassword is the password of all accounts of [Dovecot].
const ServerPassword = "correct horse"

// Certificate returns a self-signed certificate for 127.0.0.1 and its key, in PEM format.
func Certificate(t testing.TB) (certificate, key string) {
	server := httptest.NewTLSServer(nil)
	defer server.Close()

	der, err := x509.MarshalPKCS8PrivateKey(server.TLS.Certificates[0].PrivateKey)
	must(t, err)
	certificate = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	return certificate, string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// instance is the folder of a private server, which runs from unpacked Debian packages.
type instance struct {
	t        testing.TB
	packages string
	dir      string // has cert.pem and key.pem
}

// newInstance skips the test unless GRANARY_TEST_SERVERS names the packages, which deploy/provide.sh arranges.
func newInstance(t testing.TB) *instance {
	packages := os.Getenv("GRANARY_TEST_SERVERS")
	if packages == "" {
		t.Skip("GRANARY_TEST_SERVERS is not set")
	}

	// The path of t.TempDir is too long for sockets, and closed to the user that Dovecot switches to.
	dir, err := os.MkdirTemp("", "server")
	must(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	must(t, os.Chmod(dir, 0o755))

	i := &instance{t: t, packages: packages, dir: dir}
	certificate, key := Certificate(t)
	i.write("cert.pem", certificate)
	i.write("key.pem", key)
	return i
}

func (i *instance) write(name, content string) {
	must(i.t, os.WriteFile(filepath.Join(i.dir, name), []byte(content), 0o644))
}

func (i *instance) command(program string, args ...string) *exec.Cmd {
	libraries, _ := filepath.Glob(i.packages + "/usr/lib/*-linux-gnu")
	older, _ := filepath.Glob(i.packages + "/lib/*-linux-gnu")
	libraries = append(libraries, older...)
	libraries = append(libraries, i.packages+"/usr/lib/dovecot", i.packages+"/usr/lib/dovecot/modules/old-stats")

	cmd := exec.Command(program, args...)
	cmd.Env = []string{"LD_LIBRARY_PATH=" + strings.Join(libraries, ":"), "TZ=UTC"}
	cmd.Dir = i.dir
	cmd.SysProcAttr = childproc.Attributes(syscall.SIGKILL)
	return cmd
}

// start runs a server and its children until the test ends, and waits until it answers hello at an address.
func (i *instance) start(cmd *exec.Cmd, address, hello string) {
	log, err := os.Create(filepath.Join(i.dir, "log"))
	must(i.t, err)
	defer func() { _ = log.Close() }()
	cmd.Stdout = log
	cmd.Stderr = log
	must(i.t, cmd.Start())

	ended := make(chan struct{})
	go func() {
		_ = cmd.Wait() // the end of the test kills it
		close(ended)
	}()
	i.t.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		<-ended
		if output, _ := os.ReadFile(log.Name()); i.t.Failed() {
			i.t.Logf("the end of the server's log:\n%s", output[max(len(output)-2000, 0):])
		}
	})

	for deadline := time.After(time.Minute); !greets(address, hello); {
		select {
		case <-ended:
			i.t.Fatal("the server has ended")
		case <-deadline:
			i.t.Fatal("the server does not answer")
		case <-time.After(50 * time.Millisecond):
		}
	}
}

func greets(address, hello string) bool {
	conn, err := net.Dial("tcp", address)
	if err != nil {
		return false
	}
	defer func() { _ = conn.Close() }()

	_ = conn.SetDeadline(time.Now().Add(10 * time.Second))
	_, _ = io.WriteString(conn, hello)
	_, err = io.ReadFull(conn, make([]byte, 1))
	return err == nil
}

// freePorts returns distinct ports of 127.0.0.1.
func freePorts(t testing.TB, count int) (ports []int) {
	for range count {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		must(t, err)
		defer func() { _ = l.Close() }()
		ports = append(ports, l.Addr().(*net.TCPAddr).Port)
	}
	return ports
}

// MariaDB runs a server with [Certificate] until the test ends, and returns its address. The account root has the
// password [ServerPassword].
func MariaDB(t testing.TB) (address string) {
	i := newInstance(t)
	self, err := user.Current()
	must(t, err)
	must(t, os.Mkdir(i.dir+"/data", 0o700))

	options := []string{
		"--no-defaults", "--user=" + self.Username, "--basedir=" + i.packages + "/usr",
		"--lc-messages-dir=" + i.packages + "/usr/share/mysql", "--datadir=" + i.dir + "/data", "--tmpdir=" + i.dir,
		"--innodb-log-file-size=8M", "--innodb-buffer-pool-size=32M", "--innodb-use-native-aio=0",
		"--character-set-server=utf8mb4", "--skip-name-resolve",
	}

	tables, err := os.ReadFile(i.packages + "/usr/share/mysql/mysql_system_tables.sql")
	must(t, err)
	bootstrap := i.command(i.packages+"/usr/sbin/mariadbd", append(options, "--bootstrap")...)
	bootstrap.Stdin = bytes.NewReader(append([]byte("CREATE DATABASE mysql;\nUSE mysql;\n"), tables...))
	if output, err := bootstrap.CombinedOutput(); err != nil {
		t.Fatalf("bootstrap MariaDB: %v\n%s", err, output)
	}

	port := freePorts(t, 1)[0]
	address = fmt.Sprint("127.0.0.1:", port)
	i.write("init.sql", "GRANT ALL ON *.* TO root@'%' IDENTIFIED BY '"+ServerPassword+"' WITH GRANT OPTION;\n")
	i.start(i.command(i.packages+"/usr/sbin/mariadbd", append(options,
		"--bind-address=127.0.0.1", fmt.Sprint("--port=", port), "--socket="+i.dir+"/socket",
		"--init-file="+i.dir+"/init.sql", "--ssl-cert="+i.dir+"/cert.pem", "--ssl-key="+i.dir+"/key.pem",
	)...), address, "")
	return address
}

// PgBouncer runs a pooler in transaction mode before a PostgreSQL server until the test ends, and returns its address.
// It knows one account, and has two backends, which it uses in turn.
// Settings such as "pool_mode = session" override that.
func PgBouncer(t testing.TB, server, account, password string, settings ...string) (address string) {
	const sslRequest = "\x00\x00\x00\x08\x04\xd2\x16\x2f"

	i := newInstance(t)
	host, serverPort, err := net.SplitHostPort(server)
	must(t, err)
	port := freePorts(t, 1)[0]

	i.write("users", fmt.Sprintf("%q %q\n", account, password))
	i.write("conf", fmt.Sprintf(`[databases]
* = host=%s port=%s
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = %d
unix_socket_dir =
auth_type = plain
auth_file = users
pool_mode = transaction
default_pool_size = 2
server_round_robin = 1
`, host, serverPort, port)+strings.Join(settings, "\n")+"\n")

	args := []string{"conf"}
	if os.Geteuid() == 0 { // PgBouncer does not run as root
		args = append(args, "--user=nobody")
	}
	address = fmt.Sprint("127.0.0.1:", port)
	i.start(i.command(i.packages+"/usr/sbin/pgbouncer", args...), address, sslRequest)
	return address
}

// dovecotConfig has the placeholders of os.Expand. The folder Secret can be seen but not read.
const dovecotConfig = `
base_dir = $dir/run
state_dir = $dir/state
libexec_dir = $packages/usr/lib/dovecot
login_plugin_dir = $dir/state
mail_plugin_dir = $packages/usr/lib/dovecot/modules
log_path = /dev/stderr
import_environment = LD_LIBRARY_PATH TZ
default_internal_user = $user
default_internal_group = $group
default_login_user = $user
first_valid_uid = 1
protocols = imap
listen = 127.0.0.1
ssl_cert = <$dir/cert.pem
ssl_key = <$dir/key.pem
auth_mechanisms = plain xoauth2
auth_failure_delay = 0
mail_location = maildir:~/mail:LAYOUT=fs
mail_max_userip_connections = 0
mail_fsync = never
mail_plugins = acl
plugin {
  acl = vfile:$dir/acl
}
namespace inbox {
  inbox = yes
  mailbox Trash {
    special_use = \Trash
  }
  mailbox All {
    special_use = \All
  }
}
passdb {
  driver = passwd-file
  args = $dir/passwd
}
userdb {
  driver = static
  args = uid=$user gid=$group home=$dir/home/%u allow_all_users=yes
}
service anvil {
  chroot =
  unix_listener anvil-auth-penalty {
    mode = 0
  }
}
service imap {
  service_count = 0
  client_limit = 1000
}
service imap-login {
  chroot =
  service_count = 0
  inet_listener imap {
    port = $plain
  }
  inet_listener imaps {
    port = $secure
  }
}
`

// relocateDovecot makes a copy of the libraries and helper programs that any user can reach. In that copy, it
// replaces the compiled-in folder of the TLS module with a path relative to base_dir.
func (i *instance) relocateDovecot() {
	const compiledIn = "/usr/lib/dovecot/modules\x00"

	for _, folder := range []string{"/lib", "/usr/lib"} {
		must(i.t, os.CopyFS(i.dir+"/packages"+folder, os.DirFS(i.packages+folder)))
	}
	i.packages = i.dir + "/packages"
	must(i.t, os.Symlink(i.packages+"/usr/lib/dovecot/modules", i.dir+"/modules"))

	path := i.packages + "/usr/lib/dovecot/libdovecot.so.0"
	library, err := os.ReadFile(path)
	must(i.t, err)
	relative := make([]byte, len(compiledIn))
	copy(relative, "../modules")
	must(i.t, os.WriteFile(path, bytes.ReplaceAll(library, []byte(compiledIn), relative), 0o644))
}

// Dovecot runs an IMAP server with [Certificate] until the test ends, and returns its addresses for STARTTLS and for
// TLS. Each account has the password [ServerPassword], which is also its OAuth token, and a folder in homes.
func Dovecot(t testing.TB, accounts ...string) (plain, secure, homes string) {
	i := newInstance(t)
	owner, err := user.Current()
	must(t, err)

	if os.Geteuid() == 0 { // Dovecot does not read mail as root
		owner, err = user.Lookup("nobody")
		must(t, err)
	}
	programs := i.packages
	i.relocateDovecot()
	group, err := user.LookupGroupId(owner.Gid)
	must(t, err)

	must(t, os.Mkdir(i.dir+"/home", 0o777))
	must(t, os.Chmod(i.dir+"/home", 0o777))
	i.write("acl", "Secret owner lk\n")
	i.write("passwd", strings.Join(append(accounts, ""), ":{PLAIN}"+ServerPassword+"::::::nodelay=y\n"))

	ports := freePorts(t, 2)
	values := map[string]string{
		"dir":      i.dir,
		"packages": i.packages,
		"user":     owner.Username,
		"group":    group.Name,
		"plain":    fmt.Sprint(ports[0]),
		"secure":   fmt.Sprint(ports[1]),
	}
	i.write("conf", os.Expand(dovecotConfig, func(name string) string { return values[name] }))

	// On its own, dovecot would look for doveconf in /usr/bin.
	conf := i.dir + "/conf"
	cmd := i.command(programs+"/usr/bin/doveconf", "-f", "service=master", "-c", conf, "-m", "master", "-e",
		programs+"/usr/sbin/dovecot", "-F", "-c", conf)

	plain = "127.0.0.1:" + values["plain"]
	i.start(cmd, plain, "")
	return plain, "127.0.0.1:" + values["secure"], i.dir + "/home"
}
