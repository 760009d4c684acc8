package postgres

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"regexp"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"granary.dev/granary/internal/breaker"
)

// Secret is a string that prints as [redacted]. Convert it to use it.
type Secret string

const redacted = "[redacted]"

// Format implements fmt.Formatter: no verb shows the value.
func (Secret) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, redacted) }

// String implements fmt.Stringer.
func (Secret) String() string { return redacted }

// MarshalText implements encoding.TextMarshaler, for JSON and YAML.
func (Secret) MarshalText() ([]byte, error) { return []byte(redacted), nil }

// LogValue implements slog.LogValuer.
func (Secret) LogValue() slog.Value { return slog.StringValue(redacted) }

const (
	// DefaultConns is how many connections a node has at most, unless it is told.
	DefaultConns = 20
	// MinConns is the fewest connections of a node: each purpose needs some.
	MinConns = 9
)

// Config says where the database is.
type Config struct {
	// URL is the address of the database, postgres://user:password@host/name,
	// or key=value pairs. With several hosts the one that takes writes is used.
	URL Secret
	// MaxConns bounds the connections of this node; 0 is 20, less than 9 is 9.
	// A fifth of them, at least two, is for bulk data, three are for what concerns
	// several tenants, and two or three for leases and the view.
	MaxConns int
	// LeaseTTL is how long a node's lease lasts, by the server's clock. All nodes
	// of a cluster use the same; 0 is protocol.DefaultTiming.
	LeaseTTL time.Duration
	// Breakers keep tenants' calls from a server that does not answer; nil: each finds out.
	Breakers *breaker.Set
	// Logger is told of what an operator should know; nil discards.
	Logger *slog.Logger
	// After is set if the store succeeds one whose database was replaced.
	After *Handover

	first  hostPort // the host to try first; zero: as in the URL
	anchor *anchor  // checks the connections of pools; nil: nothing does
}

// Session settings. They hold for every statement of ours, so the address
// cannot change them.
const (
	lockTimeout   = time.Second
	idleTimeout   = 2 * time.Second
	commitTimeout = 5 * time.Second // also: how long a commit runs on after its caller has gone
	bulkTimeout   = 60 * time.Second
	bulkLock      = 10 * time.Second
	// A renewal that takes a second has failed (protocol.Timing): it ends before,
	// and at the server first, so that the next one finds a connection.
	leaseLock    = 400 * time.Millisecond
	leaseTimeout = 800 * time.Millisecond
	leaseCall    = 900 * time.Millisecond

	connectTimeout = 5 * time.Second
)

func millis(d time.Duration) string { return fmt.Sprintf("%dms", d.Milliseconds()) }

// parse reads the address. Errors never quote it: what cannot be parsed cannot
// be redacted with certainty either.
func (c Config) parse() (*pgxpool.Config, error) {
	if c.URL == "" {
		return nil, fmt.Errorf("%w: a database URL is required", ErrInvalid)
	}
	pc, err := pgxpool.ParseConfig(string(c.URL))
	if err != nil {
		return nil, fmt.Errorf("%w: the database URL is malformed (not shown, because it may contain a password)",
			ErrInvalid)
	}
	pc.ConnConfig.ConnectTimeout = cmp.Or(pc.ConnConfig.ConnectTimeout, connectTimeout)
	if pc.ConnConfig.ValidateConnect == nil { // after a failover the old primary may still answer
		pc.ConnConfig.ValidateConnect = pgconn.ValidateConnectTargetSessionAttrsReadWrite
	}
	tryFirst(&pc.ConnConfig.Config, c.first)
	p := pc.ConnConfig.RuntimeParams
	p["application_name"] = cmp.Or(p["application_name"], "granary")
	setSession(pc, "timezone", "UTC")
	setSession(pc, "jit", "off") // statements are short: compiling them costs more than it saves
	setSession(pc, "default_transaction_isolation", "read committed")
	setSession(pc, "idle_in_transaction_session_timeout", millis(idleTimeout))
	return pc, nil
}

// optionSpecial matches what PostgreSQL requires to be escaped in options.
var optionSpecial = regexp.MustCompile(`[\s\v\\]`)

// setSession sends a session parameter in options, because proxies such as Neon's drop other startup
// parameters. It follows the URL's own options and earlier calls, and the last value wins. A startup
// parameter of the same name would override it, so that is removed.
func setSession(pc *pgxpool.Config, name, value string) {
	p := pc.ConnConfig.RuntimeParams
	maps.DeleteFunc(p, func(key, _ string) bool { return strings.EqualFold(key, name) })
	p["options"] = strings.TrimLeft(p["options"]+" -c "+name+"="+optionSpecial.ReplaceAllString(value, `\$0`), " ")
}

// limits sets a session's waiting times.
func setTimeouts(pc *pgxpool.Config, lock, statement time.Duration) {
	setSession(pc, "lock_timeout", millis(lock))
	setSession(pc, "statement_timeout", millis(statement))
}

// shares are the connections each purpose has.
type poolSizes struct{ commits, bulk, wide, leases int32 }

// shares splits the connections. The collector has two of the wide ones for as long
// as it runs.
func (c Config) poolSizes() (s poolSizes) {
	n := int32(max(cmp.Or(c.MaxConns, DefaultConns), MinConns))
	s.bulk, s.wide, s.leases = max(n/5, 2), 3, min(n/4, 3)
	s.commits = n - s.bulk - s.wide - s.leases
	return s
}

// ErrInvalid is a mistake of the caller: an empty key, a gap in a batch, text
// that is not UTF-8. Nothing was written.
var ErrInvalid = errors.New("postgres: invalid argument")
