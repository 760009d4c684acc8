// Package personaldata connects the list of personal content, [personal.Kinds], to the grains that keep feedback and
// uploads. The services that export a user, erase one or remove a member all use it.
//
// Authority: none over access. Its callers are admins of the whole tenant.
package personaldata

import (
	"context"
	"slices"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/personal"
	"granary.dev/granary/internal/domain/principal"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Data is the content of one person, for one call.
type Data struct {
	stores   personal.Stores
	feedback *feedback
	uploads  *uploads
}

// Of returns the content of a person in the caller's tenant. entries may be nil.
func Of(ctx context.Context, backend *service.Backend, entries service.Conversations, p tenant.Person) Data {
	d := Data{
		feedback: &feedback{Backend: backend, person: p},
		uploads:  &uploads{Backend: backend, person: p},
	}
	d.stores = personal.Stores{
		Tenant:   caller.FromContext(ctx).Principal.Tenant,
		Entries:  entries,
		Feedback: d.feedback,
		Uploads:  d.uploads,
	}
	for _, id := range SpellingsOf(p) {
		d.stores.Targets = append(d.stores.Targets, kb.UserTarget(id))
	}
	return d
}

// SpellingsOf returns the person's subjects in each letter case under which something may be stored.
func SpellingsOf(p tenant.Person) (all []string) {
	for _, subject := range p.Subjects() {
		for _, spelling := range principal.Spellings(subject) {
			if !slices.Contains(all, spelling) {
				all = append(all, spelling)
			}
		}
	}
	return all
}

// Export returns the content.
func (d Data) Export(ctx context.Context) (*v1.ExportEndUserResponse, error) {
	found, err := d.stores.Export(ctx)
	if err != nil {
		return nil, err
	}

	out := &v1.ExportEndUserResponse{
		Feedback:        d.feedback.exported,
		Files:           d.uploads.exported,
		LoggedQuestions: found.LoggedQuestions,
		Warnings:        d.feedback.warnings(),
	}
	for _, c := range found.Conversations {
		out.Conversations = append(out.Conversations, conversationProto(c))
	}
	return out, nil
}

func conversationProto(c personal.Conversation) *v1.StoredConversation {
	out := &v1.StoredConversation{Title: c.Title}
	for _, question := range c.Questions {
		out.Turns = append(out.Turns, &v1.Turn{Question: question})
	}
	for _, f := range c.Attachments {
		out.Attachments = append(out.Attachments, &v1.Attachment{Name: f.Name, Text: f.Text(), Content: f.Content()})
	}
	return out
}

// Erase erases what an occasion covers. The warnings say what was left alone.
func (d Data) Erase(ctx context.Context, why personal.Occasion) (_ personal.Counts, warnings []string, _ error) {
	erased, err := d.stores.Erase(ctx, why)
	return erased, append(d.feedback.warnings(), d.uploads.warnings...), err
}

// AskTenant sends one of several operations of a call. It drops the call's idempotency key, which fits only one.
func AskTenant(ctx context.Context, b *service.Backend, call *nodev1.TenantCall) (*nodev1.TenantReply, error) {
	h, err := unkeyedHeader(ctx)
	if err != nil {
		return nil, err
	}
	return b.AskTenantWith(ctx, call, h)
}

// askKnowledgeBase is [AskTenant] for a knowledge base.
func askKnowledgeBase(
	ctx context.Context,
	b *service.Backend,
	id string,
	call *nodev1.KnowledgeBaseCall,
) (*nodev1.KnowledgeBaseReply, error) {
	h, err := unkeyedHeader(ctx)
	if err != nil {
		return nil, err
	}
	return b.AskKnowledgeBaseWith(ctx, id, call, h)
}

func unkeyedHeader(ctx context.Context) (*nodev1.Header, error) {
	h, err := caller.NewHeader(ctx, "")
	if err != nil {
		return nil, err
	}

	h.Method, h.IdempotencyKey = "", ""
	return h, nil
}

// AwaitUpgrade explains the error of a node that does not know an operation yet.
func AwaitUpgrade(err error) error {
	if apierror.Is(err, apierror.ReasonUnknownOperation) {
		return kb.UpgradeUnfinished()
	}
	return err
}
