package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/cluster"
	"granary.dev/granary/cluster/protocol"
	"granary.dev/granary/cmd/internal/clusterops"
	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	"granary.dev/granary/storage/bucket"
	"granary.dev/granary/storage/embedded"
	"granary.dev/granary/storage/postgres"
)

// store is everything durable of a node.
type store interface {
	storeapi.Store
	storeapi.BlobStore
	storeapi.ChunkStore
	storeapi.CounterStore
	storeapi.ReceiptStore
	storeapi.AuditStore
	storeapi.UsageStore
	storeapi.Directory
	storeapi.TTLStore
	storeapi.FileStore
	Close() error
}

// openStore opens the database or, without one, the data folder, and the
// authority that knows credentials.
func (n *Node) openStore(ctx context.Context) error {
	inner, err := n.openInner(ctx)
	if err != nil {
		return err
	}
	decorated, err := n.withBucket(inner)
	if err == nil {
		err = n.checkAbandonedStore(ctx, inner)
	}
	if err == nil {
		n.sealed, err = n.seal(ctx, decorated)
	}
	if err != nil {
		return errors.Join(err, inner.Close())
	}
	n.store = n.sealed
	n.push("store", func(context.Context) error { return n.sealed.Close() })
	if err := n.countStore(); err != nil {
		return err
	}
	if err := n.openReceiptKey(ctx); err != nil {
		return err
	}
	return n.openAuthority(ctx)
}

// openInner opens what encryption stands before.
func (n *Node) openInner(ctx context.Context) (bucket.Inner, error) {
	if !n.cfg.shared() {
		own, err := embedded.Open(ctx, embedded.Config{Dir: n.cfg.Data, Logger: n.log})
		if err != nil {
			return nil, err
		}
		n.isDiskFull, n.shrink, n.pause.Store = own.Full, own.Shrink, own
		return own, nil
	}
	var err error
	n.database, err = n.openDatabase(ctx)
	if err != nil {
		return nil, err
	}
	n.pause.Store = n.database
	context.AfterFunc(n.database.Replaced(), n.cancelStart)
	return n.database, nil
}

// storeRetry is the time between two tries to reach a database that is away.
const storeRetry = time.Second

// openDatabase waits for a database that cannot be reached: a node that starts
// while it is away serves when it is back, without anybody's help.
func (n *Node) openDatabase(ctx context.Context) (db *postgres.Store, err error) {
	err = n.whenReached(ctx, func() error {
		db, err = postgres.Open(ctx, postgres.Config{
			URL:      n.cfg.Store,
			Logger:   n.log,
			LeaseTTL: n.cfg.Cluster.Lease,
			MaxConns: n.cfg.StoreConnections,
			Breakers: n.breakers,
			After:    n.inherited.handover,
		})
		return err
	})
	return db, err
}

// whenReached repeats what failed because the database could not be reached.
func (n *Node) whenReached(ctx context.Context, do func() error) error {
	for told := false; ; told = true {
		err := do()
		away := errors.Is(err, storeapi.ErrUnavailable) || errors.Is(err, storeapi.ErrInDoubt)
		if !away || postgres.Rejected(err) || ctx.Err() != nil {
			return err
		}
		if !told {
			n.log.Warn("the database is unreachable; retrying", "error", err)
		}
		if ctxtime.Sleep(ctx, storeRetry) != nil {
			return fmt.Errorf("%w: %w", ctx.Err(), err)
		}
	}
}

// secret reads what all nodes on the database share; the first one makes it.
func (n *Node) secret(ctx context.Context, name string, first func() ([]byte, error)) (value []byte, err error) {
	err = n.whenReached(ctx, func() error {
		value, err = n.database.Secret(ctx, name, first)
		return err
	})
	return value, err
}

// tenantList lists tenants by their owner rows.
type tenantList struct{ storeapi.Directory }

// TenantIDs implements gateway.TenantDirectory.
func (d tenantList) TenantIDs(ctx context.Context, after string, limit int) ([]string, error) {
	q := storeapi.OwnerQuery{Kind: grain.KindTenant, Limit: limit}
	if after != "" {
		q.After = storeapi.Identity{Kind: grain.KindTenant, Tenant: after, ID: after}
	}
	owners, err := d.Owners(ctx, q)
	ids := make([]string, len(owners))
	for i, o := range owners {
		ids[i] = o.Identity.Tenant
	}
	return ids, err
}

// kinds are the grains a node hosts.
func (n *Node) kinds() []cluster.Kind {
	return []cluster.Kind{
		{
			Name:    grain.KindTenant,
			New:     n.grains.New,
			Request: func() proto.Message { return &nodev1.TenantCall{} },
			Reply:   func() proto.Message { return &nodev1.TenantReply{} },
		},
		{
			Name:    grain.KindKB,
			New:     n.grains.New,
			Request: func() proto.Message { return &nodev1.KnowledgeBaseCall{} },
			Reply:   func() proto.Message { return &nodev1.KnowledgeBaseReply{} },
		},
	}
}

// sharing is how the node takes part in a cluster; nil when it is alone.
func (n *Node) sharing(waker *grain.Waker) (*cluster.Shared, error) {
	if !n.cfg.shared() {
		return nil, nil
	}
	k := &n.cfg.Cluster
	out := &cluster.Shared{
		Store:       n.database,
		Errors:      grain.ErrorCodec{},
		Listen:      k.Actors,
		Zone:        k.Zone,
		Version:     cmp.Or(n.cfg.Doubles.Version, version()),
		Format:      kb.FormatNewest,
		Routes:      !n.cfg.is(clusterops.RoleHost),
		Timing:      n.cfg.timing(),
		Changed:     waker.Kick,
		Describe:    func(d *nodev1.NodeDescription) { n.clusterOps.DescribeSelf(d) },
		TenantKind:  grain.KindTenant,
		Gossip:      cluster.GossipConfig{Bind: k.Gossip},
		Clock:       n.cfg.Doubles.Clock,
		PeerTimeout: n.cfg.Doubles.PeerTimeout,
		Table:       n.cfg.Doubles.Table,
	}
	before := n.inherited.member
	out.Database, out.Boot, out.Routes = peerDatabase{n.database, n}, before.Boot, out.Routes || before.Drained
	out.Gossip.Cluster, out.Gossip.Join = n.clusterID, slices.Concat(k.Join, before.Seeds)
	if err := n.secureNodes(out); err != nil {
		return nil, err
	}
	var errs [3]error
	if out.Advertise = k.AdvertiseActors; out.Advertise == "" {
		out.Advertise, errs[0] = n.cfg.advertised(k.Actors)
	}
	if out.Gossip.Advertise = k.AdvertiseGossip; out.Gossip.Advertise == "" {
		out.Gossip.Advertise, errs[1] = n.cfg.advertised(k.Gossip)
	}
	if n.listener != nil {
		out.API, errs[2] = n.cfg.advertised(n.listener.Addr().String())
	}
	return out, errors.Join(errs[:]...)
}

// ownership tells grains of the node's lease and placement.
type ownership struct{ node *cluster.Node } // set before the first grain is made

// Claim implements grain.Ownership.
func (o *ownership) Claim(id storeapi.Identity) (storeapi.Claim, bool) {
	r, ok := o.node.Right(cluster.Identity{Kind: id.Kind, Tenant: id.Tenant, ID: id.ID})
	return storeapi.Claim{Node: r.Node, View: r.View, Since: r.Since, SinceTime: r.SinceTime}, ok
}

// Lease implements grain.Ownership.
func (o *ownership) Lease() (uint64, bool) { return o.node.Lease() }

// IsSingleNode implements grain.Ownership: a node that is alone has no ownership to ask.
func (o *ownership) IsSingleNode() bool { return false }

// RefreshView implements grain.Ownership.
func (o *ownership) RefreshView() { o.node.RefreshView() }

// Gone tells that a life of a node runs nothing any more.
func (o *ownership) Gone(node string) bool {
	id, err := protocol.ParseNodeID(node)
	v := o.node.View()
	return err == nil && v.Version > 0 && v.Gone(id)
}

// View is the view of the cluster this node acts on; the zero view when it is alone.
func (n *Node) View() protocol.View { return n.cluster.View() }

// Self names this life of the node in the cluster.
func (n *Node) Self() protocol.NodeID { return n.cluster.Self() }

// Owner is the name of the node that a knowledge base is placed on.
func (n *Node) Owner(tenant, kb string) string {
	p, err := n.cluster.Placement(cluster.Identity{Kind: grain.KindKB, Tenant: tenant, ID: kb})
	if err != nil {
		return ""
	}
	return p.Owner
}
