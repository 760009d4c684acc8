package postgres

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// ErrReplaced means that the database may lack something that this store has read or written: a
// standby was promoted, or the database was restored. The store is unusable from then on.
var ErrReplaced = errors.New("the database was replaced")

// anchor binds a store to one history of the database. A database cannot fail over without ending
// its connections, so checking each new connection keeps every statement that is based on lost
// state away from the new server.
type anchor struct {
	systemRole string
	ctx        context.Context // canceled, with a cause that wraps ErrReplaced, when the store is cut off
	disconnect context.CancelCauseFunc

	checking  sync.Mutex // one connection at a time examines an unknown server
	server    atomic.Pointer[server]
	successor atomic.Pointer[string] // network address of the server that replaced it

	heartbeat string // id of the store's row in node_heartbeat
	sent      atomic.Int64
	acked     atomic.Int64 // the last beat that the database confirmed
}

func newAnchor(systemRole, heartbeat string) *anchor {
	a := &anchor{systemRole: systemRole, heartbeat: heartbeat}
	a.ctx, a.disconnect = context.WithCancelCause(context.Background())
	return a
}

// replace closes all connections and rejects new ones.
func (a *anchor) replace(why string) error {
	a.disconnect(fmt.Errorf("%w: %s", ErrReplaced, why))
	return context.Cause(a.ctx)
}

// dialer wraps dial so that replace also ends operations that wait for a silent server.
func (a *anchor) dialer(dial pgconn.DialFunc) pgconn.DialFunc {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		if a.ctx.Err() != nil {
			return nil, context.Cause(a.ctx)
		}
		c, err := dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return anchoredConn{c, context.AfterFunc(a.ctx, func() { _ = c.Close() })}, nil
	}
}

type anchoredConn struct {
	net.Conn
	detach func() bool
}

// Close implements net.Conn.
func (c anchoredConn) Close() error {
	c.detach()
	return c.Conn.Close()
}

// admit accepts a new connection if it leads to the store's server, or to a restart of it that
// has the last heartbeat. Any other server cuts the store off.
func (a *anchor) admit(ctx context.Context, c *pgx.Conn) error {
	found, err := readProcess(ctx, c)
	if err != nil || a.isBoundTo(found) {
		return err
	}
	if err := found.readHistory(ctx, c); err != nil {
		return err
	}
	var beat int64
	if a.acked.Load() > 0 && found.mayBeRestartOf(*a.server.Load()) {
		if beat, err = a.readBeat(ctx, c); err != nil {
			return err
		}
	}
	a.checking.Lock()
	defer a.checking.Unlock()
	why := ""
	switch known := a.server.Load(); {
	case known == nil || a.isBoundTo(found):
	case found.database() != known.database():
		why = "it was restored or upgraded"
	case !found.mayBeRestartOf(*known), found.address != known.address && a.acked.Load() == 0:
		// Before its first heartbeat, the store cannot tell a restart elsewhere from an older copy.
		why = "another server has taken over"
	case beat < a.acked.Load():
		why = "it restarted with older data"
	}
	if why != "" {
		a.successor.CompareAndSwap(nil, new(c.PgConn().Conn().RemoteAddr().String()))
		return a.replace(why)
	}
	a.server.Store(&found)
	return nil
}

func (a *anchor) isBoundTo(s server) bool {
	known := a.server.Load()
	return known != nil && known.objects == s.objects && known.started == s.started
}

// readBeat reads the store's heartbeat on a connection of either role. It returns 0 if there is none.
func (a *anchor) readBeat(ctx context.Context, c *pgx.Conn) (beat int64, err error) {
	err = pgx.BeginFunc(ctx, c, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, `SELECT set_config('role', $1, true)`, a.systemRole); err != nil {
			return err
		}
		return tx.QueryRow(ctx, `SELECT beat FROM node_heartbeat WHERE id = $1`, a.heartbeat).Scan(&beat)
	})
	if isNoRows(err) || sqlState(err) == codeNoTable {
		return 0, nil
	}
	return beat, err
}

// Replaced returns a context that ends when the store is cut off. Its cause wraps [ErrReplaced].
// The node must then drop everything that it has read, and open a new store with [Store.Handover].
func (s *Store) Replaced() context.Context { return s.anchor.ctx }

// ServerToken identifies the database and its server process. It differs for every copy.
func (s *Store) ServerToken() string { return s.anchor.server.Load().token() }
