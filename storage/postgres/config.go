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

	"github.com/jackc/pgx/v5"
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
	// DefaultConns is the default maximum number of connections of a node.
	DefaultConns = 20
	// MinConns is the lowest maximum that leaves each of a node's pools enough connections.
	MinConns = 9
	// MinShare is the lowest share of a node: two connections for leases, and one for each other pool.
	MinShare = 5
)

// Config configures the connections to the database.
type Config struct {
	// URL is the connection string: postgres://user:password@host/name, or key=value pairs. With several hosts,
	// the one that accepts writes is used.
	URL Secret
	// Login is called for each new connection, so that credentials can rotate. A url replaces URL, and must pass
	// [CheckRotation]. A password replaces the URL's. Either may be empty, and Login may be nil.
	Login func() (url, password Secret)
	// MaxConns bounds this node's connections; 0 means DefaultConns, and lower values are raised to MinConns. A
	// fifth of them, at least two, are for bulk data, three for cross-tenant work, and two or three for leases
	// and the view. With 0, the node also keeps to its share of the server's connections, see [Share].
	MaxConns int
	// LeaseTTL is the duration of a node's lease, by the server's clock. It must be the same on all nodes. 0
	// means that of protocol.DefaultTiming.
	LeaseTTL time.Duration
	// Breakers fail tenants' calls fast while the server is unreachable. Nil disables them.
	Breakers *breaker.Set
	// Logger receives messages for the operator; nil discards them.
	Logger *slog.Logger
	// After is set if the store succeeds one whose database was replaced.
	After *Handover

	isPooled bool     // the URL leads to a session pooler
	schema   string   // replaces the search path, unless it is empty
	first    hostPort // the host to try first; zero: as in the URL
	anchor   *anchor  // checks the pools' new connections; nil disables the check

	keepsIdle bool // idle connections stay open behind a pooler too
}

// Session timeouts. They apply to all of the store's statements, and the URL cannot override them.
const (
	lockTimeout   = time.Second
	idleTimeout   = 2 * time.Second
	commitTimeout = 5 * time.Second // also how long a commit continues after its caller cancels
	bulkTimeout   = 60 * time.Second
	bulkLock      = 10 * time.Second
	// A renewal counts as failed after one second (protocol.Timing). These timeouts end it before that, and on
	// the server first, so that the connection survives for the next renewal.
	leaseLock    = 400 * time.Millisecond
	leaseTimeout = 800 * time.Millisecond
	leaseCall    = 900 * time.Millisecond

	connectTimeout = 5 * time.Second
)

func millis(d time.Duration) string { return fmt.Sprintf("%dms", d.Milliseconds()) }

// parse parses the URL and applies the session settings.
func (c Config) parse() (*pgxpool.Config, error) {
	if c.URL == "" {
		return nil, fmt.Errorf("%w: a database URL is required", ErrInvalid)
	}

	var url, password Secret
	if c.Login != nil {
		url, password = c.Login()
	}
	pc, err := parseURL(string(cmp.Or(url, c.URL)))
	if err != nil {
		return nil, err
	}
	pc.ConnConfig.Password = cmp.Or(string(password), pc.ConnConfig.Password)

	pc.ConnConfig.ConnectTimeout = cmp.Or(pc.ConnConfig.ConnectTimeout, connectTimeout)
	if pc.ConnConfig.ValidateConnect == nil { // after a failover the old primary may still answer
		pc.ConnConfig.ValidateConnect = pgconn.ValidateConnectTargetSessionAttrsReadWrite
	}
	tryFirst(&pc.ConnConfig.Config, c.first)
	p := pc.ConnConfig.RuntimeParams
	p["application_name"] = cmp.Or(p["application_name"], "granary")
	if c.schema != "" {
		setSession(pc, "search_path", pgx.Identifier{c.schema}.Sanitize())
	}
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

// setTimeouts sets a session's lock and statement timeouts.
func setTimeouts(pc *pgxpool.Config, lock, statement time.Duration) {
	setSession(pc, "lock_timeout", millis(lock))
	setSession(pc, "statement_timeout", millis(statement))
}

// poolSizes holds the number of connections of each pool.
type poolSizes struct{ commits, bulk, wide, leases int32 }

// Share returns how many connections each node keeps by default, if the server accepts the given number. A twentieth
// is left for nodes that start, backups and administrators.
func Share(accepted, nodes int) int {
	return min(max((accepted-accepted/20)/max(nodes, 1), MinShare), DefaultConns)
}

// divideConns divides a node's connections among its pools. Garbage collection uses two cross-tenant connections
// while it runs, for which that pool exceeds a small share.
func divideConns(conns int) (s poolSizes) {
	n := int32(conns)
	s.bulk, s.wide, s.leases = max(n/5, 2), 3, min(n/4, 3)
	if n < MinConns {
		s.bulk, s.wide, s.leases = 1, 1, 2
	}

	s.commits = n - s.bulk - s.wide - s.leases
	return s
}

// ErrInvalid means that the caller passed a bad argument, such as an empty key, a gap in a batch or invalid
// UTF-8. Nothing was written.
var ErrInvalid = errors.New("postgres: invalid argument")
