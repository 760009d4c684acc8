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

// ViewStore is the authority that a cluster's nodes share: the statements of package protocol on one database. Errors
// are those of package protocol, or mean that the store is unavailable.
type ViewStore interface {
	Renew(ctx context.Context, r protocol.RenewRequest) (protocol.View, protocol.Survey, error)
	Swap(ctx context.Context, next protocol.View, by protocol.NodeID) (protocol.View, error)
	View(ctx context.Context) (protocol.View, error)
}

// ErrorCodec encodes grains' errors for other nodes.
type ErrorCodec interface {
	// Encode returns nil for an unknown error, which becomes an internal error.
	Encode(error) *nodev1.Error
	Decode(*nodev1.Error) error
}

// Shared configures cluster mode.
type Shared struct {
	Store  ViewStore
	Errors ErrorCodec
	// Database rejects nodes that use a copy of the store. If it is nil, any node is trusted.
	Database transport.Database
	// Boot is the boot id of the node's first incarnation; "": a new one. A node may reuse that of a
	// predecessor which has stopped and can no longer reach the store. It then keeps its partitions.
	Boot string

	Listen    string      // host:port for calls from other nodes
	Advertise string      // host:port to advertise; "" = the listen address
	ClientTLS *tls.Config // nil for plaintext
	ServerTLS *tls.Config
	// RequestMemory bounds the memory of other nodes' calls to this one, in bytes; 0 means the transport's default.
	RequestMemory int64

	Gossip GossipConfig

	API     string // host:port of the gateway, shown to operators
	Zone    string // failure domain, shown to operators
	Version string // of the program
	Format  int    // newest journal format that it supports, shown to operators
	// Routes makes the node routing-only: it owns no partitions.
	Routes bool

	// StepSlots is how many steps of other nodes this one offers to run at a time, with ServeStep.
	StepSlots int
	ServeStep func(context.Context, *nodev1.Step) *nodev1.StepResult
	IsWorker  bool // shown to operators

	Timing protocol.Timing      // zero = protocol.DefaultTiming; the same on all nodes
	Table  protocol.TableConfig // zero = protocol.DefaultTableConfig; the same on all nodes

	// Clock is the monotonic time that leases are measured by; nil: the time since boot.
	Clock func() time.Duration
	// PeerTimeout is the idle timeout of a dial or a call to another node; 0 means the transport's defaults.
	PeerTimeout time.Duration

	// Problems lists this node's health problems. It may be nil.
	Problems func() []string
	// Describe adds to this node's status. It may be nil.
	Describe func(*nodev1.NodeDescription)
	// Load returns this node's load from 0 to 1. Default: its CPU utilization, averaged over seconds.
	Load func() float64
	// Usage returns what the grains have recently used of this node. If it is nil, only an unhealthy node sheds any.
	Usage func() map[Identity]Usage
	// HasModel tells other nodes whether this one runs its downloaded embedding model. It may be nil.
	HasModel func() bool
	// LacksModel reports whether the node should run such a model, and does not. It then owns no partitions while a
	// member has the model. It may be nil.
	LacksModel func() bool
	// MemoryLimit is the bytes that the working sets of all grains should fit into; 0: no limit.
	MemoryLimit int64
	// MayMoveGrains reports whether all nodes know overrides for single grains. Otherwise, or if it is nil, load
	// balancing moves whole tenants by their CPU time.
	MayMoveGrains func() bool
	// Changed is called after each change of the view that this node acts on. It must not block.
	Changed func()
	// TenantKind is the kind of the per-tenant singleton grain.
	TenantKind string
	// Settle is how long relocations pause after a view change, and a member without its model stays: 30 s.
	Settle time.Duration
	// CoolDown is the minimum stay of a relocated tenant: 2 min.
	CoolDown time.Duration
	// BalanceEvery is how often a node checks whether tenants should move: 5 s.
	BalanceEvery time.Duration
}

// GossipConfig configures node discovery.
type GossipConfig struct {
	Bind      string   // host:port
	Advertise string   // host:port; "" = Bind
	Join      []string // host:port of seed nodes
	Cluster   string   // separates clusters on one network; "" is the default cluster
	// Keys returns the encryption keys: the first encrypts, all decrypt. It is polled, so keys can be rotated while the
	// node runs. If it is nil, gossip is plaintext.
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
	if s.LacksModel == nil {
		s.LacksModel = func() bool { return false }
	}
	if s.Describe == nil {
		s.Describe = func(*nodev1.NodeDescription) {}
	}
	if s.Usage == nil {
		s.Usage = func() map[Identity]Usage { return nil }
	}
	if s.MayMoveGrains == nil {
		s.MayMoveGrains = func() bool { return false }
	}
	if s.Changed == nil {
		s.Changed = func() {}
	}
	return nil
}

// fingerprint identifies the rules that all nodes must share: the partition table's, and the lease TTL, by which one
// node knows when another must have stopped.
func (s *Shared) fingerprint() (string, error) {
	f, err := protocol.Fingerprint(s.Table)
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("%s/lease=%v", f, s.Timing.TTL), nil
}
