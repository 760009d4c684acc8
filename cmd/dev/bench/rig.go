package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"runtime"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/actors"
	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/models"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/cluster"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/sandbox"
	"granary.dev/granary/internal/waits"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/sealed"
)

// rig is one node without its gateway.
type rig struct {
	store *watchedStore
	pool  *sandbox.Pool

	node   *cluster.Node
	grains *actors.Grains
	waker  sync.WaitGroup
	cancel context.CancelFunc
}

// rigConfig holds the settings that differ between measurements.
type rigConfig struct {
	embedder  models.Embedder
	onEvent   func(storeapi.Identity, storeapi.Event) // called after each commit; must be fast
	slots     *sched.Slots                            // nil creates new ones
	trimAfter time.Duration                           // 0 disables trimming
}

const never = 24 * time.Hour

// newRig opens a new store and the parse pool. The cleanup of e closes them.
func (e *env) newRig(ctx context.Context, c rigConfig) (*rig, error) {
	store, dir, err := e.openStore(ctx)
	if err != nil {
		return nil, err
	}
	pool, err := sandbox.NewPool(sandbox.Config{CacheDir: dir})
	if err != nil {
		return nil, err
	}
	r := &rig{store: &watchedStore{Store: store, onEvent: c.onEvent}, pool: pool}
	e.onExit(func() error { return errors.Join(r.stop(context.WithoutCancel(ctx)), pool.Close()) })
	return r, nil
}

// onNode runs f on a new node that has the given knowledge bases.
func (e *env) onNode(ctx context.Context, c rigConfig, kbs []kbRef, f func(*rig) error) (err error) {
	defer func() { err = errors.Join(err, e.cleanUp()) }()
	r, err := e.newRig(ctx, c)
	if err != nil {
		return err
	}
	if err := r.start(ctx, c); err != nil {
		return err
	}
	err = inParallel(connections, len(kbs), func(i int) error {
		_, err := r.callKB(ctx, kbs[i], &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_Create{
			Create: &granaryv1.CreateKnowledgeBaseRequest{KnowledgeBaseId: kbs[i].id}}})
		return err
	})
	if err != nil {
		return err
	}
	return f(r)
}

// start starts grains and their cluster node, as cmd/internal/node does.
func (r *rig) start(ctx context.Context, c rigConfig) error {
	logger := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	ask := &asker{}
	r.grains = actors.New(actors.Config{
		Node:   "bench",
		Asker:  ask,
		Logger: logger,
		Tier:   settings.TierEnterprise,
		Storage: actors.Storage{
			Store:     r.store,
			Rewriter:  r.store,
			Blobs:     r.store,
			Chunks:    r.store,
			Counters:  r.store,
			Receipts:  r.store,
			Directory: r.store,
			TTLStore:  r.store,
		},
		Ingestion: actors.Ingestion{
			Parser: &parser{pool: r.pool},
			Slots:  cmp.Or(c.slots, sched.NewSlots(waits.ProcessingSlot, runtime.GOMAXPROCS(0))),
		},
		Models: actors.Models{Embedder: c.embedder},
	})
	var err error
	r.node, err = cluster.New(cluster.Config{
		Name:          "bench",
		Logger:        logger,
		TrimAfter:     cmp.Or(c.trimAfter, never),
		IdleTimeout:   never,
		SweepInterval: 500 * time.Millisecond,
		DrainTimeout:  10 * time.Minute,
		Kinds: []cluster.Kind{{Name: grain.KindTenant, New: r.grains.New}, {
			Name: grain.KindKB,
			New:  r.grains.New,
		}},
	})
	if err != nil {
		return err
	}
	ask.node = r.node
	if err := r.node.Start(ctx); err != nil {
		return err
	}
	wakeCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	r.cancel = cancel
	r.waker.Go(func() { r.grains.Waker().Run(wakeCtx) })
	return nil
}

// stop shuts down what start started. The grains save their state.
func (r *rig) stop(ctx context.Context) error {
	if r.node == nil {
		return nil
	}
	r.cancel()
	r.waker.Wait()
	err := r.node.Stop(ctx)
	r.node = nil
	return errors.Join(err, r.grains.Wait(ctx))
}

// callKB calls a knowledge base, and converts an error in its reply to a Go error.
func (r *rig) callKB(ctx context.Context, kb kbRef, m *nodev1.KnowledgeBaseCall) (*nodev1.KnowledgeBaseReply, error) {
	m.Header = &nodev1.Header{Tenant: kb.tenant, Principal: "bench", Internal: true}
	got, err := (&asker{node: r.node}).Ask(ctx, grain.KindKB, kb.tenant, kb.id, m)
	if err != nil {
		return nil, err
	}
	reply, ok := got.(*nodev1.KnowledgeBaseReply)
	if !ok {
		return nil, fmt.Errorf("%T is not an answer of a knowledge base", got)
	}
	if e := reply.GetError(); e != nil {
		return nil, fmt.Errorf("%s: %s", e.GetReason(), e.GetMessage())
	}
	return reply, nil
}

// kbRef identifies a knowledge base.
type kbRef struct{ tenant, id string }

func kbRefs(n, tenants int) []kbRef {
	out := make([]kbRef, n)
	for i := range out {
		out[i] = kbRef{fmt.Sprint("tenant-", i%tenants), fmt.Sprint("kb-", i)}
	}
	return out
}

// add uploads a document as the gateway does: it stores the blob, and then calls the knowledge base.
func (r *rig) add(ctx context.Context, kb kbRef, n int, data []byte) error {
	info, err := putBlob(ctx, r.store.Store, kb.tenant, data)
	if err != nil {
		return err
	}
	_, err = r.callKB(ctx, kb, &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_AddDocument{
		AddDocument: &nodev1.AddDocument{
			Spec:   &granaryv1.DocumentSpec{KnowledgeBase: kb.id, DisplayName: fmt.Sprintf("report-%d.md", n)},
			Source: &nodev1.SourceRef{Blob: info.ID, SizeBytes: info.Size, Sha256: info.SHA256},
		}}})
	return err
}

// search fails if there is no hit.
func (r *rig) search(ctx context.Context, kb kbRef, req *granaryv1.SearchRequest) error {
	req.KnowledgeBase = kb.id
	reply, err := r.callKB(ctx, kb, &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_Search{Search: req}})
	if err == nil && len(reply.GetSearch().GetHits()) == 0 {
		err = fmt.Errorf("%v: no hit for %q", kb, req.GetQuery())
	}
	return err
}

// watchedStore calls onEvent for each committed event.
type watchedStore struct {
	*sealed.Store
	onEvent func(storeapi.Identity, storeapi.Event)
}

// Append implements storeapi.Store.
func (s *watchedStore) Append(ctx context.Context, f storeapi.Fence, b storeapi.Batch) error {
	err := s.Store.Append(ctx, f, b)
	if err == nil && s.onEvent != nil {
		for _, e := range b.Events {
			s.onEvent(f.Identity, e)
		}
	}
	return err
}

// asker routes calls between grains.
type asker struct{ node *cluster.Node }

// Ask implements grain.Asker. The cluster retries when a mailbox is full, and an error that remains ends the
// measurement.
func (a *asker) Ask(ctx context.Context, kind, tenant, id string, m proto.Message) (proto.Message, error) {
	return a.node.Ask(cluster.WithSafe(ctx), cluster.Identity{Kind: kind, Tenant: tenant, ID: id}, m)
}

// parser parses documents in worker processes.
type parser struct{ pool *sandbox.Pool }

// Parse implements ingest.Parser.
func (p *parser) Parse(ctx context.Context, r ingest.ParseRequest) (*pipeline.Parsed, error) {
	data, err := io.ReadAll(io.LimitReader(r.Body, r.Size+1))
	if err != nil {
		return nil, err
	}
	return p.pool.Parse(ctx, sandbox.Request{
		Name:      r.Name,
		MediaType: r.MediaType,
		Data:      bytes.NewReader(data),
		Size:      int64(len(data)),
	})
}
