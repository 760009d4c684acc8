package postgres

import (
	"context"
	"errors"
	"fmt"
	"time"

	"granary.dev/granary/cluster/protocol"
	"granary.dev/granary/internal/domain/storeapi"
)

// Renew creates or extends a node's lease and surveys the leases of all members: protocol.Renew and
// protocol.Look in one statement. The returned view is at least as new as any view that was committed before
// the lease began. Errors: protocol.ErrFinal, ErrUnavailable, and ErrInDoubt if the lease may have been
// extended.
func (s *Store) Renew(ctx context.Context, r protocol.RenewRequest) (protocol.View, protocol.Survey, error) {
	var view *protocol.View
	var survey protocol.Survey
	err := checkNode(r.Node)
	if err == nil {
		err = checkText("address", r.Addr)
	}
	if err != nil {
		return protocol.View{}, survey, err
	}
	known := s.view.Load()
	err = s.leases.write(ctx, func(ctx context.Context, q querier) (err error) {
		view, survey, err = renewOn(ctx, q, r, s.ttl, known)
		return err
	})
	if err != nil {
		return protocol.View{}, protocol.Survey{}, err
	}
	s.view.Store(view)
	return *view, survey, nil
}

func renewOn(ctx context.Context, q querier, r protocol.RenewRequest, ttl time.Duration, known *protocol.View,
) (*protocol.View, protocol.Survey, error) {
	var (
		version     int64
		body        []byte
		fingerprint *string
		committed   *time.Time
		now         time.Time
		expired     []string
		s           protocol.Survey
		next        *time.Time
	)
	knownVersion, knownCommit := knownView(known)
	err := q.QueryRow(ctx, `SELECT * FROM granary_renew_v1($1, $2, $3, $4, $5, $6, $7)`,
		r.Node.String(), r.Addr, r.Seen, r.Pending, ttl, knownVersion, knownCommit).
		Scan(&version, &body, &fingerprint, &committed, &now, &expired, &s.Settled, &next)
	if err != nil {
		return nil, s, err
	}
	view := known
	if body != nil || version == 0 {
		if view, err = decodeView(version, body, fingerprint, committed); err != nil {
			return nil, s, err
		}
	}
	s.Age = now.Sub(view.CommittedAt)
	if next != nil {
		s.Next = next.Sub(now)
	}
	for _, id := range expired {
		n, err := protocol.ParseNodeID(id)
		if err != nil {
			return nil, s, fmt.Errorf("%w: member of view %d: %w", storeapi.ErrCorrupt, version, err)
		}
		s.Expired = append(s.Expired, n)
	}
	return view, s, nil
}

// Swap replaces the previous view with next, as protocol.Swap specifies. Errors: protocol.ErrConflict,
// ErrNoLease, ErrLeaseHeld, ErrUnavailable, and ErrInDoubt if next may have been committed.
func (s *Store) Swap(ctx context.Context, next protocol.View, by protocol.NodeID) (protocol.View, error) {
	c, err := encodeView(next)
	if err = errors.Join(err, checkNode(by), checkText("fingerprint", next.Fingerprint)); err != nil {
		return protocol.View{}, err
	}
	err = s.leases.write(ctx, func(ctx context.Context, q querier) (err error) {
		next.CommittedAt, err = swapOn(ctx, q, next, c, by)
		return err
	})
	if err != nil {
		return protocol.View{}, err
	}
	return next, nil
}

func swapOn(
	ctx context.Context,
	q querier,
	next protocol.View,
	c viewColumns,
	by protocol.NodeID,
) (at time.Time, err error) {
	err = q.QueryRow(ctx, `SELECT granary_swap_v1($1, $2, $3, $4, $5, $6, $7)`,
		by.String(), next.Version, c.active, c.dead, c.left, c.body, next.Fingerprint).Scan(&at)
	return at.UTC(), err
}

// View returns the current cluster view, or the zero view if there is none.
func (s *Store) View(ctx context.Context) (protocol.View, error) {
	var version int64
	var body []byte
	var fingerprint *string
	var committed *time.Time
	err := queryRowOn(ctx, s.leases, `SELECT version, body, fingerprint, committed_at FROM cluster_view`,
		nil, &version, &body, &fingerprint, &committed)
	if err != nil && !isNoRows(err) {
		return protocol.View{}, err
	}
	view, err := decodeView(version, body, fingerprint, committed)
	if err != nil {
		return protocol.View{}, err
	}
	return *view, nil
}

// Secret returns a named value that all nodes share, and creates it with generate if it does not exist. Nodes
// that race to create it all get the same value.
func (s *Store) Secret(ctx context.Context, name string, generate func() ([]byte, error)) ([]byte, error) {
	if err := checkKeys("name", name); err != nil {
		return nil, err
	}
	const find = `SELECT value FROM cluster_secret WHERE name = $1`
	var value []byte
	err := queryRowOn(ctx, s.crossTenant(forSecrets), find, []any{name}, &value)
	if !isNoRows(err) {
		return value, err
	}
	fresh, err := generate()
	if err != nil {
		return nil, fmt.Errorf("postgres: create secret %s: %w", name, err)
	}
	err = execute(ctx, s.crossTenant(forSecrets),
		`INSERT INTO cluster_secret (name, value) VALUES ($1, $2) ON CONFLICT (name) DO NOTHING`, name, blob(fresh))
	if err != nil && !errors.Is(err, storeapi.ErrInDoubt) { // the read below resolves an in-doubt commit
		return nil, err
	}
	if err := queryRowOn(ctx, s.crossTenant(forSecrets), find, []any{name}, &value); !isNoRows(err) {
		return value, err
	}
	return nil, fmt.Errorf("%w: secret %s was not stored", storeapi.ErrUnavailable, name)
}

// checkNode rejects a node ID that could not be parsed back.
func checkNode(id protocol.NodeID) error {
	if _, err := protocol.ParseNodeID(id.String()); err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	return nil
}
