package cluster

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"time"

	"granary.dev/granary/cluster/protocol"
	"granary.dev/granary/cluster/transport"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// ViewStore is the authority that the nodes of a cluster share: the statements
// of package protocol on one database. Errors are those of package protocol, or
// tell that the store could not be asked.
type ViewStore interface {
	Renew(ctx context.Context, r protocol.RenewRequest) (protocol.View, protocol.Survey, error)
	Swap(ctx context.Context, next protocol.View, by protocol.NodeID) (protocol.View, error)
	View(ctx context.Context) (protocol.View, error)
}

// ErrorCodec carries what grains answer as errors from node to node.
type ErrorCodec interface {
	// Encode gives nil for an error it does not know; that one becomes an internal error.
	Encode(error) *nodev1.Error
	Decode(*nodev1.Error) error
}

// Shared configures cluster mode.
type Shared struct {
	Store  ViewStore
	Errors ErrorCodec
	// Database keeps nodes on a copy of the store away; nil: any node is trusted.
	Database transport.Database
	// Boot is the boot id of the node's first incarnation; "": a new one. A node may reuse that of a
	// predecessor which has stopped and can no longer reach the store. It then keeps its partitions.
	Boot string

	Listen    string      // host:port for calls from other nodes
	Advertise string      // host:port where they reach it; "" = the address listened on
	ClientTLS *tls.Config // nil: plain text
	ServerTLS *tls.Config

	Gossip GossipConfig

	API     string // host:port of the gateway, told to operators
	Zone    string // failure domain, told to operators
	Version string // of the program
	Format  int    // newest format of journals that it knows, told to operators
	// Routes makes the node routing-only: it owns no partitions.
	Routes bool

	Timing protocol.Timing      // zero = protocol.DefaultTiming; the same on all nodes
	Table  protocol.TableConfig // zero = protocol.DefaultTableConfig; the same on all nodes

	// Clock is the monotonic time that leases are measured by; nil: the time since boot.
	Clock func() time.Duration
	// PeerTimeout is how long another node may be silent in a dial or a call; 0: the transport's defaults.
	PeerTimeout time.Duration

	// Problems tells what is wrong with this node; nil or an empty answer: nothing.
	Problems func() []string
	// Describe adds what others are told of this node; nil: nothing.
	Describe func(*nodev1.NodeDescription)
	// Load returns this node's load from 0 to 1. Default: its CPU utilization, averaged over seconds.
	Load func() float64
	// Changed is called after each change of the view this node acts on, from a
	// goroutine that must not be held up.
	Changed func()
	// TenantKind is the kind of grain there is one of per tenant.
	TenantKind string
	// Settle is how long nobody relocates tenants after the view changed: 30 s.
	Settle time.Duration
	// CoolDown is how long a relocated tenant stays where it came: 2 min.
	CoolDown time.Duration
	// BalanceEvery is how often a node looks whether tenants should move: 5 s.
	BalanceEvery time.Duration
}

// GossipConfig says how nodes find each other.
type GossipConfig struct {
	Bind      string   // host:port
	Advertise string   // host:port; "" = Bind
	Join      []string // host:port of nodes to begin with
	Cluster   string   // tells clusters on one network apart; "" = all are one
	// Keys gives keys: the first encrypts, all decrypt. It is asked again and again, so that they
	// can be changed while the node runs. nil: plain text.
	Keys func() [][]byte
}

func (s *Shared) complete(name string, kinds map[string]*Kind) error {
	if s.Store == nil || s.Errors == nil {
		return fmt.Errorf("%w: a shared node needs a store and an error codec", ErrConfig)
	}
	for _, k := range kinds {
		if k.Request == nil || k.Reply == nil {
			return fmt.Errorf("%w: kind %q needs Request and Reply to be called from other nodes", ErrConfig, k.Name)
		}
	}
	s.Timing = cmp.Or(s.Timing, protocol.DefaultTiming())
	s.Table = cmp.Or(s.Table, protocol.DefaultTableConfig())
	s.Settle = cmp.Or(s.Settle, 30*time.Second)
	s.CoolDown = cmp.Or(s.CoolDown, 2*time.Minute)
	s.BalanceEvery = cmp.Or(s.BalanceEvery, 5*time.Second)
	if err := s.Timing.Validate(); err != nil {
		return fmt.Errorf("%w: %w", ErrConfig, err)
	}
	if _, err := protocol.NewTable(s.Table, []string{name}); err != nil {
		return fmt.Errorf("%w: %w", ErrConfig, err)
	}
	if s.Clock == nil {
		s.Clock = bootClock
	}
	if s.Problems == nil {
		s.Problems = func() []string { return nil }
	}
	if s.Describe == nil {
		s.Describe = func(*nodev1.NodeDescription) {}
	}
	if s.Changed == nil {
		s.Changed = func() {}
	}
	return nil
}

// fingerprint names the rules that all nodes must share: those of the table and
// the length of a lease, by which one node knows when another must have stopped.
func (s *Shared) fingerprint() (string, error) {
	f, err := protocol.Fingerprint(s.Table)
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("%s/lease=%v", f, s.Timing.TTL), nil
}
