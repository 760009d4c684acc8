package embedded

import (
	"context"
	"fmt"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/tally"
)

// These statements are generated from the list of usage columns.
var (
	addUsage = fmt.Sprintf(`INSERT INTO usage_days (tenant, day, %s) VALUES (?, ?%s)
		ON CONFLICT (tenant, day) DO UPDATE SET %s`,
		tally.Columns("%s"), strings.Repeat(", ?",
			len(tally.Values(&storeapi.Usage{}))), tally.Columns("%[1]s = %[1]s + excluded.%[1]s"))
	allUsage = `SELECT day, ` + tally.Columns(
		"sum(%s)",
	) + ` FROM usage_days WHERE day BETWEEN ?1 AND ?2 GROUP BY day ORDER BY day`
	tenantUsage = `SELECT day, ` + tally.Columns(
		"%s",
	) + ` FROM usage_days WHERE day BETWEEN ?1 AND ?2 AND tenant = ?3 ORDER BY day`
	endUsage = fmt.Sprintf(
		`INSERT INTO usage_days (tenant, day, %s) SELECT '', day, %[1]s FROM usage_days WHERE tenant = ?1
		ON CONFLICT (tenant, day) DO UPDATE SET %s`,
		tally.Columns("%s"),
		tally.Columns("%[1]s = %[1]s + excluded.%[1]s"),
	)
)

// addDay adds to the sums of a tenant's day.
func addDay(t *txn, tenant string, u storeapi.DayUsage) error {
	args := []any{tenant, int64(u.Day)}
	for _, v := range tally.Values(&u.Usage) {
		args = append(args, *v)
	}
	return t.exec(addUsage, args...)
}

// countAccesses adds new access records to the usage counters.
func countAccesses(t *txn, fresh []storeapi.Access, now time.Time) error {
	if len(fresh) == 0 {
		return nil
	}
	ended, err := endsOf(t, tally.Tenants(fresh))
	if err != nil {
		return err
	}
	c := tally.Count(fresh, ended, now)
	for _, u := range c.Users() {
		if err := countUser(t, c, u); err != nil {
			return err
		}
	}
	for _, r := range c.Rows() {
		if err := addDay(t, r.Tenant, r.DayUsage); err != nil {
			return err
		}
	}
	return addMeters(t, c.Meters)
}

// endsOf returns when each of the tenants was last erased, if it ever was.
func endsOf(t *txn, tenants []string) (map[string]time.Time, error) {
	ended := make(map[string]time.Time)
	for _, tenant := range tenants {
		var at int64
		found, err := t.row(`SELECT time FROM usage_ended WHERE tenant = ?1`, []any{tenant}, &at)
		if err != nil {
			return nil, err
		}
		if found {
			ended[tenant] = fromMicros(at)
		}
	}
	return ended, nil
}

func countUser(t *txn, c *tally.Counter, u tally.User) error {
	var last, days int64
	who := []byte(u.Hash)
	if _, err := t.row(`SELECT last, days FROM usage_users WHERE tenant = ?1 AND who = ?2`,
		[]any{u.Tenant, who}, &last, &days); err != nil {
		return err
	}
	s := tally.Seen{Last: storeapi.Day(last), Days: uint64(days)}
	if c.Known(u, s) {
		return nil
	}
	c.Active(u, &s)
	return t.exec(`
		INSERT INTO usage_users (tenant, who, last, days) VALUES (?1, ?2, ?3, ?4)
		ON CONFLICT (tenant, who) DO UPDATE SET last = excluded.last, days = excluded.days`, u.Tenant, who, int64(s.Last), int64(s.Days))
}

// Usage implements storeapi.UsageStore.
func (s *Store) Usage(ctx context.Context, tenant string, from, to storeapi.Day) ([]storeapi.DayUsage, error) {
	query, args := allUsage, []any{int64(from), int64(to)}
	if tenant != "" {
		query, args = tenantUsage, append(args, tenant)
	}
	return queryAll(ctx, s.read, query, args, tally.Fields)
}

// EndUsage implements storeapi.UsageStore.
func (s *Store) EndUsage(ctx context.Context, f storeapi.Fence, at time.Time) error {
	if err := checkIdentity(f.Identity); err != nil {
		return err
	}
	tenant := f.Identity.Tenant
	return s.write(ctx, tenant, stepCost, func(t *txn) error {
		if err := checkFence(t, f); err != nil {
			return err
		}
		if err := t.exec(`
			INSERT INTO usage_ended (tenant, time) VALUES (?1, ?2)
			ON CONFLICT (tenant) DO UPDATE SET time = excluded.time`, tenant, micros(at)); err != nil {
			return err
		}
		for _, query := range []string{endUsage, `DELETE FROM usage_days WHERE tenant = ?1`, `DELETE FROM usage_users WHERE tenant = ?1`} {
			if err := t.exec(query, tenant); err != nil {
				return err
			}
		}
		return endBilling(t, tenant, storeapi.DayOf(at))
	})
}

// PutLife implements storeapi.UsageStore.
func (s *Store) PutLife(ctx context.Context, l storeapi.NodeDay) error {
	if err := checkKeys("life", l.Life); err != nil {
		return err
	}
	if s.writer.reserve.scarce.Load() {
		return storeapi.ErrFull // the remaining space is for deletions
	}
	return s.exec(ctx, "", 256+len(l.Up), `
			INSERT INTO usage_lives (day, life, up, searches, relevance) VALUES (?1, ?2, ?3, ?4, ?5)
			ON CONFLICT (day, life) DO UPDATE SET up = excluded.up, searches = excluded.searches, relevance = excluded.relevance`,
		int64(l.Day), l.Life, blob(l.Up), l.Searches, l.Relevance)
}

// Lives implements storeapi.UsageStore.
func (s *Store) Lives(
	ctx context.Context,
	from, to storeapi.Day,
) (list []storeapi.NodeDay, first storeapi.Day, err error) {
	if err := s.read.row(ctx, `SELECT coalesce(min(day), ?1) FROM usage_lives`, []any{int64(to)}, &first); err != nil {
		return nil, 0, err
	}
	list, err = queryAll(
		ctx,
		s.read,
		`
		SELECT day, life, up, searches, relevance FROM usage_lives WHERE day BETWEEN ?1 AND ?2 ORDER BY day, life`,
		[]any{
			int64(from),
			int64(to),
		},
		func(l *storeapi.NodeDay) []any { return []any{&l.Day, &l.Life, &l.Up, &l.Searches, &l.Relevance} },
	)
	return list, first, err
}

// collectUsers deletes the users whose last activity is too old to count.
func (s *Store) collectUsers(ctx context.Context) error {
	before := int64(storeapi.DayOf(s.now())) - tally.Kept
	return s.execInBatches(ctx, "", collectRows,
		`DELETE FROM usage_users WHERE (tenant, who) IN (SELECT tenant, who FROM usage_users WHERE last < ?1 LIMIT ?2)`,
		before)
}
