package storeapi

import (
	"context"
	"time"
)

// Meter names something that a tenant consumes, and that is summed by day for billing. The names are stored.
type Meter string

// The meters. Those of calls are derived from access records, and the others arrive in a [MeterBatch].
const (
	MeterServedCalls  Meter = "served_calls"
	MeterRefusedCalls Meter = "refused_calls"
	MeterLimitedCalls Meter = "limited_calls" // the refused calls that exceeded a rate limit or a quota

	MeterAnswers Meter = "answers"

	MeterLLMInput        Meter = "llm_input_tokens"
	MeterLLMOutput       Meter = "llm_output_tokens"
	MeterLLMEstimated    Meter = "llm_estimated_tokens" // of calls for which the provider reported none
	MeterOwnLLMInput     Meter = "own_llm_input_tokens"
	MeterOwnLLMOutput    Meter = "own_llm_output_tokens"
	MeterOwnLLMEstimated Meter = "own_llm_estimated_tokens"

	MeterEmbeddedChunks    Meter = "embedded_chunks"
	MeterEmbeddedBytes     Meter = "embedded_bytes"
	MeterTranscribedMillis Meter = "transcribed_ms"
)

// Consumption is an amount that a tenant has consumed.
type Consumption struct {
	Tenant string
	// Began is when the work began. It decides the day, and whether the work was for an erased tenant of the same name.
	Began  time.Time
	Meter  Meter
	Amount int64
}

// ConsumptionFunc receives what tenants consume. It must not block.
type ConsumptionFunc func(Consumption)

// Record reports an amount, unless it is zero or f is nil.
func (f ConsumptionFunc) Record(tenant string, began time.Time, meter Meter, amount int64) {
	if f != nil && amount > 0 {
		f(Consumption{Tenant: tenant, Began: began, Meter: meter, Amount: amount})
	}
}

// MeterBatch is what one incarnation of a node has recorded since its previous batch.
type MeterBatch struct {
	Life     string // the incarnation
	Number   int64  // 1, 2, 3 … within Life
	Consumed []Consumption
}

// MeterDay is the sum of a meter on one day.
type MeterDay struct {
	Day    Day
	Meter  Meter
	Amount int64
}

// StoredBytes says how many bytes a grain stores from a day on.
type StoredBytes struct {
	Day   Day
	Bytes int64
}

// StoredBytesCounter is the [Counter] in which a store keeps a grain's last [StoredBytes]. Its epoch is the value
// before that.
const StoredBytesCounter = "stored-bytes"

// StorageChange is by how much the stored bytes grew or shrank on one day.
type StorageChange struct {
	Day   Day
	Bytes int64
}

// StorageHolder is a grain, and whether usage reports lack its bytes.
type StorageHolder struct {
	Identity Identity
	// Unrecorded is set for a knowledge base, or a tenant with files, that has never committed its [StoredBytes].
	Unrecorded bool
}

// BillingStore keeps meters and the history of storage. In its queries, the tenant "" selects all tenants, including
// erased ones.
type BillingStore interface {
	// AddMeters adds a batch, unless it has added that or a later one of the same life.
	AddMeters(ctx context.Context, b MeterBatch) error
	// Meters lists the sums of the days in [from, to], ordered by day and meter.
	Meters(ctx context.Context, tenant string, from, to Day) ([]MeterDay, error)
	// StorageChanges lists all changes up to a day, ordered by day. Their sum is what was stored at its end.
	StorageChanges(ctx context.Context, tenant string, to Day) ([]StorageChange, error)
	// StorageHolders lists the grains of all tenants in the order of (tenant, kind, id). after is exclusive.
	StorageHolders(ctx context.Context, after Identity, limit int) ([]StorageHolder, error)
}
