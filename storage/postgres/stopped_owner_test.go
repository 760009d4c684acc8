//go:build unix

package postgres

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/testkit/testsize"
)

// childEnv makes the test binary act as the old owner, in a process that can be suspended. It writes in a
// transaction, prints a line, waits for a line on stdin, and then tries to commit.
const childEnv = "GRANARY_TEST_POSTGRES_CHILD"

type childTask struct {
	URL   string
	Fence storeapi.Fence
	Scope *storeapi.Scope // the scope to write chunks to; if nil, it appends an event
	// Linger keeps the session open until the test ends it. Otherwise the server's idle timeout does, as for a
	// node.
	Linger bool
}

func (do childTask) write(ctx context.Context, q querier) error {
	if do.Scope == nil {
		s := &Store{}
		return s.appendBatch(ctx, q, do.Fence, storeapi.Batch{Events: testEvents(0, 1, "stale")})
	}
	a := storeapi.Attempt{Scope: *do.Scope, Document: "d", ID: "stale"}
	rows := testChunks(partRows+1, 0)
	if err := checkAttempt(do.Fence, a, rows); err != nil {
		return err
	}
	return replaceChunks(ctx, q, do.Fence, a, rows)
}

func childMain() bool {
	task := os.Getenv(childEnv)
	if task == "" {
		return false
	}
	fmt.Println(childRun(task))
	return true
}

func childRun(task string) string {
	ctx := context.Background()
	var do childTask
	if err := json.Unmarshal([]byte(task), &do); err != nil {
		return err.Error()
	}
	p, err := openPool(ctx, Config{URL: Secret(do.URL)}, "none", 1, longTimeout, longTimeout)
	if err != nil {
		return err.Error()
	}
	c, err := p.conn(ctx)
	if err != nil {
		return err.Error()
	}
	_, err = c.Exec(ctx, "BEGIN; SET idle_in_transaction_session_timeout = 0") // no timeout while it writes
	if err = errors.Join(err, do.write(ctx, c)); err == nil && !do.Linger {
		_, err = c.Exec(ctx, "RESET idle_in_transaction_session_timeout")
	}
	if err != nil {
		return err.Error()
	}
	fmt.Println("has written in session", c.Conn().PgConn().PID())
	_, _ = bufio.NewReader(os.Stdin).ReadString('\n')
	if _, err := c.Exec(ctx, "COMMIT"); err != nil {
		return "refused"
	}
	return "committed"
}

// stoppedWriter is an old owner that was suspended in the middle of a write.
type stoppedWriter struct {
	cmd     *exec.Cmd
	in      io.Writer
	stdout  *bufio.Reader
	session int32 // the PID of its backend on the server
}

func stopWriter(t *testing.T, do childTask) *stoppedWriter {
	t.Helper()
	task, err := json.Marshal(do)
	check(t, err)
	p := &stoppedWriter{cmd: exec.CommandContext(t.Context(), os.Args[0])}
	p.cmd.Env = append(os.Environ(), childEnv+"="+string(task))
	p.in, err = p.cmd.StdinPipe()
	check(t, err)
	out, err := p.cmd.StdoutPipe()
	check(t, err, p.cmd.Start())
	p.stdout = bufio.NewReader(out)
	line, err := p.stdout.ReadString('\n')
	check(t, err)
	if _, err := fmt.Sscanf(line, "has written in session %d", &p.session); err != nil {
		t.Fatalf("child: %s", line)
	}
	check(t, p.cmd.Process.Signal(syscall.SIGSTOP))
	return p
}

// wake resumes the process, and returns the outcome of its commit.
func (p *stoppedWriter) wake(t *testing.T) string {
	t.Helper()
	check(t, p.cmd.Process.Signal(syscall.SIGCONT))
	_, err := io.WriteString(p.in, "\n")
	check(t, err)
	rest, err := io.ReadAll(p.stdout)
	check(t, err, p.cmd.Wait())
	return strings.TrimSpace(string(rest))
}

func TestE5_StoppedOwnerInATransactionDoesNotBlockTheTakeover(t *testing.T) {
	url := shared.Database(t)
	s := openWithLongTimeouts(t, url, leaseLock)
	v := startCluster(t, s, "old", "new")
	for name, claim := range map[string]storeapi.Claim{"alone": {Node: "new"}, "in a cluster": longPlaced(v, "new")} {
		t.Run(name, func(t *testing.T) {
			if claim.View == 0 {
				testsize.Long(t)
			}
			id := storeapi.Identity{Kind: "kb", Tenant: "acme", ID: name}
			f, _, err := s.Acquire(t.Context(), id, storeapi.Claim{Node: "old#1"})
			check(t, err)
			child := stopWriter(t, childTask{URL: url, Fence: f})
			renewals := make(chan error, 1)
			go func() { renewals <- renewWhile(t.Context(), s, idleTimeout) }()
			next, head, err := s.Acquire(t.Context(), id, claim) // retries for up to commitTimeout
			if check(t, err); head != 0 || next.Epoch != f.Epoch+1 {
				t.Fatalf("acquired %+v at head %d", next, head)
			}

			const inTransaction = `SELECT EXISTS (SELECT FROM pg_stat_activity WHERE pid = $1 AND backend_xid IS NOT NULL)`
			var isOpen bool
			check(t, queryRowOn(t.Context(), superuserPool(t, s.commits), inTransaction, []any{child.session}, &isOpen))
			if isOpen {
				t.Fatal("the takeover did not wait for the end of the old owner's transaction")
			}

			check(t, <-renewals, s.Append(t.Context(), next, storeapi.Batch{Events: testEvents(0, 1, "new")}))
			if got := child.wake(t); got != "refused" {
				t.Fatalf("the old owner, awake again: %s", got)
			}
			list, err := s.Events(t.Context(), id, 0, 10)
			if check(t, err); len(list) != 1 || list[0].Type != "new" {
				t.Fatalf("events are %+v", list)
			}
		})
	}
}

func TestE5_OwnerStoppedWhileItWritesChunksBlocksNobody(t *testing.T) {
	url := shared.Database(t)
	s := openWithLongTimeouts(t, url, longTimeout)
	v := startCluster(t, s, "old", "new")
	id := storeapi.Identity{Kind: "kb", Tenant: "acme", ID: "k"}
	sc := storeapi.Scope{Tenant: "acme", UID: "u"}
	f, _, err := s.Acquire(t.Context(), id, longPlaced(v, "old"))
	check(t, err)
	child := stopWriter(t, childTask{URL: url, Fence: f, Scope: &sc, Linger: true})
	next, _, err := s.Acquire(t.Context(), id, longPlaced(v, "new"))
	check(t, err, s.Append(t.Context(), next, storeapi.Batch{Events: testEvents(0, 1, "new")}))
	var list []storeapi.Attempt
	listed := make(chan error, 1)
	go func() {
		var err error
		list, err = s.AttemptsOf(t.Context(), sc)
		listed <- err
	}()
	if waits, err := waitsForSession(t, s, child.session, listed); !waits {
		t.Fatalf("listed %v without waiting for the writer: %v", list, err)
	}
	check(
		t,
		queryRowOn(
			t.Context(),
			superuserPool(t, s.commits),
			`SELECT pg_terminate_backend($1)`,
			[]any{child.session},
			new(bool),
		),
	)
	if check(t, <-listed); len(list) != 0 {
		t.Fatalf("listed %v", list)
	}
	check(
		t,
		s.PutChunks(
			t.Context(),
			next,
			storeapi.Attempt{Scope: sc, Document: "d", ID: "new"},
			testChunks(partRows+1, 0),
		),
	)
	if got := child.wake(t); got != "refused" {
		t.Fatalf("the old owner, awake again: %s", got)
	}
	list, err = s.AttemptsOf(t.Context(), sc)
	if check(t, err); len(list) != 1 || list[0].ID != "new" {
		t.Fatalf("attempts are %+v", list)
	}
}
