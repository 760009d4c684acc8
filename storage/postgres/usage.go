package postgres

import (
	"context"
	"fmt"
	"hash/fnv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/tally"
)

// usageParts is the number of rows over which a tenant's daily counters are sharded.
const usageParts = 8

// usagePart returns the shard that a writer, a grain or an audit stream, adds to.
func usagePart(who string) int32 {
	h := fnv.New32a()
	_, _ = h.Write([]byte(who)) // never fails
	return int32(h.Sum32() % usageParts)
}

// These statements lock rows in key order, so that concurrent writers cannot deadlock.
var (
	incrementUsage = tally.Columns("%[1]s = u.%[1]s + excluded.%[1]s")
	usageTypes     = strings.Repeat(", $%d::bigint[]", len(tally.Values(&storeapi.Usage{})))
	// appendUsage is a part of appends; see append.go.
	appendUsage = `, used AS (
	INSERT INTO usage_days AS u (tenant, day, part, ` + tally.Columns("%s") + `)
	SELECT $1, n.* FROM fenced, unnest($%d::int[], $%d::int[]` + usageTypes + `) AS n (day, part, ` + tally.Columns("%s") + `) ORDER BY n.day
	ON CONFLICT (tenant, day, part) DO UPDATE SET ` + incrementUsage + `)`
	addUsage = `
	INSERT INTO usage_days AS u (tenant, day, part, ` + tally.Columns("%s") + `)
	SELECT * FROM unnest($1::text[], $2::int[], $3::int[]` + numbered(usageTypes, 4) + `) AS n (tenant, day, part) ORDER BY n.tenant, n.day
	ON CONFLICT (tenant, day, part) DO UPDATE SET ` + incrementUsage
	endUsage = `WITH gone AS (DELETE FROM usage_days WHERE tenant = $1 RETURNING *)
	INSERT INTO usage_days AS u (tenant, day, part, ` + tally.Columns("%s") + `)
	SELECT '', day, 0, ` + tally.Columns("sum(%s)") + ` FROM gone GROUP BY day ORDER BY day
	ON CONFLICT (tenant, day, part) DO UPDATE SET ` + incrementUsage
	readUsage = `SELECT day, ` + tally.Columns("sum(%s)::bigint") + ` FROM `
)

func numbered(params string, from int) string {
	n := make([]any, strings.Count(params, "%d"))
	for i := range n {
		n[i] = from + i
	}
	return fmt.Sprintf(params, n...)
}

// usageArgs returns the array parameters of a usage statement: days, parts, and one for each counter.
func usageArgs(part int32, days []storeapi.DayUsage) []any {
	args := []any{
		column(days, func(u *storeapi.DayUsage) int32 { return int32(u.Day) }),
		column(days, func(*storeapi.DayUsage) int32 { return part }),
	}
	for i := range tally.Values(&storeapi.Usage{}) {
		args = append(args, column(days, func(u *storeapi.DayUsage) int64 { return *tally.Values(&u.Usage)[i] }))
	}
	return args
}

// countAccesses adds new access records to the usage counters, in the transaction that inserted them.
func countAccesses(ctx context.Context, q querier, fresh []storeapi.Access) error {
	if len(fresh) == 0 {
		return nil
	}
	ended, err := endsOf(ctx, q, tally.Tenants(fresh))
	if err != nil {
		return err
	}
	c := tally.Count(fresh, ended, time.Now())
	if err := countUsers(ctx, q, c); err != nil {
		return err
	}
	days := c.Rows()
	if len(days) == 0 {
		return nil
	}
	part := usagePart(fresh[0].Stream)
	args := usageArgs(part, column(days, func(r *tally.Row) storeapi.DayUsage {
		return r.DayUsage
	}))
	_, err = q.Exec(
		ctx,
		addUsage,
		append([]any{column(days, func(r *tally.Row) string { return r.Tenant })}, args...)...)
	if err != nil {
		return err
	}
	return addMeters(ctx, q, part, c.Meters)
}

// endsOf returns when each of the tenants was last erased, if it ever was.
func endsOf(ctx context.Context, q querier, tenants []string) (map[string]time.Time, error) {
	rows, err := q.Query(ctx, `SELECT tenant, time FROM usage_ended WHERE tenant = ANY ($1::text[])`, tenants)
	if err != nil {
		return nil, err
	}

	ended := make(map[string]time.Time)
	var tenant string
	var at time.Time
	_, err = pgx.ForEachRow(rows, []any{&tenant, &at}, func() error {
		ended[tenant] = at
		return nil
	})
	return ended, err
}

// countUsers updates the counts of active users. It locks only the rows of users with new activity, which is
// one call per user and day.
func countUsers(ctx context.Context, q querier, c *tally.Counter) error {
	users := c.Users()
	known, err := usersOf(ctx, q, users, "")
	if err != nil {
		return err
	}
	var newlyActive []tally.User
	for _, u := range users {
		if !c.Known(u, known[u]) {
			newlyActive = append(newlyActive, u)
		}
	}
	if len(newlyActive) == 0 {
		return nil
	}
	tenants, who := userKeys(newlyActive)
	if _, err := q.Exec(ctx, `INSERT INTO usage_users (tenant, who, last, days) SELECT n.tenant, n.who, 0, 0
		FROM unnest($1::text[], $2::bytea[]) AS n (tenant, who) ORDER BY 1, 2 ON CONFLICT (tenant, who) DO NOTHING`, tenants, who); err != nil {
		return err
	}
	// Lock first, then read in a separate statement. A statement that waited for a lock may omit a row that was
	// changed in the meantime.
	if _, err := usersOf(ctx, q, newlyActive, "FOR UPDATE"); err != nil {
		return err
	}
	if known, err = usersOf(ctx, q, newlyActive, ""); err != nil {
		return err
	}
	last, days := make([]int32, len(newlyActive)), make([]int64, len(newlyActive))
	for i, u := range newlyActive {
		s := known[u]
		c.Active(u, &s)
		last[i], days[i] = int32(s.Last), int64(s.Days)
	}
	_, err = q.Exec(
		ctx,
		`INSERT INTO usage_users (tenant, who, last, days) SELECT * FROM unnest($1::text[], $2::bytea[], $3::int[], $4::bigint[])
		ON CONFLICT (tenant, who) DO UPDATE SET last = excluded.last, days = excluded.days`,
		tenants,
		who,
		last,
		days,
	)
	return err
}

func userKeys(users []tally.User) (tenants []string, who [][]byte) {
	return column(users, func(u *tally.User) string { return u.Tenant }), column(users, func(u *tally.User) []byte {
		return []byte(u.Hash)
	})
}

func usersOf(ctx context.Context, q querier, users []tally.User, lock string) (map[tally.User]tally.Seen, error) {
	out := make(map[tally.User]tally.Seen, len(users))
	if len(users) == 0 {
		return out, nil
	}
	tenants, who := userKeys(users)
	rows, err := q.Query(ctx, `
		SELECT u.* FROM (SELECT * FROM unnest($1::text[], $2::bytea[]) AS n (tenant, who) ORDER BY tenant COLLATE "C", who) AS n, LATERAL (
			SELECT tenant, who, last, days FROM usage_users WHERE tenant = n.tenant AND who = n.who LIMIT 1 `+lock+`) AS u`, tenants, who)
	if err != nil {
		return nil, err
	}
	var u tally.User
	var hash []byte
	var last int32
	var days int64
	_, err = pgx.ForEachRow(rows, []any{&u.Tenant, &hash, &last, &days}, func() error {
		u.Hash = string(hash)
		out[u] = tally.Seen{Last: storeapi.Day(last), Days: uint64(days)}
		return nil
	})
	return out, err
}

// Usage implements storeapi.UsageStore.
func (s *Store) Usage(ctx context.Context, tenant string, from, to storeapi.Day) ([]storeapi.DayUsage, error) {
	if err := checkText("tenant", tenant); err != nil {
		return nil, err
	}
	scan := func(r pgx.CollectableRow) (u storeapi.DayUsage, err error) {
		err = r.Scan(tally.Fields(&u)...)
		return u, err
	}
	if tenant == "" {
		return collect(
			ctx,
			s.crossTenant(forUsage),
			readUsage+`usage_days WHERE day BETWEEN $1 AND $2 GROUP BY day ORDER BY day`,
			[]any{int32(from), int32(to)},
			scan,
		)
	}
	return collect(ctx, s.commits.forTenant(tenant), readUsage+`(
		SELECT * FROM usage_days WHERE tenant = $3 AND day BETWEEN $1 AND $2 ORDER BY day, part) AS u GROUP BY day ORDER BY day`,
		[]any{int32(from), int32(to), tenant}, scan)
}

// EndUsage implements storeapi.UsageStore. It moves the tenant's counts to the anonymous tenant "", which the
// tenant role cannot do.
func (s *Store) EndUsage(ctx context.Context, f storeapi.Fence, at time.Time) error {
	if err := checkIdentity(f.Identity); err != nil {
		return err
	}
	tenant := f.Identity.Tenant
	return s.crossTenant(forUsage).transact(ctx, func(ctx context.Context, q querier) error {
		var one int
		err := q.QueryRow(
			ctx,
			`SELECT 1 FROM owner WHERE tenant = $1 AND kind = $2 AND id = $3 AND epoch = $4 AND activation = $5 AND NOT released
			FOR SHARE`,
			fenceArgs(f)...).Scan(
			&one,
		)
		if isNoRows(err) {
			return fenced(f)
		}
		if err != nil {
			return err
		}
		if _, err := q.Exec(ctx, `INSERT INTO usage_ended (tenant, time) VALUES ($1, $2)
			ON CONFLICT (tenant) DO UPDATE SET time = excluded.time`, tenant, at); err != nil {
			return err
		}
		for _, query := range []string{`DELETE FROM usage_users WHERE tenant = $1`, endUsage} {
			if _, err := q.Exec(ctx, query, tenant); err != nil {
				return err
			}
		}
		return endBilling(ctx, q, tenant, storeapi.DayOf(at))
	})
}

// PutLife implements storeapi.UsageStore.
func (s *Store) PutLife(ctx context.Context, l storeapi.NodeDay) error {
	if err := checkKeys("life", l.Life); err != nil {
		return err
	}
	return execute(
		ctx,
		s.crossTenant(forUsage),
		`INSERT INTO usage_lives (day, life, up, searches, relevance) VALUES ($1, $2, $3, $4, $5)
			ON CONFLICT (day, life) DO UPDATE SET up = excluded.up, searches = excluded.searches, relevance = excluded.relevance`,
		int32(l.Day),
		l.Life,
		blob(l.Up),
		l.Searches,
		l.Relevance,
	)
}

// Lives implements storeapi.UsageStore.
func (s *Store) Lives(
	ctx context.Context,
	from, to storeapi.Day,
) (list []storeapi.NodeDay, first storeapi.Day, err error) {
	if err := queryRowOn(ctx, s.crossTenant(forUsage), `SELECT coalesce(min(day), $1) FROM usage_lives`,
		[]any{int32(to)}, &first); err != nil {
		return nil, 0, err
	}
	list, err = collect(ctx, s.crossTenant(forUsage), `SELECT day, life, up, searches, relevance FROM usage_lives
		WHERE day BETWEEN $1 AND $2 ORDER BY day, life`, []any{int32(from), int32(to)}, func(r pgx.CollectableRow) (l storeapi.NodeDay, err error) {
		err = r.Scan(&l.Day, &l.Life, &l.Up, &l.Searches, &l.Relevance)
		return l, err
	})
	return list, first, err
}
