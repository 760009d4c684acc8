package operator

import (
	"context"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Cluster is what operators see and steer. Errors are *kb.Error, a context's or
// journal.ErrUnavailable; the reasons of each method are those of
// granary/v1/cluster.proto. Arguments are ids, and those of nodes are without their boot.
type Cluster interface {
	Overview
	// Nodes lists the view's nodes and those only gossip knows, in any order.
	Nodes(ctx context.Context) ([]*v1.Node, error)
	View(ctx context.Context) (*v1.ClusterView, error)
	// Placement of a knowledge base; kb "" asks for the tenant itself.
	Placement(ctx context.Context, tenant, kb string) (*v1.Placement, error)
	// Activations lists a page of active grains, by node, kind, tenant and id. Its next_page_token is a position for q.After.
	Activations(ctx context.Context, q ActivationQuery) (*v1.ListActivationsResponse, error)
	// Advice tells what is worth a change, and which nodes could not be asked.
	Advice(ctx context.Context) (*v1.GetAdviceResponse, error)
	// ScalingPlan tells how many instances each group should have, by what is known of them.
	ScalingPlan(ctx context.Context, sizes []*v1.ScalingSize) (*v1.GetScalingPlanResponse, error)
	// Drain returns when the node has begun; draining or having left is no error.
	Drain(ctx context.Context, node string) error
	// Relocate places a tenant on a node, "" where the table has it. It returns
	// when the view says so; no change is no error.
	Relocate(ctx context.Context, tenant, node string) error
	// FinishUpgrade ends the rollback window, or with dryRun tells how far it is.
	FinishUpgrade(ctx context.Context, dryRun bool) (*v1.FinishUpgradeResponse, error)
	// AcknowledgeRewind deletes the reports of a database that went back in time, and counts them.
	AcknowledgeRewind(ctx context.Context) (int64, error)
	// Rebalance gives the moves it made, or with dryRun would make.
	Rebalance(ctx context.Context, dryRun bool) ([]*v1.TenantMove, error)
}

// Overview is the part of [Cluster] that a server has also when it is no member of one.
type Overview interface {
	Health(ctx context.Context) (*v1.ClusterHealth, error)
	// Map tells how all nodes are, with the first grains of a tenant on each, "" for any tenant.
	Map(ctx context.Context, tenant string) (*v1.GetClusterMapResponse, error)
	// DeadLetters lists up to limit after a position, "" from the start. next is
	// opaque and "" at the end. A position not of this list is PAGE_TOKEN_INVALID.
	DeadLetters(ctx context.Context, after string, limit int) (items []*v1.DeadLetter, next string, err error)
	// DeadLetter looks whether a document was given up: DEAD_LETTER_NOT_FOUND if not.
	DeadLetter(ctx context.Context, tenant, kb, document string) error
	// Resume ends the pause of a restored or copied cluster, and reports whether it was paused.
	Resume(ctx context.Context) (bool, error)
}

// ActivationQuery selects active grains.
type ActivationQuery struct {
	Node, Tenant string // "" for all
	After        string // position of an earlier answer, "" from the start
	Limit        int
	SkipVacant   bool // omits the grains of knowledge bases that do not exist
}

// Stable reasons of health problems, part of the API.
const (
	HealthLeaseMissing     = "LEASE_MISSING"
	HealthMoving           = "PARTITIONS_MOVING"
	HealthStoreUnavailable = "STORE_UNAVAILABLE"
	HealthUnreachable      = "NODE_UNREACHABLE"
	HealthSick             = "NODE_SICK"
	HealthHandovers        = "HANDOVERS_PENDING"
	HealthDeadLetters      = "DEAD_LETTERS"
	HealthDependencyAway   = "DEPENDENCY_AWAY"
	HealthPaused           = "CLUSTER_PAUSED"
	HealthRewound          = "DATABASE_REWOUND"
	HealthGrainsFailing    = "GRAINS_FAILING"
)

// Stable reasons of advice, part of the API, beside those that the store gives.
const (
	AdvicePoolWaits      = "POOL_WAITS"
	AdviceConnections    = "CONNECTIONS_SHORT"
	AdviceAuditUnbounded = "AUDIT_UNBOUNDED"
	AdviceRerankingIdle  = "RERANKING_IDLE"
)

// Stable reasons of moves, part of the API.
const (
	MoveOverloaded = "OVERLOADED" // the node it leaves is
	MoveSick       = "SICK"       // the node it leaves is
	MoveHome       = "HOME"       // the table's node has capacity again
)
