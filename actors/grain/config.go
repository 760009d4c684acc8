package grain

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/fair"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// The kinds of grain.
const (
	KindTenant = "tenant"
	KindKB     = "kb"

	// KindReplica is the actor that follows a knowledge base on another node. It has no journal.
	KindReplica = "replica"
)

// An Asker calls other grains, on any node. Its errors are *apierror.Error or the context's.
type Asker interface {
	Ask(ctx context.Context, kind, tenant, id string, msg proto.Message) (proto.Message, error)
}

// Ownership is this node's knowledge of which grains it may host. It is consulted on every call, so its
// methods must read memory only and never block.
type Ownership interface {
	// Claim returns the node's right to acquire a grain. ok is false if the node's cluster view places the
	// grain elsewhere, or the node is draining.
	Claim(id storeapi.Identity) (c storeapi.Claim, ok bool)
	// Lease returns the term of the node's lease and whether the lease is valid now. A statement that is
	// sent and answered within one term, with ok both times, proves its fence until the term ends.
	Lease() (term uint64, ok bool)
	// IsSingleNode reports whether this node is the only one that will ever use the store.
	IsSingleNode() bool
	// RefreshView signals that the store has a newer cluster view than this node.
	RefreshView()
}

// Config is what the lifecycle of every grain on a node needs.
type Config struct {
	Node     string // display name of this node
	Store    storeapi.Store
	Counters storeapi.CounterStore
	Asker    Asker
	Owner    Ownership
	Logger   *slog.Logger
	Now      func() time.Time
	Gate     *fair.Gate

	// Format returns the stored format that may be written, see [kb.Fit]. Nodes of the previous
	// release may share the store.
	Format func() int
	// OnLongLoad is called before the state of a grain with a long journal is loaded. It may be nil.
	OnLongLoad func()

	SingleNode bool // caches Owner.Lone()

	Failures     Failures // of this node's grains
	brokenChains atomic.Int64
	smallSaves   saveSlots
	followers    sync.Map // storeapi.Identity → *Follower
}

// BrokenChains counts the loads that failed because a journal's hash chain did not verify.
func (c *Config) BrokenChains() int64 { return c.brokenChains.Load() }

// Allows reports whether the format in force allows a feature. Until it does, a grain refuses requests for the
// feature, and postpones what it would do with it by itself.
func (c *Config) Allows(feature kb.Feature) bool { return kb.Allows(c.Format(), feature) }

// VerifyFence returns [storeapi.ErrFenced] if another activation has taken the grain over. A single
// node does not ask the store.
func (c *Config) VerifyFence(ctx context.Context, fence storeapi.Fence) error {
	if c.SingleNode {
		return nil
	}
	return c.Store.Verify(ctx, fence)
}

// InternalHeader returns the header of a call that the server makes by itself.
func InternalHeader(tenant string) *nodev1.Header {
	return &nodev1.Header{Tenant: tenant, Principal: System.Principal, Internal: true}
}

// AskTimeout bounds a call from one grain to another.
const AskTimeout = 10 * time.Second

// RecountTimeout bounds a recount of usage, in the tenant and in each knowledge base.
const RecountTimeout = 25 * time.Second

// AskTenant makes an internal call to a tenant's grain. refusal is the tenant's rejection; err means that
// the call did not get through.
func (c *Config) AskTenant(
	ctx context.Context,
	tenant string,
	m *nodev1.TenantCall,
) (reply *nodev1.TenantReply, refusal, err error) {
	ctx, cancel := context.WithTimeout(ctx, AskTimeout)
	defer cancel()
	m.Header = InternalHeader(tenant)
	r, err := c.Asker.Ask(ctx, KindTenant, tenant, tenant, m)
	if err != nil {
		return nil, nil, err
	}
	reply, ok := r.(*nodev1.TenantReply)
	if !ok {
		return nil, nil, apierror.Errorf(apierror.CodeInternal, apierror.ReasonInternal,
			"unexpected reply from the tenant")
	}
	if e := reply.GetError(); e != nil {
		return nil, wire.ErrorOf(e), nil
	}
	return reply, nil, nil
}

// AskKB makes an internal call to a knowledge base's grain. It returns a rejection as an error.
func AskKB(
	ctx context.Context,
	asker Asker,
	tenant, id string,
	m *nodev1.KnowledgeBaseCall,
) (*nodev1.KnowledgeBaseReply, error) {
	ctx, cancel := context.WithTimeout(ctx, AskTimeout)
	defer cancel()
	m.Header = InternalHeader(tenant)
	r, err := asker.Ask(ctx, KindKB, tenant, id, m)
	reply, ok := r.(*nodev1.KnowledgeBaseReply)
	if err != nil || !ok {
		return nil, cmp.Or(err, InternalError())
	}
	return reply, wire.ErrorOf(reply.GetError())
}
