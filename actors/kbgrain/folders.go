package kbgrain

import (
	"context"
	"fmt"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/kbread"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func listFolders(g *kbGrain, c grain.Call, m *nodev1.KnowledgeBaseCall) {
	var l *kbread.Lister
	g.asCaller(m, func() { l = newLister(g) })
	rules := kbread.NewFolderRules(g.kb, g.readerOf(m.GetHeader()))

	g.readAsync(c, func(ctx context.Context, _ storeapi.Scope) (*nodev1.KnowledgeBaseReply, error) {
		page, err := l.ListFolders(ctx, rules, m.GetListFolders())
		if err != nil {
			return wire.ErrorReply(err), nil
		}
		return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Folders{Folders: page}}, nil
	})
}

func decideSetFolderAccess(g *kbGrain, m *nodev1.KnowledgeBaseCall) (decision, error) {
	r := m.GetSetFolderAccess()
	if !g.cfg.Allows(kb.FeatureFolderRules) {
		return decision{}, kb.UpgradeUnfinished()
	}
	if err := g.kb.Exists(); err != nil {
		return decision{}, err
	}
	folder, err := kb.ParseFolder("folder", r.GetFolder())
	if err != nil {
		return decision{}, err
	}

	d := decision{reply: func() *nodev1.KnowledgeBaseReply {
		described := kbread.NewFolderRules(g.kb, nil).Describe(folder)
		return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Folder{Folder: described}}
	}}
	if err := statedRulesOf(g, m).edit(r.GetAccessEdit()).CheckInherited(&g.kb.Access, folder); err != nil {
		return decision{}, err
	}
	if id, isTop := kb.ConnectorOfFolder(folder); isTop {
		return setConnectorFolderRule(g, m, id, d)
	}

	old := g.kb.Access.Policy().FolderRule(folder)
	rule, warnings, err := requestedFolderRule(statedRulesOf(g, m), r, old)
	if err != nil {
		return decision{}, err
	}
	d.warnAll(warnings)

	if old == nil && rule == nil {
		d.warn("Nothing was removed: the folder %q has no rule of its own.", folder)
	}

	request := kb.FolderRuleRequest{
		Folder:        folder,
		Access:        rule,
		KeepWhenMoved: r.KeepWhenMoved,
		Unshare:       r.GetUnshare(),
	}
	request.IsCopy = r.GetCopied() && r.KeepWhenMoved == nil && g.cfg.Allows(kb.FeatureFollowingRules)
	if r.GetKeepWhenMoved() && !g.cfg.Allows(kb.FeatureFollowingRules) { // the console asks for it by default
		request.KeepWhenMoved = nil
		d.warn("The rule cannot stay with moved documents until the upgrade is finished. Set it again then.")
	}
	d.events, err = g.kb.Folders.SetRule(request)
	if len(d.events) > 0 {
		d.warnAll(describeSharing(g.kb.Access.Policy(), request))
	}
	return d, err
}

// setConnectorFolderRule completes a decision about the top folder of a connector, whose rule is the connector's own.
func setConnectorFolderRule(g *kbGrain, m *nodev1.KnowledgeBaseCall, id string, d decision) (decision, error) {
	s, err := g.kb.Connectors.Find(id)
	if err != nil {
		return decision{}, err
	}
	rule, warnings, err := requestedFolderRule(statedRulesOf(g, m), m.GetSetFolderAccess(), s.Access)
	if err != nil {
		return decision{}, err
	}
	d.warnAll(warnings)

	changed := *s
	if changed.Access, err = g.kb.Access.ResolveSharedRule(rule); err != nil {
		return decision{}, err
	}
	if d.events, err = g.kb.Connectors.Update(changed); err != nil {
		return decision{}, err
	}
	return g.work.sites.restrict(d, m.GetHeader().GetPrincipal()), nil
}

// requestedFolderRule returns the rule that a request puts in the place of old. Both may be nil.
func requestedFolderRule(
	stated statedRules,
	r *granaryv1.SetFolderAccessRequest,
	old *kb.AccessRule,
) (rule *kb.AccessRule, warnings []string, err error) {
	if edit := r.GetAccessEdit(); edit != nil {
		return warnIfClosed(stated.edit(edit).Apply(pathAccessEdit, old))
	}

	if r.GetChange() == nil { // only a setting of the rule changes
		if old == nil {
			return nil, nil, apierror.InvalidField("access", "is required, because the folder has no rule of its own")
		}
		return old, nil, nil
	}

	rule, err = stated.rule(pathAccess, r.GetAccess(), old)
	return rule, nil, err
}

// describeSharing tells what a change means for the other paths that share a folder's rule.
func describeSharing(p kb.Policy, r kb.FolderRuleRequest) []string {
	others := p.SharedWith(p.Folder(r.Folder))
	switch {
	case len(others) == 0 || r.Unshare:
		return nil
	case r.Access == nil:
		return []string{
			fmt.Sprintf("The rule stays on %s, where the folder's files have also been.", wire.NameSome(others)),
		}
	}
	return []string{fmt.Sprintf("The change also applies to %s, where the folder's files have also been. "+
		"To change only one path, use --unshare.", wire.NameSome(others))}
}

// describeUnprotectedFolders warns of files that arrive unrestricted among restricted ones.
func describeUnprotectedFolders(b *base, m *nodev1.KnowledgeBaseCall, events []kb.Event) (warnings []string) {
	if b.kb.Importing() { // an import repeats what its source has
		return nil
	}

	var folders []string
	b.asCaller(m, func() { folders = b.kb.Folders.Unprotected(events) })
	for _, folder := range folders[:min(len(folders), wire.MaxNamed)] {
		warnings = append(warnings, kb.UnprotectedFolderWarning(b.kb.ID(), folder))
	}
	return warnings
}

// describeFolderDecision completes the explanation for a document in a restricted folder.
func describeFolderDecision(p kb.Policy, reader *kb.Reader, d *kb.Document, explanation string) string {
	subject := func(r kb.FolderRule) string {
		if r.Folder == kb.RootFolder {
			return "the whole knowledge base"
		}
		return fmt.Sprintf("the folder %q", r.Folder)
	}

	for _, r := range d.FolderRules() {
		if !p.Allows(reader, r.Access) {
			reason := describeDecision(matchRule(reader, p.Resolve(r.Access)))
			return fmt.Sprintf("The rule of %s excludes the user. %s", subject(r), reason)
		}
		explanation += fmt.Sprintf(" The user passes the rule of %s.", subject(r))
	}
	return explanation
}
