//go:build unix

package pgtest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/jackc/pgx/v5"

	"granary.dev/granary/internal/testkit/porttest"
)

// Standby starts an asynchronous streaming replica of a server that listens on TCP. Stop it when done.
func (s *Server) Standby(ctx context.Context) (*Server, error) {
	standby := &Server{bin: s.bin, password: s.password, tcp: true, opts: s.opts, as: s.as}
	standby.opts.Home = "" // its folder is temporary, so Stop removes it
	var err error
	if standby.root, err = os.MkdirTemp(s.opts.Dir, "granary-pg-"); err != nil {
		return nil, fmt.Errorf("pgtest: %w", err)
	}
	if s.as != nil {
		err = os.Chown(standby.root, s.as.uid, s.as.gid)
	}
	if err == nil {
		standby.reserved, err = porttest.Reserve(ctx, 1)
	}
	if err == nil {
		standby.port = standby.reserved.Port
		err = standby.Follow(ctx, s)
	}
	if err != nil {
		return nil, errors.Join(err, standby.Stop())
	}
	return standby, nil
}

// Follow replaces the server's data with a base backup of primary, and starts it as its standby.
func (s *Server) Follow(ctx context.Context, primary *Server) error {
	if err := errors.Join(s.end(Immediate), os.RemoveAll(s.data())); err != nil {
		return err
	}
	cmd := exec.CommandContext(
		ctx,
		filepath.Join(s.bin, "pg_basebackup"),
		"-d",
		primary.URL("postgres"),
		"-D",
		s.data(),
		"--write-recovery-conf",
		"--checkpoint=fast",
		"--no-sync",
		"--no-manifest",
	)
	cmd.Dir, cmd.Env, cmd.SysProcAttr = s.root, environment(), s.as.attr()
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("pgtest: pg_basebackup: %w: %s", err, out)
	}
	return s.run(ctx)
}

// Detach makes a standby receive no more changes.
func (s *Server) Detach(ctx context.Context) error {
	if err := s.Do(ctx, "postgres", "ALTER SYSTEM SET primary_conninfo = ''"); err != nil {
		return err
	}
	if err := s.Do(ctx, "postgres", "SELECT pg_reload_conf()"); err != nil {
		return err
	}
	return s.await(ctx, "SELECT NOT EXISTS (SELECT FROM pg_stat_wal_receiver)")
}

// await polls a condition. A loop inside the server would hold a snapshot, which can block recovery.
func (s *Server) await(ctx context.Context, condition string) error {
	conn, err := pgx.Connect(ctx, s.URL("postgres"))
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close(ctx) }()
	for {
		var done bool
		if err := conn.QueryRow(ctx, condition).Scan(&done); done || err != nil {
			return err
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// CatchUp waits until a standby has replayed everything that primary has committed.
func (s *Server) CatchUp(ctx context.Context, primary *Server) error {
	conn, err := pgx.Connect(ctx, primary.URL("postgres"))
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close(ctx) }()
	var lsn string
	if err := conn.QueryRow(ctx, "SELECT pg_current_wal_flush_lsn()::text").Scan(&lsn); err != nil {
		return err
	}
	return s.await(ctx, "SELECT pg_last_wal_replay_lsn() >= '"+lsn+"'")
}

// Promote turns a standby into a primary.
func (s *Server) Promote(ctx context.Context) error {
	return s.Do(ctx, "postgres", "SELECT pg_promote(wait_seconds => 300)")
}

// Crash ends the server without a checkpoint, and keeps its data.
func (s *Server) Crash() error { return s.end(Immediate) }
