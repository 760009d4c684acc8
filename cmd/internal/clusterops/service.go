// Package clusterops implements the operators' view of a cluster and their commands to it: nodes, placement,
// health, advice, scaling plans, dead letters, caches and upgrades. It serves a single node too.
//
// Authority: none. It reads the cluster view, gossip and the store, and asks the nodes for their status.
// A node that does not answer in time is reported as unreachable, and never fails the whole request.
package clusterops

import (
	"context"
	"log/slog"
	"time"

	"granary.dev/granary/actors"
	"granary.dev/granary/actors/grain"
	"granary.dev/granary/cluster"
	"granary.dev/granary/cmd/internal/rewind"
	"granary.dev/granary/gateway/service/operator"
	"granary.dev/granary/internal/breaker"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	"granary.dev/granary/storage/postgres"
	"granary.dev/granary/storage/qdrant"
	"granary.dev/granary/storage/redis"
)

// The roles of a node in a cluster.
const (
	RoleGateway = "gateway" // serves the API
	RoleHost    = "host"    // owns tenants and knowledge bases
	RoleWorker  = "worker"  // parses and embeds for hosts
)

// Store is what the service reads from a node's store.
type Store interface {
	storeapi.Directory
	Owner(ctx context.Context, id storeapi.Identity) (storeapi.Owner, error)
	DeadLetters(ctx context.Context, after storeapi.DeadLetterRow, limit int) ([]storeapi.DeadLetterRow, error)
}

// Config holds the parts of the node that the service reports on.
type Config struct {
	Node    string // the name of this node
	Version string // the version of this program
	Logger  *slog.Logger

	Cluster  *cluster.Node
	Asker    grain.Asker
	Grains   *actors.Grains
	Breakers *breaker.Set
	Load     *LoadMeter

	Store      Store
	Database   *postgres.Store // nil on a single node
	Redis      *redis.Client   // nil without a shared cache
	Qdrant     *qdrant.Store   // nil without an external vector store
	IsDiskFull func() bool     // nil with PostgreSQL
	Heartbeat  *rewind.Heartbeat
	Pause      *rewind.Pause
	// Format is the stored format that the node may write. The service raises it when an upgrade finishes.
	Format *Format

	// These settings of the node decide what counts as a problem, and what advice applies.
	Lease            time.Duration
	RollbackWindow   time.Duration
	AuditRetention   time.Duration
	StoreConnections int
	BackupDuty       nodev1.BackupDuty
}

// Service answers the operators' requests on one node. It is safe for concurrent use.
type Service struct {
	cfg     Config
	history *loadHistory // nil on a single node
}

var (
	_ operator.Cluster = (*Service)(nil)
	_ operator.Caches  = (*Service)(nil)
)

// New returns the service. On a single node, only the methods of [operator.Overview] and [operator.Caches] apply.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg}
	if s.isCluster() {
		s.history = newLoadHistory(cfg.Database)
	}
	return s
}

func (s *Service) isCluster() bool { return s.cfg.Database != nil }
