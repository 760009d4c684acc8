// Package restore copies one tenant or knowledge base from the store of a backup into a running
// cluster, under the same or a new name. It reads and writes through the encrypting stores, because
// stored values are bound to their keys and names. Nothing is parsed or embedded again.
//
// A tenant gets its settings and access in one commit of its grain. A knowledge base gets its whole
// journal, so its history is preserved:
//
//  1. Its grain reserves the name and lends its fence.
//  2. The creation event is written with [kb.RestoreMarker], and a wake-up row.
//  3. Sources, chunks, vectors, the index and the remaining events are copied.
//  4. One commit removes the marker, and the grain reloads.
//
// Erasures and revocations that the cluster has made since the backup are applied again before step 4; see since.go.
// So are the deletions that it acknowledges while the restore runs; see deletions.go and late.go.
// After a full restore, [Replay] takes them from a newer backup.
//
// Until step 4 the knowledge base is invisible. A grain that loads the marker erases it, so an
// interrupted restore leaves no partial knowledge base.
package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/event"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Store is what a restore uses of both stores.
type Store interface {
	storeapi.Store
	storeapi.BlobStore
	storeapi.ChunkStore
	storeapi.FileStore
	storeapi.ReceiptStore
}

// Config describes one restore.
type Config struct {
	From, To Store
	Asker    grain.Asker
	// Header is the operator's internal header, with the target tenant.
	Header *nodev1.Header
	// SourceTenant is the tenant in From.
	SourceTenant string
	// Models lists the embedding models that have vectors in From.
	Models []string
	// DefaultTier applies to a tenant that has none of its own.
	DefaultTier settings.Tier
	// BringBack names the items to restore although they were erased or revoked since; "*" means all,
	// and "*/metadata" the metadata of all documents.
	BringBack []string
	// AcceptsKey reports whether this server issued an API key id for the target tenant.
	AcceptsKey func(id string) bool
}

// job is one running restore.
type job struct {
	Config
	id     string // makes the calls to grains idempotent
	result *granaryv1.RestoreBackupResponse

	erased       map[string]time.Time        // by target: the last deletion since the backup
	oldReceipts  map[string]bool             // by name: those of erasures that precede the backup
	holders      *holders                    // of the ids of erased users; may be nil
	positions    map[storeapi.Identity]int64 // how far each journal of the cluster was searched for deletions
	isTenantLost bool                        // the cluster lacks the source tenant's history, and the result says so

	copies    []*restoredCopy // the knowledge bases that are published
	lateFiles []string        // ids of the files that were deleted while the restore ran

	broughtBack sync.Map // the names in BringBack that have matched an item

	mu         sync.Mutex      // guards result.Withheld and addedFiles
	addedFiles map[string]bool // by id
}

const (
	// askPatience is how long a call is retried while its grain is unavailable or busy.
	askPatience = 30 * time.Second
	askBackoff  = 100 * time.Millisecond
	pageSize    = 256
)

func (j *job) tenant() string { return j.Header.GetTenant() }

func (j *job) warn(format string, args ...any) {
	j.result.Warnings = append(j.result.Warnings, fmt.Sprintf(format, args...))
}

// header returns the header of a call. A step that is not empty becomes its idempotency key.
func (j *job) header(step string) *nodev1.Header {
	h := proto.CloneOf(j.Header)
	h.Remaining, h.IdempotencyKey = nil, ""
	if step != "" {
		h.IdempotencyKey = j.id + "/" + step
	}
	return h
}

func (j *job) askTenant(ctx context.Context, step string, m *nodev1.TenantCall) (*nodev1.TenantReply, error) {
	m.Header = j.header(step)
	return ask[*nodev1.TenantReply](ctx, j, grain.KindTenant, j.tenant(), m)
}

func (j *job) askKnowledgeBase(
	ctx context.Context,
	id string,
	m *nodev1.KnowledgeBaseCall,
) (*nodev1.KnowledgeBaseReply, error) {
	m.Header = j.header("")
	return ask[*nodev1.KnowledgeBaseReply](ctx, j, grain.KindKB, id, m)
}

func ask[Reply interface{ GetError() *nodev1.Error }](
	ctx context.Context,
	j *job,
	kind, id string,
	m proto.Message,
) (Reply, error) {
	for start := time.Now(); ; {
		callCtx, cancel := context.WithTimeout(ctx, askPatience)
		message, err := j.Asker.Ask(callCtx, kind, j.tenant(), id, m)
		cancel()
		reply, _ := message.(Reply)
		err = cmp.Or(err, wire.ErrorOf(reply.GetError()))
		e, _ := errors.AsType[*apierror.Error](err)
		if e == nil || e.Code != apierror.CodeUnavailable && e.Reason != apierror.ReasonBusy ||
			time.Since(start) > askPatience {
			return reply, err
		}
		if err := grain.Sleep(ctx, askBackoff); err != nil {
			return reply, err
		}
	}
}

// replay visits the events of a journal after a position, and verifies their hash chain.
func replay(
	ctx context.Context,
	store Store,
	id storeapi.Identity,
	chain storeapi.Chain,
	visit func(storeapi.Event) error,
) error {
	for {
		page, err := store.Events(ctx, id, chain.Seq, pageSize)
		if err != nil || len(page) == 0 {
			return err
		}
		for _, e := range page {
			if err := chain.Follow(id, e); err != nil {
				return err
			}
			if err := visit(e); err != nil {
				return err
			}
		}
	}
}

// fold reads a grain's state from a store. It calls load with the snapshot, if there is one, and then apply.
func fold(
	ctx context.Context,
	store Store,
	id storeapi.Identity,
	load func([]byte) error,
	apply func(storeapi.Event, kb.Event) error,
) error {
	var snapshot storeapi.Snapshot
	err := grain.ErrPartMissing
	for try := 0; try < 5 && errors.Is(err, grain.ErrPartMissing); try++ {
		if snapshot, err = store.LoadSnapshot(ctx, id); err == nil {
			err = load(snapshot.State)
		}
	}
	if err != nil && !errors.Is(err, storeapi.ErrNotFound) {
		return err
	}
	return replayDecoded(ctx, store, id, storeapi.Chain{Seq: snapshot.Seq, Hash: snapshot.Hash}, apply)
}

// replayDecoded is replay with each event decoded.
func replayDecoded(
	ctx context.Context,
	store Store,
	id storeapi.Identity,
	chain storeapi.Chain,
	apply func(storeapi.Event, kb.Event) error,
) error {
	return replay(ctx, store, id, chain, func(e storeapi.Event) error {
		event, err := event.Decode(e.Type, e.Data)
		if err != nil {
			return err
		}
		return apply(e, event)
	})
}
