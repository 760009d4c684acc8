package storeapi

import (
	"context"
	"time"
)

// WakeErasing is the key of the only wake-up that [Store.Erase] keeps, so that the remaining steps
// of an erasure are not forgotten.
const WakeErasing = "erase"

// Receipt is a stored erasure receipt. It outlives the journal of the grain that wrote it. It
// contains only ids and counts, and is not encrypted.
type Receipt struct {
	Name          string // unique inside the tenant
	KnowledgeBase string // id of the affected knowledge base, or ""
	// Cluster marks the receipt of a whole tenant, which is kept for operators after the tenant is erased.
	Cluster bool
	Time    time.Time
	Body    []byte // opaque to the store
}

// ReceiptRow is a receipt together with its tenant.
type ReceiptRow struct {
	Tenant string
	Receipt
}

// ReceiptQuery selects receipts.
type ReceiptQuery struct {
	Tenant        string // "" for all: only with Cluster, for operators
	Cluster       bool   // selects the receipts kept for operators instead of the tenant's
	KnowledgeBase string // "" for all
	NamePrefix    string // alphanumeric prefix of the name; not allowed with Cluster
	// After is exclusive. The zero value starts at the beginning.
	After ReceiptRow
	Limit int
}

// ReceiptStore reads the receipts that batches added.
type ReceiptStore interface {
	// Receipt reads one of the tenant's receipts, or returns ErrNotFound.
	Receipt(ctx context.Context, tenant, name string) (Receipt, error)
	// Receipts lists receipts in the order of (time, tenant, name).
	Receipts(ctx context.Context, q ReceiptQuery) ([]ReceiptRow, error)
}
