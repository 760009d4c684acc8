package postgres

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strconv"

	"github.com/jackc/pgx/v5"
)

// server identifies a database and the PostgreSQL process that serves it. Reading it needs no
// privileges. Values that a hosted service withholds stay zero.
type server struct {
	objects  string // OIDs of the database and of one table; a dump or a template changes them
	system   string // system identifier; initdb and pg_upgrade change it
	timeline int64  // rises with each promotion and point-in-time recovery
	started  string // start time of the postmaster
	address  string // as the server sees it; empty on a Unix socket

	// isCleanStart is true if the process found the files of a completed shutdown, and so replayed no WAL. A standby, a
	// base backup and a snapshot of a running server all start with a replay, as a server does after a crash.
	isCleanStart bool
}

// database is equal for physical copies and differs for logical ones.
func (s server) database() string { return s.system + "/" + s.objects }

// token is equal for all nodes that are connected to the same database of the same process.
func (s server) token() string {
	sum := sha256.Sum256([]byte(s.objects + "/" + s.started))
	return hex.EncodeToString(sum[:16])
}

// mayBeRestartOf reports whether s looks like before after a restart, rather than like a promoted
// standby or a copy.
//
// A pod comes back with another address. So does a snapshot or a replicated disk, which may lack the writes after the
// last heartbeat. Only a clean start tells them apart, because a shutdown comes after all writes.
func (s server) mayBeRestartOf(before server) bool {
	return s.database() == before.database() && s.timeline != 0 && s.timeline == before.timeline &&
		(s.address == before.address || s.isCleanStart)
}

// readProcess reads the fields that token needs, and the address.
func readProcess(ctx context.Context, c *pgx.Conn) (s server, err error) {
	err = c.QueryRow(ctx, `
		SELECT concat((SELECT oid FROM pg_database WHERE datname = current_database()), '/', to_regclass('cluster_view')::oid),
			extract(epoch FROM pg_postmaster_start_time())::text, concat(host(inet_server_addr()), ' ' || inet_server_port())`,
		pgx.QueryExecModeExec).Scan(&s.objects, &s.started, &s.address)
	return s, err
}

// readHistory adds the system identifier, the timeline, and how the process started.
func (s *server) readHistory(ctx context.Context, c *pgx.Conn) error {
	var walFile string
	for query, to := range map[string]any{
		`SELECT system_identifier::text FROM pg_control_system()`: &s.system,
		`SELECT pg_walfile_name(pg_current_wal_lsn())`:            &walFile,
		`SELECT pg_last_wal_replay_lsn() IS NULL`:                 &s.isCleanStart,
	} {
		err := c.QueryRow(ctx, query, pgx.QueryExecModeExec).Scan(to)
		if err != nil && !isWithheld(err) {
			return fmt.Errorf("identify the server: %w", err)
		}
	}
	if len(walFile) >= 8 { // the name begins with the timeline
		s.timeline, _ = strconv.ParseInt(walFile[:8], 16, 64)
	}
	return nil
}

// isWithheld reports whether a function is forbidden, undefined, unsupported or disabled.
func isWithheld(err error) bool {
	switch sqlState(err) {
	case codeNoPrivilege, "42883", "0A000", "55000":
		return true
	}
	return false
}
