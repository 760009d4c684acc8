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

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// idempotencyTTL is how long an idempotency key is remembered.
const idempotencyTTL = 72 * time.Hour

// A keyedCall is a write with an idempotency key. Once it is answered, later calls with the same key are
// served in order.
type keyedCall struct {
	Call
	core     *Core
	key      storeapi.IdempotencyKey
	hash     string // of the request
	replied  atomic.Bool
	detached atomic.Bool // the activation no longer waits for the reply
}

// Reply implements [Call]. It is safe on any goroutine.
func (k *keyedCall) Reply(m proto.Message, err error) {
	if k.replied.Swap(true) {
		return
	}
	k.Call.Reply(m, err)
	if !k.detached.Load() {
		k.core.Tell(&keyAnsweredMsg{k})
	}
}

// usedKey is an idempotency key whose call is in progress.
type usedKey struct {
	owner   *keyedCall
	queued  bool   // the owner's write is queued, so its commit will reply
	waiting []Call // later calls with the same key
}

type (
	keyAnsweredMsg struct{ call *keyedCall }
	keyFoundMsg    struct {
		call  *keyedCall
		serve func(Call)
		fence storeapi.Fence // used for the lookup
		rec   storeapi.Idempotency
		ok    bool
		err   error
	}
)

// IdempotencyKey returns the key of a call, scoped to its principal and method.
func IdempotencyKey(h *nodev1.Header) storeapi.IdempotencyKey {
	return storeapi.IdempotencyKey{Principal: h.GetPrincipal(), Method: h.GetMethod(), Key: h.GetIdempotencyKey()}
}

// ServeOnce passes a write to serve, unless it was already applied under its idempotency key. In that case
// it replays the recorded reply. hash identifies the request.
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
		c.keyed = make(map[storeapi.IdempotencyKey]*usedKey)
	}
	c.keyed[key] = &usedKey{owner: k}
	if !c.owned { // a grain that was never written to has no records
		serve(k)
		return
	}
	fence := c.fence
	go func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(cl.Context()), CommitTimeout)
		defer cancel()
		rec, ok, err := c.cfg.Store.FindIdempotency(ctx, fence, key)
		c.Tell(&keyFoundMsg{call: k, serve: serve, fence: fence, rec: rec, ok: ok, err: err})
	}()
}

func (c *Core) onKeyFound(ctx actor.Context, m *keyFoundMsg) {
	switch {
	case m.call.replied.Load():
	case !c.CanDecide() || m.fence != c.fence:
		m.call.Reply(nil, MovedError()) // nothing was decided yet
	case errors.Is(m.err, storeapi.ErrFenced):
		m.call.Reply(nil, MovedError())
		c.LoseOwnership(ctx)
	case m.err != nil:
		m.call.Reply(nil, commitError(m.err))
	case m.ok:
		m.call.Reply(c.recordedReply(m.rec, m.call.hash), nil)
	default:
		m.serve(m.call)
	}
}

// RecordReply adds the reply of a call with an idempotency key to the commit of its events.
func (c *Core) RecordReply(w *Write, cl Call, reply proto.Message) {
	k, ok := cl.(*keyedCall)
	if !ok {
		return
	}
	if u := c.keyed[k.key]; u != nil && u.owner == k {
		u.queued = true
	}
	if data, err := proto.Marshal(reply); err == nil {
		w.idem = &storeapi.Idempotency{
			IdempotencyKey: k.key,
			RequestHash:    k.hash,
			Response:       data,
			Expires:        c.cfg.Now().Add(idempotencyTTL),
		}
	}
	w.replay = func(rec storeapi.Idempotency) { k.Reply(c.recordedReply(rec, k.hash), nil) }
}

// onKeyAnswered serves the calls that waited for a key.
func (c *Core) onKeyAnswered(m *keyAnsweredMsg) {
	u := c.keyed[m.call.key]
	if u == nil || u.owner != m.call {
		return
	}
	delete(c.keyed, m.call.key)
	for _, cl := range u.waiting {
		c.serveOrPark(cl)
	}
}

// failKeyed fails the calls with an idempotency key that have no queued write.
func (c *Core) failKeyed() {
	keyed := c.keyed
	c.keyed = nil
	for _, u := range keyed {
		u.owner.detached.Store(true)
		if !u.queued {
			u.owner.Reply(nil, MovedError())
		}
		for _, cl := range u.waiting {
			cl.Reply(nil, MovedError())
		}
	}
}

// recordedReply returns the reply to a request that was already applied.
func (c *Core) recordedReply(rec storeapi.Idempotency, hash string) proto.Message {
	if rec.RequestHash != hash {
		return c.grain.Refusal(apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonIdempotencyMisuse,
			"the idempotency key was used for a different request"))
	}
	unreadable := c.grain.Refusal(apierror.Errorf(apierror.CodeInternal, apierror.ReasonInternal,
		"the stored response cannot be read"))
	r := unreadable.ProtoReflect().New().Interface()
	if proto.Unmarshal(rec.Response, r) != nil {
		return unreadable
	}
	return r
}

// MessageHash returns the SHA-256 of a message's deterministic encoding, in hex.
func MessageHash(m proto.Message) string {
	data, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	if err != nil {
		return ""
	}
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}
