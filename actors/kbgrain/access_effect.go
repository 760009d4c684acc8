package kbgrain

import (
	"cmp"
	"context"
	"slices"
	"time"

	"granary.dev/granary/actors/accesseffect"
	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// A write that changes a rule is decided twice. The first decision is only examined, off the mailbox. The second is
// committed with that report in its reply, so that a retry gets the same response (INV5).

// maxEffectDelay is how long a write waits for its report. A revocation must not depend on it.
const maxEffectDelay = 5 * time.Second

// needsEffect reports whether a decision changes a rule, and lacks its report.
func needsEffect(b *base, m *nodev1.KnowledgeBaseCall, d decision) bool {
	if d.hasEffect || m.GetHeader().GetInternal() || b.kb.Importing() { // those only repeat what a source has
		return false
	}

	statesRules := m.GetAddDocument() != nil || m.GetAddEach() != nil || m.GetAddDocuments() != nil ||
		m.GetUpsertDocuments() != nil || m.GetCommitDraft() != nil
	return ruleSubjectOf(m) != kb.RuleSubject{} || statesRules && b.kb.Access.GivesRules(d.events)
}

// ruleSubjectOf returns whose rule a valid call sets, or the zero value.
func ruleSubjectOf(m *nodev1.KnowledgeBaseCall) kb.RuleSubject {
	setsRule := func(r ruleUpdate) bool {
		paths := r.GetUpdateMask().GetPaths()
		return slices.Contains(paths, pathAccess) || slices.Contains(paths, pathAccessEdit)
	}

	switch {
	case m.GetSetAccessRule() != nil:
		return kb.RuleSubject{NamedRule: m.GetSetAccessRule().GetRule().GetId()}
	case m.GetSetFolderAccess() != nil:
		folder, _ := kb.ParseFolder("folder", m.GetSetFolderAccess().GetFolder())
		if id, isTop := kb.ConnectorOfFolder(folder); isTop {
			return kb.RuleSubject{Connector: id}
		}
		return kb.RuleSubject{Folder: folder}
	case setsRule(m.GetUpdateDocument()):
		return kb.RuleSubject{Document: wire.ResourceID(m.GetUpdateDocument().GetDocument().GetName())}
	case setsRule(m.GetUpdateConnector()):
		return kb.RuleSubject{Connector: wire.ResourceID(m.GetUpdateConnector().GetConnector().GetName())}
	case setsRule(m.GetUpdateSite()):
		return kb.RuleSubject{Connector: wire.ResourceID(m.GetUpdateSite().GetSite().GetName())}
	}
	return kb.RuleSubject{}
}

// effectRequest captures what the report of a decision needs.
func effectRequest(b *base, m *nodev1.KnowledgeBaseCall, d decision) accesseffect.Request {
	id, workspace, grants := b.ID(), b.kb.Workspace(), wire.GrantsOf(m.GetHeader())
	r := accesseffect.Request{
		KnowledgeBase: id.ID,
		IsAdmin:       tenant.AllowsKB(grants, tenant.RoleAdmin, workspace, id.ID),
		IsTenantAdmin: tenant.AllowsTenant(grants, tenant.RoleAdmin),
	}
	b.asCaller(m, func() { r.Change = kb.NewAccessChange(b.kb, ruleSubjectOf(m), slices.Concat(d.leading, d.events)) })
	if !r.IsAdmin {
		r.Stated = accesseffect.StatedPrincipals(m)
	}

	cfg := b.cfg
	r.ListAudiences = func(ctx context.Context, principals []string) (*nodev1.Audiences, error) {
		q := &nodev1.ListAudiences{KnowledgeBase: id.ID, Workspace: workspace, Principals: principals}
		call := &nodev1.TenantCall{Operation: &nodev1.TenantCall_ListAudiences{ListAudiences: q}}
		reply, refusal, err := cfg.AskTenant(ctx, id.Tenant, call)
		return reply.GetAudiences(), cmp.Or(err, refusal)
	}
	return r
}

// computeEffect returns a report. One that reads all documents waits for its turn among the node's scans.
func computeEffect(ctx context.Context, b *base, r accesseffect.Request) (report accesseffect.Report, err error) {
	compute := func(ctx context.Context) (err error) {
		_, err = grain.Guard(b.cfg.Logger, "access effect", func() (_ *nodev1.KnowledgeBaseReply, err error) {
			report, err = accesseffect.Compute(ctx, r)
			return nil, err
		})
		return err
	}

	if s := r.Change.Subject; s.Path()+s.NamedRule == "" {
		err = compute(ctx)
	} else {
		err = b.runInQueue(ctx, &operation{queue: queueScan}, compute)
	}
	return report, err
}

// awaitEffect works out the effect of a decision, and then calls next with a decider whose replies report it.
func awaitEffect(
	g *kbGrain,
	c grain.Call,
	m *nodev1.KnowledgeBaseCall,
	d decision,
	decide decider,
	next func(decider),
) {
	request := effectRequest(&g.base, m, d)

	delay := maxEffectDelay
	if deadline, ok := c.Context().Deadline(); ok {
		delay = min(delay, time.Until(deadline)/2)
	}

	var report accesseffect.Report
	g.work.lookups.run(c, func(ctx context.Context) (err error) {
		ctx, cancel := context.WithTimeout(ctx, delay)
		defer cancel()

		report, err = computeEffect(ctx, &g.base, request)
		return err
	}, func(err error) {
		// During an upgrade, the tenant may be on a node that cannot be asked. That is no news for every change.
		if err != nil && !apierror.Is(err, apierror.ReasonUnknownOperation) {
			report.Warnings = append(
				report.Warnings,
				"The rule is set, but the server was too busy to check who gains "+
					"and loses documents. Check single readers with granary doc explain-access.",
			)
		}
		if request.Change.Subject == (kb.RuleSubject{}) { // the responses of uploads have only warnings
			report.Effect = nil
		}
		next(reporting(decide, report))
	})
}

func reporting(decide decider, report accesseffect.Report) decider {
	return func(g *kbGrain, m *nodev1.KnowledgeBaseCall) (decision, error) {
		d, err := decide(g, m)
		if err != nil {
			return d, err
		}

		reply := d.reply
		d.hasEffect = true
		d.reply = func() *nodev1.KnowledgeBaseReply {
			r := reply()
			r.AccessEffect = report.Effect
			return r
		}
		d.warnAll(report.Warnings)
		return d, nil
	}
}

// previewAccessChange decides the write that a preview stands for, and reports it instead of committing it. It is an
// operation of its own, because a node of an earlier release would ignore a flag, and apply the change.
func previewAccessChange(g *kbGrain, c grain.Call, m *nodev1.KnowledgeBaseCall) {
	write, decide := previewedWrite(m)

	var d decision
	err := g.authorize(write)
	if err == nil {
		d, err = g.decideAsCaller(write, decide)
	}
	if err == nil {
		err = reviewWidening(&g.base, write, &d)
	}
	if err != nil {
		g.reply(c, wire.ErrorReply(err))
		return
	}

	request, warnings := effectRequest(&g.base, write, d), d.reply().GetWarnings()

	var report accesseffect.Report
	g.ensureWork().lookups.run(c, func(ctx context.Context) (err error) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(c.Context(), cancel)()

		report, err = computeEffect(ctx, &g.base, request)
		return err
	}, func(err error) {
		if err != nil {
			c.Reply(nil, err)
			return
		}

		out := &granaryv1.PreviewAccessChangeResponse{
			Effect:   report.Effect,
			Warnings: append(warnings, report.Warnings...),
		}
		g.reply(c, &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_AccessPreview{AccessPreview: out}})
	})
}

// previewedWrite returns the call that would make a previewed change, and its decider.
func previewedWrite(m *nodev1.KnowledgeBaseCall) (*nodev1.KnowledgeBaseCall, decider) {
	write := accesseffect.PreviewedWrite(m)
	switch {
	case write.GetSetFolderAccess() != nil:
		return write, decideSetFolderAccess
	case write.GetSetAccessRule() != nil:
		return write, decideSetAccessRule
	case write.GetDeleteAccessRule() != nil:
		return write, decidedBy(accessRulesOf, accessRules.decideDelete)
	}
	return write, (*kbGrain).decideUpdateDocument
}
