package grain

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// idempotencyTTL is how long a keyed request is remembered.
const idempotencyTTL = 72 * time.Hour

// keyedCall is a change that carries an idempotency key. It is answered once; then
// those that came later under its key try in turn.
type keyedCall struct {
	Call
	core *Core
	key  journal.IdempotencyKey
	hash string // of what is asked
	told atomic.Bool
	gone atomic.Bool // the activation does not wait for the answer any more
}

// Reply implements call, on any goroutine.
func (k *keyedCall) Reply(m proto.Message, err error) {
	if k.told.Swap(true) {
		return
	}
	k.Call.Reply(m, err)
	if !k.gone.Load() {
		k.core.Tell(&answeredKeyMsg{k})
	}
}

// usedKey is an idempotency key in use.
type usedKey struct {
	owner   *keyedCall
	queued  bool   // what becomes of the owner is its commit's to tell
	waiting []Call // came later
}

type (
	answeredKeyMsg struct{ call *keyedCall }
	foundKeyMsg    struct {
		call  *keyedCall
		serve func(Call)
		fence journal.Fence // it was looked up under
		rec   journal.Idempotency
		ok    bool
		err   error
	}
)

func IdempotencyKey(h *nodev1.Header) journal.IdempotencyKey {
	return journal.IdempotencyKey{Principal: h.GetPrincipal(), Method: h.GetMethod(), Key: h.GetIdempotencyKey()}
}

// ServeOnce has serve carry a change out. One that has a key, and was applied under it, is
// answered as it was. hash identifies what is asked.
func (c *Core) ServeOnce(cl Call, h *nodev1.Header, hash func() string, serve func(Call)) {
	if h.GetIdempotencyKey() == "" || c.broken != nil {
		serve(cl)
		return
	}
	key := IdempotencyKey(h)
	if u := c.keyed[key]; u != nil {
		u.waiting = append(u.waiting, cl)
		return
	}
	k := &keyedCall{Call: cl, core: c, key: key, hash: hash()}
	if c.keyed == nil {
		c.keyed = make(map[journal.IdempotencyKey]*usedKey)
	}
	c.keyed[key] = &usedKey{owner: k}
	if !c.owned { // nobody ever wrote, so there is no record
		serve(k)
		return
	}
	fence := c.fence
	go func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(cl.Context()), CommitTimeout)
		defer cancel()
		rec, ok, err := c.cfg.Store.FindIdempotency(ctx, fence, key)
		c.Tell(&foundKeyMsg{call: k, serve: serve, fence: fence, rec: rec, ok: ok, err: err})
	}()
}

func (c *Core) foundKey(ctx actor.Context, m *foundKeyMsg) {
	switch {
	case m.call.told.Load():
	case !c.CanDecide() || m.fence != c.fence:
		m.call.Reply(nil, MovedError()) // nothing of it was decided
	case errors.Is(m.err, journal.ErrFenced):
		m.call.Reply(nil, MovedError())
		c.LoseOwnership(ctx)
	case m.err != nil:
		m.call.Reply(nil, commitError(m.err))
	case m.ok:
		m.call.Reply(c.recorded(m.rec, m.call.hash), nil)
	default:
		m.serve(m.call)
	}
}

// RecordReply puts the answer of a keyed call into the commit of its events.
func (c *Core) RecordReply(w *Write, cl Call, reply proto.Message) {
	k, ok := cl.(*keyedCall)
	if !ok {
		return
	}
	if u := c.keyed[k.key]; u != nil && u.owner == k {
		u.queued = true
	}
	if data, err := proto.Marshal(reply); err == nil {
		w.idem = &journal.Idempotency{IdempotencyKey: k.key, RequestHash: k.hash, Response: data, Expires: c.cfg.Now().Add(idempotencyTTL)}
	}
	w.replay = func(rec journal.Idempotency) { k.Reply(c.recorded(rec, k.hash), nil) }
}

// answeredKey lets those that waited for a key try in turn.
func (c *Core) answeredKey(m *answeredKeyMsg) {
	u := c.keyed[m.call.key]
	if u == nil || u.owner != m.call {
		return
	}
	delete(c.keyed, m.call.key)
	for _, cl := range u.waiting {
		c.serveOrPark(cl)
	}
}

// refuseKeyed tells those under keys whose decision is not on its way that there is none.
func (c *Core) refuseKeyed() {
	keyed := c.keyed
	c.keyed = nil
	for _, u := range keyed {
		u.owner.gone.Store(true)
		if !u.queued {
			u.owner.Reply(nil, MovedError())
		}
		for _, cl := range u.waiting {
			cl.Reply(nil, MovedError())
		}
	}
}

// recorded is the answer to a request that was applied before.
func (c *Core) recorded(rec journal.Idempotency, hash string) proto.Message {
	if rec.RequestHash != hash {
		return c.grain.Refusal(kb.Errorf(kb.CodeInvalidArgument, kb.ReasonIdempotencyMisuse, "the idempotency key was used for a different request"))
	}
	unreadable := c.grain.Refusal(kb.Errorf(kb.CodeInternal, kb.ReasonInternal, "the stored response cannot be read"))
	r := unreadable.ProtoReflect().New().Interface()
	if proto.Unmarshal(rec.Response, r) != nil {
		return unreadable
	}
	return r
}

// MessageHash identifies a message.
func MessageHash(m proto.Message) string {
	data, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	if err != nil {
		return ""
	}
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}
