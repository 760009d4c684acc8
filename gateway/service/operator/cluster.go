package operator

import (
	"context"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Cluster lets operators view and manage the cluster. Errors are *apierror.Error, a context's or storeapi.ErrUnavailable, with
// the reasons of granary/v1/cluster.proto. Arguments are ids; those of nodes omit the boot id.
type Cluster interface {
	Overview
	// Nodes lists the view's nodes and those only gossip knows, in any order.
	Nodes(ctx context.Context) ([]*v1.Node, error)
	View(ctx context.Context) (*v1.ClusterView, error)
	// Placement of a knowledge base; kb "" asks for the tenant itself.
	Placement(ctx context.Context, tenant, kb string) (*v1.Placement, error)
	// Activations lists a page of active grains, by node, kind, tenant and id. Its next_page_token is a position for q.After.
	Activations(ctx context.Context, q ActivationQuery) (*v1.ListActivationsResponse, error)
	// Advice returns recommended changes, and the nodes that could not be reached.
	Advice(ctx context.Context) (*v1.GetAdviceResponse, error)
	// ScalingPlan returns the target number of instances of each group.
	ScalingPlan(ctx context.Context, sizes []*v1.ScalingSize) (*v1.GetScalingPlanResponse, error)
	// Drain returns once the node has begun to drain. It is idempotent.
	Drain(ctx context.Context, node string) error
	// Relocate pins a tenant to a node, or with "" returns it to the partition table. It returns once the view has
	// changed, and is idempotent.
	Relocate(ctx context.Context, tenant, node string) error
	// FinishUpgrade ends the rollback window, or with dryRun reports the upgrade's progress.
	FinishUpgrade(ctx context.Context, dryRun bool) (*v1.FinishUpgradeResponse, error)
	// AcknowledgeRewind deletes the reports of a database that went back in time, and counts them.
	AcknowledgeRewind(ctx context.Context) (int64, error)
	// Rebalance returns the moves that it made, or with dryRun would make.
	Rebalance(ctx context.Context, dryRun bool) ([]*v1.TenantMove, error)
}

// Overview is the part of [Cluster] that a single node supports too.
type Overview interface {
	Health(ctx context.Context) (*v1.ClusterHealth, error)
	// Map returns the status of all nodes, each with its first grains of a tenant, or with "" of any.
	Map(ctx context.Context, tenant string) (*v1.GetClusterMapResponse, error)
	// DeadLetters lists up to limit after a position, "" from the start. next is
	// opaque and "" at the end. A position not of this list is PAGE_TOKEN_INVALID.
	DeadLetters(ctx context.Context, after string, limit int) (items []*v1.DeadLetter, next string, err error)
	// DeadLetter checks that a document is a dead letter, and returns DEAD_LETTER_NOT_FOUND otherwise.
	DeadLetter(ctx context.Context, tenant, kb, document string) error
	// Resume ends the pause of a restored or copied cluster, and warns of what the restore has brought back.
	Resume(ctx context.Context, keepRestored bool) (*v1.ResumeClusterResponse, error)
	// RepairVectors works for some seconds, from a position that is opaque, and "" at the start. Its next_page_token is
	// such a position.
	RepairVectors(ctx context.Context, from string) (*v1.RepairVectorsResponse, error)
}

// ActivationQuery selects active grains.
type ActivationQuery struct {
	Node, Tenant string // "" for all
	After        string // position from an earlier response; "" from the start
	Limit        int
	SkipVacant   bool // omits the grains of knowledge bases that do not exist
}

// Stable reasons of health problems, part of the API.
const (
	HealthLeaseMissing     = "LEASE_MISSING"
	HealthMoving           = "PARTITIONS_MOVING"
	HealthStoreUnavailable = "STORE_UNAVAILABLE"
	HealthStoreFull        = "STORE_FULL"
	HealthUnreachable      = "NODE_UNREACHABLE"
	HealthSick             = "NODE_SICK"
	HealthHandovers        = "HANDOVERS_PENDING"
	HealthDeadLetters      = "DEAD_LETTERS"
	HealthDependencyAway   = "DEPENDENCY_AWAY"
	HealthPaused           = "CLUSTER_PAUSED"
	HealthRewound          = "DATABASE_REWOUND"
	HealthGrainsFailing    = "GRAINS_FAILING"
	HealthThrashing        = "INDEXES_THRASHING"
	HealthVectorsLost      = "VECTORS_LOST"
)

// Stable reasons of advice, part of the API, in addition to the store's.
const (
	AdvicePoolWaits      = "POOL_WAITS"
	AdviceConnections    = "CONNECTIONS_SHORT"
	AdviceAuditUnbounded = "AUDIT_UNBOUNDED"
	AdviceRerankingIdle  = "RERANKING_IDLE"
)

// Stable reasons of moves, part of the API.
const (
	MoveOverloaded = "OVERLOADED" // its node is overloaded
	MoveSick       = "SICK"       // its node is unhealthy
	MoveHome       = "HOME"       // the table's node has capacity again
)
