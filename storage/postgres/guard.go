package postgres

import (
	"context"
	"errors"
	"net"
	"strings"
	"time"

	"granary.dev/granary/internal/breaker"
)

// slowRead is how long a read may take before it counts against the server that its caller
// gave it up. Bulk data may take its time.
const slowRead = 2 * time.Second

// guard puts breakers before what tenants' calls lead to. Leases and the view have none: a node
// that holds back a renewal loses its grains. Nor has what looks after all tenants, which
// waits between its tries by itself.
func (s *Store) installBreakers(set *breaker.Set) {
	for name, p := range map[string]*tenantPools{"commits": &s.commits, "bulk": &s.bulk} {
		rules := breaker.Rules{IsFailure: isServerDown, Kind: failureKind}
		if p == &s.commits {
			rules.Slow = slowRead
		}
		p.breaker = set.For(breaker.Database, name).WithRules(rules)
		rules.Always = true
		p.always = set.For(breaker.Database, name).WithRules(rules)
		// On the same connections: a server that answers is no help while all of them are taken.
		p.breaker.SetProbe(p.pool.ping)
	}
}

// ping asks for nothing, on a connection of the pool.
func (p *pool) ping(ctx context.Context) error {
	return p.read(ctx, func(ctx context.Context, q querier) error {
		_, err := q.Exec(ctx, "SELECT 1")
		return err
	})
}

// down tells a server that cannot be asked from one that refused a statement, or took too long
// for it.
func isServerDown(err error) bool {
	code := sqlState(err)
	if code == "" {
		_, lost := errors.AsType[connLostError](err)
		return lost
	}
	return strings.HasPrefix(code, "08") || strings.HasPrefix(code, "57P") || code == codeTooMany ||
		code == codeReadOnly
}

// downKind names a failure for which the network has no name.
func failureKind(err error) string {
	if _, named := errors.AsType[net.Error](err); named || sqlState(err) != "" {
		return ""
	}
	return "connection lost"
}
