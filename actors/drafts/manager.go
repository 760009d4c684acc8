package drafts

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"log/slog"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Config is what the drafts of a node share.
type Config struct {
	Shelf    journal.Shelf
	Blobs    journal.BlobStore
	Chunks   journal.ChunkStore
	Pipeline *ingest.Pipeline // parses sources as it parses documents
	Permits  *sched.PermitPool
	// AskTenant calls a tenant's grain. It separates the tenant's refusal from a failure to reach it.
	AskTenant func(ctx context.Context, tenant string, m *nodev1.TenantCall) (reply *nodev1.TenantReply, refusal, err error)
	Logger    *slog.Logger
	Now       func() time.Time
}

// Manager is where the drafts of one knowledge base are worked at. Who changes one has the
// turn; what is changed is on the shelf before anybody is answered.
type Manager struct {
	cfg   *Config
	id    journal.Identity
	scope journal.Scope
	ctx   context.Context
	end   context.CancelFunc

	turn  chan struct{} // has a token while nobody changes a draft
	store draftStore    // with the turn
	open  map[string]*kb.Draft

	mu       sync.Mutex
	readings map[string]*reading // under way, by what is read
	cuts     cuts
	dirty    map[string]time.Time // drafts with readings that are not saved, and when they last were
	garbage  []string             // blobs that no draft needs any more
}

func NewManager(ctx context.Context, deps *Config, id journal.Identity, scope journal.Scope) *Manager {
	d := &Manager{cfg: deps, id: id, scope: scope, turn: make(chan struct{}, 1), open: make(map[string]*kb.Draft), readings: make(map[string]*reading),
		dirty: make(map[string]time.Time), cuts: cuts{of: make(map[cutKey]*cut)},
		store: draftStore{shelf: deps.Shelf, tenant: scope.Tenant, uid: scope.UID, now: deps.Now}}
	d.ctx, d.end = context.WithCancel(ctx)
	d.turn <- struct{}{}
	return d
}

// take waits for the turn; the returned function gives it back, and may be called twice.
func (d *Manager) take(ctx context.Context) (give func(), err error) {
	select {
	case <-d.turn:
		return sync.OnceFunc(func() { d.turn <- struct{}{} }), nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// find gives a draft to who has the turn.
func (d *Manager) find(ctx context.Context, id string) (*kb.Draft, error) {
	if there := d.open[id]; there != nil && there.Expires.After(d.cfg.Now()) {
		return there, nil
	}
	delete(d.open, id)
	there, err := d.store.load(ctx, id)
	if err == nil {
		d.open[id] = there
	}
	return there, err
}

// save keeps a changed draft. One that cannot be kept is read again by who needs it next.
func (d *Manager) save(ctx context.Context, draft *kb.Draft) error {
	err := d.store.save(ctx, draft)
	if err != nil {
		delete(d.open, draft.ID)
	}
	return err
}

// hold tells the tenant of a draft and until when it is, the zero time: no more. It gives
// the ids of all that the knowledge base has.
func (d *Manager) hold(ctx context.Context, draft string, until time.Time) ([]string, error) {
	q := &nodev1.HoldDraft{Uid: d.scope.UID, Draft: draft}
	if !until.IsZero() {
		q.ExpireTime = timestamppb.New(until)
	}
	reply, refusal, err := d.cfg.AskTenant(ctx, d.id.Tenant, &nodev1.TenantCall{Operation: &nodev1.TenantCall_HoldDraft{HoldDraft: q}})
	return reply.GetHeldDrafts().GetDrafts(), cmp.Or(err, refusal)
}

// Create begins a draft. The same request again finds the one that it made.
func (d *Manager) Create(ctx context.Context, r *granaryv1.CreateDraftRequest, principal, key string) (*nodev1.KnowledgeBaseReply, error) {
	if key != "" {
		sum := sha256.Sum256([]byte(principal + "\x00" + key))
		key = hex.EncodeToString(sum[:])
	}
	now := d.cfg.Now()
	draft := &kb.Draft{ID: r.GetDraftId(), Name: r.GetDisplayName(), Key: key, Created: now,
		Expires: now.Add(cmp.Or(min(r.GetTtl().AsDuration(), kb.MaxDraftLife), kb.DefaultDraftLife))}
	if draft.ID == "" {
		draft.ID = "d-" + strings.ToLower(cmp.Or(key, rand.Text()))[:10]
	}
	give, err := d.take(ctx)
	if err != nil {
		return nil, err
	}
	defer give()
	switch there, err := d.find(ctx, draft.ID); {
	case err == nil && key != "" && there.Key == key:
		return d.shown(there), nil
	case err == nil:
		return nil, kb.Errorf(kb.CodeAlreadyExists, kb.ReasonDraftExists, "there is a draft %q", draft.ID)
	case !kb.Is(err, kb.ReasonDraftNotFound):
		return nil, err
	}
	if _, err := d.hold(ctx, draft.ID, draft.Expires); err != nil {
		return nil, err
	}
	if err := d.save(ctx, draft); err != nil {
		return nil, err // it counts until its time is over, or until it is made after all
	}
	d.open[draft.ID] = draft
	return d.shown(draft), nil
}

func (d *Manager) Get(ctx context.Context, r *granaryv1.GetDraftRequest) (*nodev1.KnowledgeBaseReply, error) {
	give, err := d.take(ctx)
	if err != nil {
		return nil, err
	}
	defer give()
	draft, err := d.find(ctx, ID(r.GetName()))
	if err != nil {
		return nil, err
	}
	return d.shown(draft), nil
}

// List gives all drafts there are, without their sources.
func (d *Manager) List(ctx context.Context) (*nodev1.KnowledgeBaseReply, error) {
	ids, err := d.hold(ctx, "", time.Time{})
	if err != nil {
		return nil, err
	}
	give, err := d.take(ctx)
	if err != nil {
		return nil, err
	}
	defer give()
	var drafts []*kb.Draft
	for _, id := range ids {
		draft, err := d.find(ctx, id)
		switch {
		case err == nil:
			drafts = append(drafts, draft)
		case !kb.Is(err, kb.ReasonDraftNotFound):
			return nil, err
		}
	}
	slices.SortFunc(drafts, func(a, b *kb.Draft) int { return cmp.Or(a.Created.Compare(b.Created), cmp.Compare(a.ID, b.ID)) })
	out := &granaryv1.ListDraftsResponse{}
	for _, draft := range drafts {
		out.Drafts = append(out.Drafts, d.draftProto(draft))
	}
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Drafts{Drafts: out}}, nil
}

// Add puts a source into a draft.
func (d *Manager) Add(ctx context.Context, id string, s *kb.DraftSource, room int64) (*nodev1.KnowledgeBaseReply, error) {
	give, err := d.take(ctx)
	if err != nil {
		return nil, err
	}
	defer give()
	draft, err := d.find(ctx, id)
	if err != nil {
		return nil, err
	}
	replaced, err := draft.Put(s, room)
	if err == nil {
		err = d.save(ctx, draft)
	}
	if err != nil {
		return nil, err
	}
	if replaced != nil {
		d.leave(replaced)
	}
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_DraftSource{DraftSource: &granaryv1.AddDraftSourceResponse{
		Source: d.sourceProto(id, s), Replaced: replaced != nil}}}, nil
}

func (d *Manager) Remove(ctx context.Context, r *granaryv1.RemoveDraftSourceRequest) (*nodev1.KnowledgeBaseReply, error) {
	give, err := d.take(ctx)
	if err != nil {
		return nil, err
	}
	defer give()
	draft, err := d.find(ctx, ID(r.GetName()))
	if err != nil {
		return nil, err
	}
	gone, err := draft.Remove(wire.DocumentID(r.GetName()))
	if err == nil {
		err = d.save(ctx, draft)
	}
	if err != nil {
		return nil, err
	}
	d.leave(gone)
	return wire.DoneReply(), nil
}

// Discard deletes a draft with its sources.
func (d *Manager) Discard(ctx context.Context, r *granaryv1.DeleteDraftRequest) (*nodev1.KnowledgeBaseReply, error) {
	give, err := d.take(ctx)
	if err != nil {
		return nil, err
	}
	defer give()
	draft, err := d.find(ctx, ID(r.GetName()))
	if err == nil {
		err = d.forget(ctx, draft)
	}
	if err != nil {
		return nil, err
	}
	d.leave(draft.Sources...)
	return wire.DoneReply(), nil
}

// forget takes a draft off the shelf, and has the tenant count it no more; if that fails,
// its time ends it there.
func (d *Manager) forget(ctx context.Context, draft *kb.Draft) error {
	delete(d.open, draft.ID)
	if err := d.store.drop(ctx, draft); err != nil {
		return err
	}
	if _, err := d.hold(ctx, draft.ID, time.Time{}); err != nil {
		d.cfg.Logger.Warn("a draft that is gone counts until its time is over", "grain", d.id.String(), "error", err)
	}
	return nil
}

// erase removes a draft with all it has, of a knowledge base that has no documents any more.
func (d *Manager) erase(ctx context.Context, id string) error {
	draft, err := d.find(ctx, id)
	switch {
	case kb.Is(err, kb.ReasonDraftNotFound):
		_, err = d.hold(ctx, id, time.Time{})
		return err
	case err != nil:
		return err
	}
	d.leave(draft.Sources...)
	for _, blob := range d.TakeGarbage() {
		if err := d.cfg.Blobs.DeleteBlob(ctx, d.id.Tenant, blob); err != nil {
			return err
		}
	}
	if err := d.store.drop(ctx, draft); err != nil {
		return err
	}
	_, err = d.hold(ctx, id, time.Time{})
	return err
}

// leave notes that sources are in no draft any more.
func (d *Manager) leave(sources ...*kb.DraftSource) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, s := range sources {
		if s.Source.Blob != "" {
			d.garbage = append(d.garbage, s.Source.Blob)
		}
		if s.Reading != nil && s.Reading.Blob != "" {
			d.garbage = append(d.garbage, s.Reading.Blob)
		}
	}
}

func (d *Manager) TakeGarbage() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	gone := d.garbage
	d.garbage = nil
	return gone
}

// ID takes the id of a draft out of its name, or out of that of one of its sources.
func ID(name string) string {
	_, rest, _ := strings.Cut(name, "/drafts/")
	id, _, _ := strings.Cut(rest, "/")
	return id
}

func (d *Manager) draftName(id string) string { return wire.KBName(d.id.ID) + "/drafts/" + id }

// shown is a draft as clients see it.
func (d *Manager) shown(draft *kb.Draft) *nodev1.KnowledgeBaseReply {
	out := d.draftProto(draft)
	for _, s := range draft.Sources {
		out.Sources = append(out.Sources, d.sourceProto(draft.ID, s))
	}
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Draft{Draft: out}}
}

func (d *Manager) draftProto(draft *kb.Draft) *granaryv1.Draft {
	return &granaryv1.Draft{Name: d.draftName(draft.ID), DisplayName: draft.Name, CreateTime: wire.Timestamp(draft.Created), ExpireTime: wire.Timestamp(draft.Expires),
		SourceCount: int32(len(draft.Sources)), SizeBytes: draft.Size()}
}

func (d *Manager) sourceProto(draft string, s *kb.DraftSource) *granaryv1.DraftSource {
	out := &granaryv1.DraftSource{Name: d.draftName(draft) + "/sources/" + s.ID, DisplayName: s.Name, Origin: cmp.Or(s.Origin, s.Source.URL),
		DocumentId: s.Document, SizeBytes: s.Source.Size, Sha256: s.Source.SHA256, SourceUrl: s.Source.URL, MediaType: s.MediaType}
	if r := s.Reading; r != nil {
		out.Read = r.Error == nil
		out.MediaType, out.Language, out.Title, out.Pages = cmp.Or(r.Content.MediaType, s.MediaType), r.Content.Language, r.Content.Title, int32(r.Content.Pages)
		out.Warnings, out.TextBytes, out.Error = r.Content.Warnings, r.Text, wire.DocumentErrorProto(r.Error, time.Time{})
	}
	return out
}

// WithCaller gives a context that ends with the desk and with a caller's.
func (d *Manager) WithCaller(caller context.Context) (context.Context, func()) {
	ctx, cancel := context.WithCancel(d.ctx)
	if end, ok := caller.Deadline(); ok {
		ctx, cancel = context.WithDeadline(d.ctx, end)
	}
	stop := context.AfterFunc(caller, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}

// Guard turns a panic into an error: it costs one call.
func (d *Manager) Guard(work func() (*nodev1.KnowledgeBaseReply, error)) (r *nodev1.KnowledgeBaseReply, err error) {
	defer func() {
		if p := recover(); p != nil {
			d.cfg.Logger.Error("work on a draft crashed", "reason", p, "stack", string(debug.Stack()))
			r, err = nil, grain.InternalError()
		}
	}()
	return work()
}

// ReplyFor is what a caller hears of a result.
func (d *Manager) ReplyFor(c grain.Call, r *nodev1.KnowledgeBaseReply, err error) (*nodev1.KnowledgeBaseReply, error) {
	_, told := errors.AsType[*kb.Error](err)
	switch {
	case err == nil:
		return r, nil
	case told && !grain.IsUnapplied(err):
		return wire.ErrorReply(err), nil
	case c.Context().Err() != nil:
		return nil, c.Context().Err()
	case d.ctx.Err() != nil:
		return nil, grain.MovedError()
	case errors.Is(err, journal.ErrFull):
		return wire.ErrorReply(kb.StoreFullError()), nil
	}
	d.cfg.Logger.Warn("drafts cannot be read or written", "grain", d.id.String(), "error", err)
	return wire.ErrorReply(kb.Errorf(kb.CodeUnavailable, kb.ReasonUnavailable, "drafts cannot be reached now; try again").After(time.Second)), nil
}

// EraseAll removes the drafts of a deleted knowledge base and their sources. No work on them may
// be under way.
func EraseAll(ctx context.Context, deps *Config, owner journal.Identity, scope journal.Scope) error {
	d := NewManager(ctx, deps, owner, scope)
	defer d.end()
	ids, err := d.hold(ctx, "", time.Time{})
	for _, id := range ids {
		if err == nil {
			err = d.erase(ctx, id)
		}
	}
	return err
}

// Context returns a context that ends when the manager is closed.
func (d *Manager) Context() context.Context { return d.ctx }

// Close cancels all work on drafts.
func (d *Manager) Close() { d.end() }
