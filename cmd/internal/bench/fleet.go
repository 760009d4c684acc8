package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"granary.dev/granary/cluster/protocol"
	"granary.dev/granary/gateway/auth"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/internal/childproc"
	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/storage/pgtest"
	"granary.dev/granary/storage/postgres"
)

// fleet is a private PostgreSQL and some processes of the real program, all on
// loopback addresses.
type fleet struct {
	binary, dir string
	kept        bool     // dir outlives the fleet
	flags       []string // more, for each node
	pg          *pgtest.Server
	store       *postgres.Store // to look at the view
	tables      *protocol.Tables
	members     []*member
	authority   *auth.Authority
}

// member is one node's place; its name, addresses and data outlive its processes.
type member struct {
	name, api, gossip string
	args              []string
	log               string
	cap               *cpuCap            // nil: not capped
	process           *childproc.Process // nil: not running
}

const (
	startTime = 60 * time.Second // for a node to be ready, and for a view to settle
	pollEvery = 20 * time.Millisecond
)

func newFleet(ctx context.Context, binary string) (*fleet, error) { return newFleetIn(ctx, binary, "") }

// newFleetIn keeps the database and the nodes' folders in dir, or in a temporary folder if that is empty.
// The settings are PostgreSQL's.
func newFleetIn(ctx context.Context, binary, dir string, settings ...string) (f *fleet, err error) {
	f = &fleet{binary: binary, dir: dir, kept: dir != "", tables: protocol.NewTables(protocol.DefaultTableConfig(), 2)}
	defer func() {
		if err != nil {
			err = errors.Join(err, f.close())
		}
	}()
	options := pgtest.Options{TCP: true, Fsync: true, Settings: settings}
	if f.kept {
		options.Home = filepath.Join(dir, "postgres")
	} else if f.dir, err = os.MkdirTemp("", "granary-bench-"); err != nil {
		return f, err
	}
	f.pg, err = pgtest.Start(ctx, options)
	return f, err
}

// add starts one more node and waits until it is ready.
func (f *fleet) add(ctx context.Context) (*member, error) {
	m := &member{name: fmt.Sprintf("n%d", len(f.members)+1)}
	data := filepath.Join(f.dir, m.name)
	if err := os.MkdirAll(data, 0o700); err != nil {
		return nil, err
	}
	var ports [3]string
	for i := range ports {
		var err error
		if ports[i], err = freeAddress(ctx); err != nil {
			return nil, err
		}
	}
	m.api, m.gossip = ports[0], ports[1]
	join := m.gossip
	if len(f.members) > 0 {
		join = f.members[0].gossip
	}
	m.args = []string{"serve", "--dev", "--tier", "unlimited", "--data", data, "--node", m.name, "--store", f.pg.URL("postgres"), "--log-level", "warn", "--metrics", "127.0.0.1:0",
		"--listen", m.api, "--gossip", m.gossip, "--actors", ports[2], "--join", join}
	m.args = append(m.args, f.flags...)
	m.log = filepath.Join(f.dir, m.name+".log")
	f.members = append(f.members, m)
	if err := f.start(ctx, m); err != nil {
		return nil, err
	}
	if f.store == nil {
		return m, f.look(ctx)
	}
	return m, nil
}

// look opens the store that the first node has made.
func (f *fleet) look(ctx context.Context) error {
	var err error
	f.store, err = postgres.Open(ctx, postgres.Config{URL: postgres.Secret(f.pg.URL("postgres")), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return err
	}
	key, err := f.store.Secret(ctx, "dev-signing-key", auth.NewKeyPEM)
	if err != nil {
		return err
	}
	f.authority, err = auth.FromPEM(key)
	return err
}

// freeAddress gives a loopback address whose port the kernel does not hand out
// by itself, so that it is still free when a node comes back.
func freeAddress(ctx context.Context) (string, error) {
	var lc net.ListenConfig
	for range 200 {
		addr := fmt.Sprintf("127.0.0.1:%d", 20000+rand.IntN(12000))
		l, err := lc.Listen(ctx, "tcp", addr)
		if err != nil {
			continue
		}
		u, err := lc.ListenPacket(ctx, "udp", addr)
		_ = l.Close()
		if err == nil {
			_ = u.Close()
			return addr, nil
		}
	}
	return "", errors.New("no free port")
}

// start runs the program as this member, and waits until it is ready.
func (f *fleet) start(ctx context.Context, m *member) (err error) {
	if m.process, err = childproc.Start(exec.CommandContext(context.WithoutCancel(ctx), f.binary, m.args...), m.log); err != nil {
		return err
	}
	return m.process.Await(ctx, startTime, childproc.RespondsOK("http://"+m.api+"/ready"))
}

// settle waits until exactly the running members are live and nothing moves.
func (f *fleet) settle(ctx context.Context) (protocol.View, error) {
	ctx, cancel := context.WithTimeout(ctx, startTime)
	defer cancel()
	want := 0
	for _, m := range f.members {
		if m.process != nil {
			want++
		}
	}
	var v protocol.View
	err := f.await(ctx, fmt.Sprintf("%d live members", want), func() (done bool, err error) {
		if v, err = f.store.View(ctx); err != nil {
			return false, err
		}
		live := 0
		for _, m := range v.Members {
			if m.State == protocol.Live {
				live++
			}
		}
		return live == want && !v.Moving(), nil
	})
	return v, err
}

// await polls other processes.
func (f *fleet) await(ctx context.Context, what string, ok func() (bool, error)) error {
	for {
		done, err := ok()
		if done || err != nil {
			return err
		}
		if ctxtime.Sleep(ctx, pollEvery) != nil {
			return fmt.Errorf("waiting for %s: %w", what, ctx.Err())
		}
	}
}

// restart stops all nodes gracefully, and starts them again.
func (f *fleet) restart(ctx context.Context) error {
	for _, m := range f.members {
		if err := syscall.Kill(m.process.PID(), syscall.SIGTERM); err != nil {
			return err
		}
	}
	for _, m := range f.members {
		<-m.process.Exited()
	}
	for _, m := range f.members {
		if err := f.start(ctx, m); err != nil {
			return err
		}
	}
	_, err := f.settle(ctx)
	return err
}

// kill ends a member's process the hard way.
func (m *member) kill() {
	m.process.Kill()
	m.process = nil
}

// token is a credential of a tenant.
func (f *fleet) token(tenant string) (string, error) {
	t, err := f.authority.Issue(auth.Grant{Tenant: tenant, Subject: "bench", Roles: []string{caller.RoleAdmin}})
	return t.Reveal(), err
}

// close ends everything and removes it.
func (f *fleet) close() error {
	var errs []error
	for _, m := range f.members {
		m.kill()
		if m.cap != nil {
			errs = append(errs, m.cap.remove())
		}
	}
	if f.store != nil {
		errs = append(errs, f.store.Close())
	}
	if f.pg != nil {
		errs = append(errs, f.pg.Stop())
	}
	if f.dir != "" && !f.kept {
		errs = append(errs, os.RemoveAll(f.dir))
	}
	return errors.Join(errs...)
}
