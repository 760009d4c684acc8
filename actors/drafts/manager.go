package drafts

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Config is what the drafts of a node share.
type Config struct {
	TTLStore storeapi.TTLStore
	Blobs    storeapi.BlobStore
	Chunks   storeio.ChunkLister
	Pipeline *ingest.Pipeline // parses sources as it parses documents
	Permits  *sched.PermitPool
	// AskTenant calls a tenant's grain. It separates the tenant's refusal from a failure to reach it.
	AskTenant func(ctx context.Context, tenant string, m *nodev1.TenantCall) (reply *nodev1.TenantReply, refusal, err error)
	Logger    *slog.Logger
	Now       func() time.Time
}

// Manager manages the drafts of one knowledge base. It is safe for concurrent use: one write lock
// serializes access to the drafts, and a change is stored before it is acknowledged.
type Manager struct {
	cfg    *Config
	id     storeapi.Identity
	scope  storeapi.Scope
	ctx    context.Context
	cancel context.CancelFunc

	writeLock *semaphore.Weighted // not a mutex, so that waiting honors a context
	store     draftStore          // guarded by writeLock, as are open and dirty
	open      map[string]*kb.Draft
	dirty     map[string]time.Time // drafts with unsaved readings, and since when

	mu       sync.Mutex
	readings map[string]*reading // sources being read, by draft and source
	cache    chunkCache
	garbage  []string // blobs that no draft needs any more
}

// NewManager returns the manager of a knowledge base's drafts. Call [Manager.Close] when the activation
// ends.
func NewManager(ctx context.Context, cfg *Config, id storeapi.Identity, scope storeapi.Scope) *Manager {
	m := &Manager{
		cfg:       cfg,
		id:        id,
		scope:     scope,
		writeLock: semaphore.NewWeighted(1),
		open:      make(map[string]*kb.Draft),
		readings:  make(map[string]*reading),
		dirty:     make(map[string]time.Time),
		cache:     chunkCache{summaries: make(map[chunkingKey]*chunkSummary)},
		store:     draftStore{shelf: cfg.TTLStore, tenant: scope.Tenant, uid: scope.UID, now: cfg.Now},
	}
	m.ctx, m.cancel = context.WithCancel(ctx)
	return m
}

// lock acquires the write lock. unlock is idempotent.
func (m *Manager) lock(ctx context.Context) (unlock func(), err error) {
	if err := m.writeLock.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	return sync.OnceFunc(func() { m.writeLock.Release(1) }), nil
}

// find returns a draft from memory or from the store. The caller holds the write lock.
func (m *Manager) find(ctx context.Context, id string) (*kb.Draft, error) {
	if existing := m.open[id]; existing != nil && existing.Expires.After(m.cfg.Now()) {
		return existing, nil
	}
	delete(m.open, id)
	existing, err := m.store.load(ctx, id)
	if err == nil {
		m.open[id] = existing
	}
	return existing, err
}

// save stores a changed draft. If that fails, it evicts the draft so that the next call reloads it.
func (m *Manager) save(ctx context.Context, draft *kb.Draft) error {
	err := m.store.save(ctx, draft)
	if err != nil {
		delete(m.open, draft.ID)
	}
	return err
}

// registerDraft registers a draft and its expiry time with the tenant. The zero time unregisters it. It
// returns the IDs of all drafts of the knowledge base.
func (m *Manager) registerDraft(ctx context.Context, draft string, until time.Time) ([]string, error) {
	q := &nodev1.HoldDraft{Uid: m.scope.UID, Draft: draft, ExpireTime: wire.Timestamp(until)}
	reply, refusal, err := m.cfg.AskTenant(
		ctx,
		m.id.Tenant,
		&nodev1.TenantCall{Operation: &nodev1.TenantCall_HoldDraft{HoldDraft: q}},
	)
	return reply.GetHeldDrafts().GetDrafts(), cmp.Or(err, refusal)
}

// Create creates a draft. A retry with the same idempotency key returns the same draft.
func (m Session) Create(
	ctx context.Context,
	r *granaryv1.CreateDraftRequest,
	principal, key string,
) (*nodev1.KnowledgeBaseReply, error) {
	if key != "" {
		sum := sha256.Sum256([]byte(principal + "\x00" + key))
		key = hex.EncodeToString(sum[:])
	}
	now := m.cfg.Now()
	draft := &kb.Draft{
		ID:      r.GetDraftId(),
		Name:    r.GetDisplayName(),
		Key:     key,
		Created: now,
		Expires: now.Add(cmp.Or(min(r.GetTtl().AsDuration(), kb.MaxDraftLife), kb.DefaultDraftLife)),
	}
	if draft.ID == "" {
		draft.ID = "d-" + strings.ToLower(cmp.Or(key, rand.Text()))[:10]
	}
	unlock, err := m.lock(ctx)
	if err != nil {
		return nil, err
	}
	defer unlock()
	switch existing, err := m.find(ctx, draft.ID); {
	case err == nil && key != "" && existing.Key == key:
		return m.draftReply(existing), nil
	case err == nil:
		return nil, apierror.Errorf(apierror.CodeAlreadyExists, apierror.ReasonDraftExists, "draft %q already exists",
			draft.ID)
	case !apierror.Is(err, apierror.ReasonDraftNotFound):
		return nil, err
	}
	if _, err := m.registerDraft(ctx, draft.ID, draft.Expires); err != nil {
		return nil, err
	}
	if err := m.save(ctx, draft); err != nil {
		return nil, err // the draft counts against the quota until it expires or a retry creates it
	}
	m.open[draft.ID] = draft
	return m.draftReply(draft), nil
}

// withDraft calls use with the write lock and the draft that find returns.
func (m *Manager) withDraft(ctx context.Context, id string, find func(context.Context, string) (*kb.Draft, error),
	use func(*kb.Draft) (*nodev1.KnowledgeBaseReply, error),
) (*nodev1.KnowledgeBaseReply, error) {
	unlock, err := m.lock(ctx)
	if err != nil {
		return nil, err
	}
	defer unlock()
	draft, err := find(ctx, id)
	if err != nil {
		return nil, err
	}
	return use(draft)
}

// Get returns a draft with its sources.
func (m Session) Get(ctx context.Context, r *granaryv1.GetDraftRequest) (*nodev1.KnowledgeBaseReply, error) {
	return m.withDraft(ctx, ID(r.GetName()), m.find, func(draft *kb.Draft) (*nodev1.KnowledgeBaseReply, error) {
		return m.draftReply(draft), nil
	})
}

// List returns all drafts, without their sources.
func (m Session) List(ctx context.Context) (*nodev1.KnowledgeBaseReply, error) {
	ids, err := m.registerDraft(ctx, "", time.Time{})
	if err != nil {
		return nil, err
	}
	unlock, err := m.lock(ctx)
	if err != nil {
		return nil, err
	}
	defer unlock()
	var drafts []*kb.Draft
	for _, id := range ids {
		draft, err := m.find(ctx, id)
		switch {
		case err == nil:
			drafts = append(drafts, draft.Without(m.hides))
		case !apierror.Is(err, apierror.ReasonDraftNotFound):
			return nil, err
		}
	}
	slices.SortFunc(drafts, func(a, b *kb.Draft) int {
		return cmp.Or(a.Created.Compare(b.Created), cmp.Compare(a.ID, b.ID))
	})
	out := &granaryv1.ListDraftsResponse{}
	for _, draft := range drafts {
		out.Drafts = append(out.Drafts, m.draftProto(draft))
	}
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Drafts{Drafts: out}}, nil
}

// Add adds a source to a draft, or replaces the source that it matches. room is the tenant's
// storage quota in bytes.
func (m Session) Add(
	ctx context.Context,
	id string,
	s *kb.DraftSource,
	room int64,
) (*nodev1.KnowledgeBaseReply, error) {
	return m.withDraft(ctx, id, m.find, func(draft *kb.Draft) (*nodev1.KnowledgeBaseReply, error) {
		replaced, err := draft.Put(s, room, m.hides)
		if err == nil {
			err = m.save(ctx, draft)
		}
		if err != nil {
			return nil, err
		}
		if replaced != nil {
			m.markGarbage(replaced)
		}
		return &nodev1.KnowledgeBaseReply{
			Result: &nodev1.KnowledgeBaseReply_DraftSource{DraftSource: &granaryv1.AddDraftSourceResponse{
				Source: m.sourceProto(id, s), Replaced: replaced != nil}},
		}, nil
	})
}

// Remove removes a source from a draft.
func (m Session) Remove(
	ctx context.Context,
	r *granaryv1.RemoveDraftSourceRequest,
) (*nodev1.KnowledgeBaseReply, error) {
	return m.withDraft(ctx, ID(r.GetName()), m.find, func(draft *kb.Draft) (*nodev1.KnowledgeBaseReply, error) {
		id := wire.ResourceID(r.GetName())
		if _, err := draft.Without(m.hides).Find(id); err != nil {
			return nil, err
		}
		removed, err := draft.Remove(id)
		if err == nil {
			err = m.save(ctx, draft)
		}
		if err != nil {
			return nil, err
		}
		m.markGarbage(removed)
		return wire.DoneReply(), nil
	})
}

// Delete deletes a draft with its sources.
func (m Session) Delete(ctx context.Context, r *granaryv1.DeleteDraftRequest) (*nodev1.KnowledgeBaseReply, error) {
	return m.withDraft(ctx, ID(r.GetName()), m.findWhole, func(draft *kb.Draft) (*nodev1.KnowledgeBaseReply, error) {
		if err := m.deleteDraft(ctx, draft); err != nil {
			return nil, err
		}
		m.markGarbage(draft.Sources...)
		return wire.DoneReply(), nil
	})
}

// deleteDraft deletes a draft from the store and unregisters it. If unregistering fails, the registration
// expires.
func (m *Manager) deleteDraft(ctx context.Context, draft *kb.Draft) error {
	delete(m.open, draft.ID)
	if err := m.store.drop(ctx, draft); err != nil {
		return err
	}
	if _, err := m.registerDraft(ctx, draft.ID, time.Time{}); err != nil {
		m.cfg.Logger.Warn("failed to unregister a deleted draft; it counts against the quota until it expires",
			"grain", m.id.String(), "error", err)
	}
	return nil
}

// erase deletes a draft and its blobs. The knowledge base must have no documents that could own them.
func (m *Manager) erase(ctx context.Context, id string) error {
	draft, err := m.find(ctx, id)
	switch {
	case apierror.Is(err, apierror.ReasonDraftNotFound):
		_, err = m.registerDraft(ctx, id, time.Time{})
		return err
	case err != nil:
		return err
	}
	m.markGarbage(draft.Sources...)
	for _, blob := range m.TakeGarbage() {
		if err := m.cfg.Blobs.DeleteBlob(ctx, m.id.Tenant, blob); err != nil {
			return err
		}
	}
	if err := m.store.drop(ctx, draft); err != nil {
		return err
	}
	_, err = m.registerDraft(ctx, id, time.Time{})
	return err
}

// markGarbage queues the blobs of sources that no draft contains any more.
func (m *Manager) markGarbage(sources ...*kb.DraftSource) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, s := range sources {
		if s.Source.Blob != "" {
			m.garbage = append(m.garbage, s.Source.Blob)
		}
		if s.Reading != nil && s.Reading.Blob != "" {
			m.garbage = append(m.garbage, s.Reading.Blob)
		}
	}
}

// TakeGarbage returns and clears the list of blobs that no draft needs. The caller deletes those that no
// document owns.
func (m *Manager) TakeGarbage() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	removed := m.garbage
	m.garbage = nil
	return removed
}

// WithCaller returns a context that ends when the manager is closed or the caller's context ends.
func (m *Manager) WithCaller(caller context.Context) (context.Context, func()) {
	ctx, cancel := context.WithCancel(m.ctx)
	if deadline, ok := caller.Deadline(); ok {
		ctx, cancel = context.WithDeadline(m.ctx, deadline)
	}
	stop := context.AfterFunc(caller, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}

// ReplyFor converts the result of a draft operation into the reply to the caller.
func (m *Manager) ReplyFor(c grain.Call, r *nodev1.KnowledgeBaseReply, err error) (*nodev1.KnowledgeBaseReply, error) {
	_, isDomainError := errors.AsType[*apierror.Error](err)
	switch {
	case err == nil:
		return r, nil
	case isDomainError && !grain.IsUnapplied(err):
		return wire.ErrorReply(err), nil
	case c.Context().Err() != nil:
		return nil, c.Context().Err()
	case m.ctx.Err() != nil:
		return nil, grain.MovedError()
	case errors.Is(err, storeapi.ErrFull):
		return wire.ErrorReply(apierror.StoreFullError()), nil
	case errors.Is(err, storeapi.ErrBucketUnavailable):
		return wire.ErrorReply(apierror.BucketUnavailableError()), nil
	}
	m.cfg.Logger.Warn("failed to read or write drafts", "grain", m.id.String(), "error", err)
	return wire.ErrorReply(apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable,
		"drafts are temporarily unavailable; try again").After(time.Second)), nil
}

// EraseAll deletes the drafts of a deleted knowledge base and their sources. No operation on them may be
// in progress.
func EraseAll(ctx context.Context, cfg *Config, owner storeapi.Identity, scope storeapi.Scope) error {
	m := NewManager(ctx, cfg, owner, scope)
	defer m.cancel()
	ids, err := m.registerDraft(ctx, "", time.Time{})
	for _, id := range ids {
		if err == nil {
			err = m.erase(ctx, id)
		}
	}
	return err
}

// Context returns a context that ends when the manager is closed.
func (m *Manager) Context() context.Context { return m.ctx }

// Close cancels all work on drafts.
func (m *Manager) Close() { m.cancel() }
