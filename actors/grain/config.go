package grain

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// The kinds of grain.
const (
	KindTenant = "tenant"
	KindKB     = "kb"
)

// Asker reaches other grains, wherever they live. Errors are *kb.Error or the
// context's.
type Asker interface {
	Ask(ctx context.Context, kind, tenant, id string, msg proto.Message) (proto.Message, error)
}

// Ownership is what this node knows of its right to the grains it hosts. It is
// asked on every call: it reads memory and never blocks.
type Ownership interface {
	// Claim is by what right this node may take a grain over; ok is false while
	// the view this node knows places it elsewhere, or the node gives up what it has.
	Claim(id journal.Identity) (c journal.Claim, ok bool)
	// Lease tells the term of the node's lease, and whether it can be relied on
	// now. A statement that was sent and answered in one term, with ok both
	// times, proves the fence it used until that term ends.
	Lease() (term uint64, ok bool)
	// Lone tells that no other node shares the store, now or later.
	Lone() bool
	// Outdated reports that the store knows a newer view than this node.
	Outdated()
}

// Config is what the lifecycle of every grain on a node needs.
type Config struct {
	Node     string // name of this node, for people
	Store    journal.Store
	Counters journal.CounterStore
	Asker    Asker
	Owner    Ownership
	Logger   *slog.Logger
	Now      func() time.Time

	// Format returns the stored format that may be written, see [kb.Fit]. Nodes of the previous
	// release may share the store.
	Format func() int
	// LongJournal is the number of events from which a load sends [LongLoad]; 0 means 2,000.
	LongJournal int64

	SingleNode bool // caches Owner.Lone()

	brokenChains atomic.Int64
}

// BrokenChains counts the loads that failed because a journal's hash chain did not verify.
func (d *Config) BrokenChains() int64 { return d.brokenChains.Load() }

// Upgraded reports whether the newest stored format may be written. A grain postpones the
// decisions that it makes by itself until then.
func (d *Config) Upgraded() bool { return d.Format() == kb.FormatNewest }

// VerifyFence returns [journal.ErrFenced] if another activation has taken the grain over. A single
// node does not ask the store.
func (d *Config) VerifyFence(ctx context.Context, fence journal.Fence) error {
	if d.SingleNode {
		return nil
	}
	return d.Store.Verify(ctx, fence)
}

// InternalHeader returns the header of a call that the server makes by itself.
func InternalHeader(tenant string) *nodev1.Header {
	return &nodev1.Header{Tenant: tenant, Principal: System.Principal, Internal: true}
}

// AskTimeout bounds a call from one grain to another.
const AskTimeout = 10 * time.Second

// RecountTimeout bounds a recount of usage, in the tenant and in each knowledge base.
const RecountTimeout = 25 * time.Second

// AskTenant asks a tenant's grain in the name of the server. What the tenant refuses is told
// apart from that it cannot be asked.
func (d *Config) AskTenant(ctx context.Context, tenant string, m *nodev1.TenantCall) (reply *nodev1.TenantReply, refusal, err error) {
	ctx, cancel := context.WithTimeout(ctx, AskTimeout)
	defer cancel()
	m.Header = InternalHeader(tenant)
	r, err := d.Asker.Ask(ctx, KindTenant, tenant, tenant, m)
	if err != nil {
		return nil, nil, err
	}
	reply, ok := r.(*nodev1.TenantReply)
	if !ok {
		return nil, nil, kb.Errorf(kb.CodeInternal, kb.ReasonInternal, "unexpected answer of the tenant")
	}
	if e := reply.GetError(); e != nil {
		return nil, wire.ErrorOf(e), nil
	}
	return reply, nil, nil
}
