package postgres

import (
	"context"
	"time"
)

// Format is the state of a database's upgrade from one journal format to the next. Nodes of several releases
// use the database during an upgrade, and an older release can return until the rollback window closes.
type Format struct {
	Version int       // the format that nodes write
	Ready   time.Time // since when all nodes support the newest format; zero if some do not
	Closed  time.Time // since when older nodes cannot start; zero if they still can
	Now     time.Time // by the server's clock
}

// formatFloors gives, for each format, the schema version that a node must know to read it.
var formatFloors = map[int]int{1: 1, 2: 14, 3: 17, 4: 29, 5: 31, 6: 32, 7: 34, 8: 38, 9: 39}

// formatSettle is how long to wait, after raising the schema floor, for an older node that was
// already starting to appear.
const formatSettle = 5 * time.Second

// next returns the state that follows f. all reports whether all running nodes support the newest format, and
// keep is the rollback window, which starts when they first did.
func (f Format) next(newest int, all bool, keep time.Duration) Format {
	switch {
	case f.Version >= newest:
	case !all:
		f.Ready, f.Closed = time.Time{}, time.Time{}
	case f.Ready.IsZero():
		f.Ready = f.Now
		return f.next(newest, all, keep)
	case f.Closed.IsZero():
		if !f.Now.Before(f.Ready.Add(keep)) {
			f.Closed = f.Now
		}
	case !f.Now.Before(f.Closed.Add(formatSettle)):
		f.Version = newest
	}
	return f
}

// Format returns the state of the format upgrade.
func (s *Store) Format(ctx context.Context) (f Format, err error) {
	err = s.crossTenant(forSecrets).read(ctx, func(ctx context.Context, q querier) error {
		f, err = formatOn(ctx, q)
		return err
	})
	return f, err
}

func formatOn(ctx context.Context, q querier) (f Format, err error) {
	var ready, closed *time.Time
	err = q.QueryRow(ctx,
		`SELECT version, ready, closed, clock_timestamp() FROM data_format`).Scan(&f.Version, &ready, &closed, &f.Now)
	if ready != nil {
		f.Ready = *ready
	}
	if closed != nil {
		f.Closed = *closed
	}
	return f, err
}

// StepFormat advances the upgrade to the newest format as far as [Format.next] allows.
func (s *Store) StepFormat(ctx context.Context, newest int, all bool, keep time.Duration) (Format, error) {
	f, err := s.Format(ctx)
	if err != nil || f == f.next(newest, all, keep) {
		return f, err
	}
	err = s.crossTenant(forSecrets).transact(ctx, func(ctx context.Context, tx querier) error {
		if _, err := tx.Exec(ctx, `SELECT FROM data_format FOR UPDATE`); err != nil {
			return err
		}
		if f, err = formatOn(ctx, tx); err != nil {
			return err
		}
		f = f.next(newest, all, keep)
		if _, err := tx.Exec(ctx, `UPDATE data_format SET version = $1, ready = $2, closed = $3`,
			f.Version, orNull(f.Ready), orNull(f.Closed)); err != nil {
			return err
		}
		if f.Closed.IsZero() {
			_, err = tx.Exec(ctx, `UPDATE schema_floor SET version = $1 WHERE version = $2`,
				formatFloors[f.Version], formatFloors[newest])
		} else {
			_, err = tx.Exec(ctx, `UPDATE schema_floor SET version = $1 WHERE version < $1`, formatFloors[newest])
		}
		return err
	})
	return f, err
}
