package kbgrain

import (
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// A caller is restricted if it lacks the permission to see all documents. This file is where access rules are
// enforced for every operation: once a knowledge base uses rules, restricted callers are refused unless the
// operation's row has a check for them.

// filtersItself admits every caller, because the handler leaves out what the caller may not see. It reads or
// decides as the caller, through fromState or decided, or it takes the caller's reader along off the mailbox.
// Searches apply a scoped token's filter with [retrieval.Request.Restrict] or [retrieval.ParseDocumentFilter].
func filtersItself(*kbGrain, *nodev1.KnowledgeBaseCall) error { return nil }

// showsNoDocument admits every caller, because the reply says nothing about any document.
func showsNoDocument(*kbGrain, *nodev1.KnowledgeBaseCall) error { return nil }

// ifVisible answers an operation on a hidden document as one on a missing document.
func ifVisible(g *kbGrain, m *nodev1.KnowledgeBaseCall) error {
	id := wire.ResourceID(g.operations.lookUp(m).document(m))
	if !g.kb.Access.Hides(g.kb.Document(id)) {
		return nil
	}
	_, err := g.kb.Find(id)
	return err
}

func onlyInImport(_ *kbGrain, m *nodev1.KnowledgeBaseCall) error {
	if m.GetSetTestQuestions().GetArchived() {
		return nil
	}
	return wholeKnowledgeBaseError()
}

func wholeKnowledgeBaseError() error {
	return kb.AllDocumentsError("this knowledge base uses access rules, and the request covers all its documents")
}

// seesAll reports whether a caller has the permission to see all documents. A scoped token never has it.
func (b *base) seesAll(h *nodev1.Header) bool {
	return h.GetInternal() ||
		h.GetScopedCaller() == nil && tenant.SeesAllDocuments(wire.GrantsOf(h), b.kb.Workspace(), b.ID().ID)
}

// readerOf returns the identity that access rules are checked against, or nil if they do not apply to the call.
func (b *base) readerOf(h *nodev1.Header) *kb.Reader {
	switch {
	case !b.seesAll(h):
		reader := wire.ReaderOf(h.GetReader())
		reader.MayReview = b.mayReview(h)
		return retrieval.WithScopeFilter(reader, h.GetScopedCaller().GetFilter())
	case h.GetAsUser() != nil:
		return wire.ReaderOf(h.GetAsUser())
	}
	return nil
}

// asCaller calls f with the state as the caller sees it. See [kb.Access.As] for what f may do.
func (b *base) asCaller(m *nodev1.KnowledgeBaseCall, f func()) {
	b.kb.Access.As(b.readerOf(m.GetHeader()), f)
}

// checkRestricted refuses a call that access rules do not allow.
func (g *kbGrain) checkRestricted(m *nodev1.KnowledgeBaseCall) (err error) {
	h := m.GetHeader()
	switch {
	case h.GetAsUser() == nil && !g.kb.Access.InUse():
		return checkSuspended(g, m)
	case g.seesAll(h):
		return nil
	case h.GetAsUser() != nil:
		return kb.AllDocumentsError("you may not act as another user")
	}

	check := g.operations.lookUp(m).restricted
	if check == nil {
		return wholeKnowledgeBaseError()
	}
	g.asCaller(m, func() { err = check(g, m) })
	return err
}

// decideAsCaller decides a write on the state that the caller sees. It checks the restriction again, because the
// first rule may have been set while the call waited. No decision may change a hidden document.
func (g *kbGrain) decideAsCaller(m *nodev1.KnowledgeBaseCall, decide decider) (d decision, err error) {
	reader := g.readerOf(m.GetHeader())
	if reader == nil {
		if d, err = decide(g, m); err == nil {
			err = g.kb.CheckMembers(d.events)
		}
		return d, err
	}
	if err := g.checkRestricted(m); err != nil {
		return decision{}, err
	}
	g.kb.Access.As(reader, func() {
		if d, err = decide(g, m); err == nil {
			err = g.kb.CheckMembers(d.events)
		}
		for _, e := range d.events {
			if g.kb.Access.Hides(g.kb.Document(kb.Subject(e))) {
				d, err = decision{}, wholeKnowledgeBaseError()
			}
		}
	})
	reply := d.reply
	d.reply = func() (r *nodev1.KnowledgeBaseReply) {
		g.kb.Access.As(reader, func() { r = reply() })
		return r
	}
	return d, err
}

// markBypass makes the reply say that the caller bypasses access rules, for the audit log.
func (b *base) markBypass(c grain.Call, h *nodev1.Header) grain.Call {
	if !b.kb.Access.InUse() || h.GetInternal() || !b.seesAll(h) {
		return c
	}
	return &bypassCall{c}
}

type bypassCall struct{ grain.Call }

// Reply implements [grain.Call].
func (c *bypassCall) Reply(m proto.Message, err error) {
	if r, ok := m.(*nodev1.KnowledgeBaseReply); ok && r != nil {
		// The reply may be shared, so a shallow copy is marked. A coordinator of searches needs all its fields.
		marked := &nodev1.KnowledgeBaseReply{UsedAllDocuments: true}
		r.ProtoReflect().Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
			marked.ProtoReflect().Set(field, value)
			return true
		})
		m = marked
	}
	c.Call.Reply(m, err)
}

// policyHistory finds the committed policy while changes to it are uncommitted. Searches see only committed
// state, and do not wait for commits.
type policyHistory struct{ replaced []replacedPolicy }

type replacedPolicy struct {
	policy kb.Policy
	by     int64 // revision of the policy that replaced it
}

// track records that a decision turned one policy into another.
func (h *policyHistory) track(before, after kb.Policy, committed int64) {
	h.prune(committed)
	if before.Revision != after.Revision {
		h.replaced = append(h.replaced, replacedPolicy{before, after.Revision})
	}
}

func (h *policyHistory) prune(committed int64) {
	for len(h.replaced) > 0 && h.replaced[0].by <= committed {
		h.replaced[0], h.replaced = replacedPolicy{}, h.replaced[1:]
	}
}

func (h *policyHistory) committed(decided kb.Policy, revision int64) kb.Policy {
	h.prune(revision)
	if len(h.replaced) > 0 {
		return h.replaced[0].policy
	}
	return decided
}
