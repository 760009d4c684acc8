package kbgrain

import (
	"cmp"
	"strings"

	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// setAuthor records in verifications who made them. An imported one has its author already.
func setAuthor(events []kb.Event, h *nodev1.Header) {
	for _, e := range events {
		if verified, ok := e.(*kb.DocumentVerified); ok {
			verified.Author = cmp.Or(verified.Author, authorOf(h))
		}
	}
}

// authorOf prefers the caller's email address to its subject, which may be an opaque id.
func authorOf(h *nodev1.Header) string {
	for _, p := range h.GetReader().GetPrincipals() {
		if address, isUser := strings.CutPrefix(p, kb.UserPrefix); isUser && strings.Contains(address, "@") {
			return address
		}
	}
	return h.GetPrincipal()
}

// mayReview reports whether a caller sees the verified answers that are suspended.
func (b *base) mayReview(h *nodev1.Header) bool {
	return b.kb.Access.SuspendsAnswers() && h.GetScopedCaller() == nil &&
		tenant.AllowsKB(wire.GrantsOf(h), tenant.RoleEditor, b.kb.Workspace(), b.ID().ID)
}

// checkSuspended answers an operation on a suspended answer as one on a missing document, unless the caller may review
// it. Where access rules are in use, their checks do the same.
func checkSuspended(g *kbGrain, m *nodev1.KnowledgeBaseCall) (err error) {
	if g.kb.Access.SuspendsAnswers() && g.operations.lookUp(m).document != nil {
		g.asCaller(m, func() { err = ifVisible(g, m) })
	}
	return err
}

// findQuotable is findDocument for the reads through which an LLM gets text. They refuse a suspended answer even to
// editors, who download it to review it.
func (b *base) findQuotable(id string) (*kb.Document, error) {
	d, err := b.findDocument(id)
	if err == nil && d.IsSuspended() {
		return nil, apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonDocumentState,
			"the verified answer %q has lost a source, and is hidden until it is reviewed", id).With("document", id)
	}
	return d, err
}

// describeSourceDecision adds to an explanation of access what a verified answer owes to its sources.
func describeSourceDecision(d *kb.Document, explanation string) string {
	switch {
	case d.IsSuspended():
		return "The verified answer has lost a source, and is hidden until an editor reviews it."
	case d.InheritsRules():
		return explanation + " A verified answer also has the rules of its sources."
	}
	return explanation
}
