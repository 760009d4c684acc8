package postgres

import (
	"context"
	"database/sql"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"granary.dev/granary/internal/domain/storeapi"
)

// Handover is what a replaced store passes to the next one.
type Handover struct {
	Heartbeat string    // id of its heartbeat
	Beat      int64     // the last beat that the database confirmed
	BeatTime  time.Time // of that beat, by the database's clock

	address string // of the server that replaced it; may be empty
}

// Handover describes a store that was replaced.
func (s *Store) Handover() Handover {
	h := Handover{Heartbeat: s.anchor.heartbeat, Beat: s.anchor.acked.Load()}
	if at := s.beatTime.Load(); at != nil {
		h.BeatTime = *at
	}
	if address := s.anchor.successor.Load(); address != nil {
		h.address = *address
	}
	return h
}

// hostPort is one host of a database URL.
type hostPort struct {
	host string
	port uint16
}

// findSuccessor returns the host of the URL that has the handover's address, or the zero value.
func (c Config) findSuccessor(ctx context.Context) hostPort {
	pc, err := c.parse()
	if err != nil || c.After == nil || c.After.address == "" {
		return hostPort{}
	}
	for _, f := range pc.ConnConfig.Fallbacks {
		ips, _ := pc.ConnConfig.LookupFunc(ctx, f.Host) // a host without an address is not the one
		for _, ip := range ips {
			if net.JoinHostPort(ip, strconv.Itoa(int(f.Port))) == c.After.address {
				return hostPort{f.Host, f.Port}
			}
		}
	}
	return hostPort{}
}

// tryFirst moves a host to the front. Connections then neither wait for a former primary that is
// silent, nor return to one that comes back writable.
func tryFirst(c *pgconn.Config, first hostPort) {
	all := append([]*pgconn.FallbackConfig{{Host: c.Host, Port: c.Port, TLSConfig: c.TLSConfig}}, c.Fallbacks...)
	isFirst := func(f *pgconn.FallbackConfig) bool { return hostPort{f.Host, f.Port} == first }
	front := slices.DeleteFunc(slices.Clone(all), func(f *pgconn.FallbackConfig) bool { return !isFirst(f) })
	all = slices.Concat(front, slices.DeleteFunc(all, isFirst))
	c.Host, c.Port, c.TLSConfig, c.Fallbacks = all[0].Host, all[0].Port, all[0].TLSConfig, all[1:]
}

// checkRestored keeps a running node from creating its schema in a database into which a dump is
// still being loaded. A dump enables row-level security after it has loaded all rows and indexes.
func checkRestored(ctx context.Context, db *sql.DB) error {
	var complete bool
	err := db.QueryRowContext(ctx, `
		SELECT coalesce(bool_and(c.relrowsecurity), false) FROM pg_class c
		WHERE c.relnamespace = current_schema()::regnamespace AND c.relname IN ('events', 'owner', 'tenant_keys', 'wakeups')`).Scan(&complete)
	if err != nil {
		return fmt.Errorf("postgres: read the schema: %w", readError(ctx, err))
	}
	if !complete {
		return fmt.Errorf(
			"%w: the database is empty or is still being restored; to start with an empty database, restart the node",
			storeapi.ErrUnavailable,
		)
	}
	return nil
}
