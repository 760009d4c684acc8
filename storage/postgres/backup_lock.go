package postgres

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"granary.dev/granary/storage/backup"
)

// scheduleLock is the advisory lock of the node that writes a scheduled backup.
const scheduleLock = 0x67726e2d73636864 // "grn-schd"

// LockBackups makes this node the only writer of scheduled backups, or returns [backup.ErrBusy]. The lock has a
// connection of its own, and ends with it: about two minutes after its node has vanished.
func (s *Store) LockBackups(ctx context.Context) (backup.Lock, error) {
	conn, err := s.crossTenant(forBackup).connectApart(ctx)
	if err != nil {
		return nil, readError(ctx, err)
	}
	lock, granted := backupWriterLock{conn}, false
	_, err = conn.Exec(
		ctx,
		`SET idle_session_timeout = 0; SET tcp_keepalives_idle = 60; SET tcp_keepalives_interval = 10; SET tcp_keepalives_count = 6`,
	)
	if err == nil {
		err = conn.QueryRow(ctx, `SELECT pg_try_advisory_lock($1)`, int64(scheduleLock)).Scan(&granted)
	}
	if granted {
		return lock, nil
	}
	lock.Release()
	if err != nil {
		return nil, readError(ctx, err)
	}
	return nil, backup.ErrBusy
}

type backupWriterLock struct{ conn *pgx.Conn }

// Check implements backup.Lock.
func (l backupWriterLock) Check(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, bulkTimeout)
	defer cancel()
	if err := l.conn.Ping(ctx); err != nil {
		return fmt.Errorf("postgres: lost the lock for scheduled backups: %w", readError(ctx, err))
	}
	return nil
}

// Release implements backup.Lock.
func (l backupWriterLock) Release() {
	ctx, cancel := context.WithTimeout(context.Background(), commitTimeout)
	defer cancel()
	_, _ = l.conn.Exec(ctx, `SELECT pg_advisory_unlock_all()`) // closing the connection unlocks too, but later
	_ = l.conn.Close(ctx)
}
