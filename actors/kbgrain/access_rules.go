package kbgrain

import (
	"fmt"
	"slices"
	"strings"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/principal"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// maxRulePageBytes ends a page once its access rules are this long.
const maxRulePageBytes = 1 << 20

// accessRules serves the operations on named access rules.
type accessRules struct{ *base }

func accessRulesOf(g *kbGrain) accessRules { return accessRules{&g.base} }

// ruleProto returns a rule with the lists that apply now. Nil stays nil.
func (a accessRules) ruleProto(rule *kb.AccessRule) *granaryv1.AccessRule {
	out := wire.StatedRuleProto(a.kb.Access.Policy().Resolve(rule))
	if out != nil {
		out.Id = rule.ID
		out.DocumentCount = int64(a.kb.Access.CountWithRule(rule.ID))
	}
	return out
}

func (a accessRules) ruleReply(id string) *nodev1.KnowledgeBaseReply {
	rule, err := a.kb.Access.Rule(id)
	if err != nil {
		return wire.ErrorReply(err)
	}

	connector, own := rule.Parts()
	return &nodev1.KnowledgeBaseReply{
		Result:        &nodev1.KnowledgeBaseReply_AccessRule{AccessRule: a.ruleProto(rule)},
		ConnectorRule: a.ruleProto(connector),
		OwnRule:       a.ruleProto(own),
	}
}

func decideSetAccessRule(g *kbGrain, m *nodev1.KnowledgeBaseCall) (decision, error) {
	a, stated := accessRulesOf(g), statedRulesOf(g, m)
	r := m.GetSetAccessRule().GetRule()
	if r == nil {
		r = &granaryv1.AccessRule{}
	}
	rule, err := stated.rule("rule", r, &kb.AccessRule{ID: r.GetId()})

	var warnings []string
	if err == nil && m.GetSetAccessRule().GetEdit() != nil {
		rule, warnings, err = editNamedRule(stated, m.GetSetAccessRule())
	}
	if err != nil {
		return decision{}, err
	}

	events, err := a.kb.Access.SetRule(rule)
	d := decision{events: events, reply: func() *nodev1.KnowledgeBaseReply { return a.ruleReply(rule.ID) }}
	d.warnAll(warnings)
	return d, err
}

func (a accessRules) decideDelete(m *nodev1.KnowledgeBaseCall) (decision, error) {
	id := m.GetDeleteAccessRule().GetId()
	events, err := a.kb.Access.DeleteRule(id)

	d := decision{events: events, reply: wire.DoneReply}
	if len(events) == 0 {
		d.warn("Nothing was deleted: there is no access rule %q.", id)
	}
	return d, err
}

func (a accessRules) countAllowed(m *nodev1.KnowledgeBaseCall) *nodev1.KnowledgeBaseReply {
	n := a.kb.Access.CountAllowed(m.GetCountAllowed().GetPrincipal())
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_AllowedCount{AllowedCount: int64(n)}}
}

func (a accessRules) findDenied(m *nodev1.KnowledgeBaseCall) *nodev1.KnowledgeBaseReply {
	denied := &nodev1.Principals{Principals: a.kb.Access.FindDenied(m.GetFindDenied().GetPrincipals())}
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Denied{Denied: denied}}
}

func (a accessRules) get(m *nodev1.KnowledgeBaseCall) *nodev1.KnowledgeBaseReply {
	return a.ruleReply(m.GetGetAccessRule().GetId())
}

func (a accessRules) list(m *nodev1.KnowledgeBaseCall) *nodev1.KnowledgeBaseReply {
	r := m.GetListAccessRules()
	after, ok := wire.ParseNameToken(r.GetPageToken())
	if !ok {
		return wire.ErrorReply(wire.PageTokenError())
	}
	out, size, bytes := &granaryv1.ListAccessRulesResponse{}, wire.PageSize(r.GetPageSize(), 1000), 0
	for _, rule := range a.kb.Access.NamedRules(after) {
		if len(out.GetRules()) == size || bytes > maxRulePageBytes {
			out.NextPageToken = wire.FormatNameToken(after)
			break
		}
		out.Rules, after, bytes = append(out.Rules, a.ruleProto(rule)), rule.ID, bytes+rule.Size()
	}
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_AccessRules{AccessRules: out}}
}

// explain says why a document's rule shows it to a user or hides it. It does not read as that user.
func (a accessRules) explain(c grain.Call, m *nodev1.KnowledgeBaseCall) {
	d, err := a.findDocument(wire.ResourceID(m.GetExplainAccess().GetDocument()))
	if err != nil {
		a.reply(c, wire.ErrorReply(err))
		return
	}
	reader, policy := wire.ReaderOf(m.GetHeader().GetAsUser()), a.kb.Access.Policy()
	rule := policy.Resolve(d.Access())
	shown := rule
	if d.OwnRuleID() != d.Rule && d.Access().ID == d.Rule { // only the bound rule has the id and the documents
		shown = d.Access()
	}

	out := matchRule(reader, rule)
	out.Visible = policy.Allows(reader, d.Access())
	out.Rule = a.ruleProto(shown)
	out.Folder = wire.DocumentFolder(a.kb, d)
	out.FolderRules = wire.FolderRulesProto(policy, d.FolderRules())
	out.Explanation = describeFolderDecision(policy, reader, d, describeDecision(out))
	out.Explanation = describeSourceDecision(d, out.GetExplanation())
	out.Explanation += describeOtherHolder(reader, rule)
	a.reply(c, &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_AccessExplanation{AccessExplanation: out}})
}

// matchRule returns the entries of a rule's lists that a reader matches. The rule may be nil.
func matchRule(reader *kb.Reader, rule *kb.AccessRule) *granaryv1.ExplainAccessResponse {
	out := &granaryv1.ExplainAccessResponse{Rule: wire.AccessRuleProto(rule), Principals: reader.Principals}
	if rule != nil {
		out.DeniedBy = reader.DeniedBy(rule.Deny)
		for _, list := range rule.Allow {
			out.AllowedBy = append(out.AllowedBy, &granaryv1.AllowList{Principals: reader.Matches(list)})
		}
	}
	return out
}

func describeDecision(e *granaryv1.ExplainAccessResponse) string {
	lists := e.GetAllowedBy()
	failed := slices.IndexFunc(lists, func(l *granaryv1.AllowList) bool { return len(l.GetPrincipals()) == 0 })
	switch {
	case e.GetRule() == nil:
		return "The document has no access rule, so everyone who may view the knowledge base sees it."
	case len(e.GetDeniedBy()) > 0:
		return fmt.Sprintf("The deny list contains %s, which overrides the allow lists.", e.GetDeniedBy()[0])
	case failed >= 0 && len(lists) == 1:
		return "Neither the user nor any of their groups is in the allow list."
	case failed >= 0:
		return fmt.Sprintf("Neither the user nor any of their groups is in allow list %d of %d. All lists must match.",
			failed+1, len(lists))
	}
	var matches []string
	for _, l := range lists {
		matches = append(matches, l.GetPrincipals()[0])
	}
	return fmt.Sprintf("The user is allowed as %s, and is not in the deny list.", strings.Join(matches, " and "))
}

// describeOtherHolder explains an allow list that has the reader's address, and does not admit them.
func describeOtherHolder(reader *kb.Reader, rule *kb.AccessRule) string {
	if rule == nil {
		return ""
	}

	for _, list := range rule.Allow {
		if len(reader.Matches(list)) > 0 {
			continue
		}
		for _, entry := range list {
			hasAddress := func(p string) bool { return principal.Unqualified(p) == principal.Unqualified(entry) }
			if slices.ContainsFunc(reader.Principals, hasAddress) {
				return fmt.Sprintf(" The entry %s is for another holder of that address. "+
					"Add the user with --add-allow, or see granary member move-grants.", entry)
			}
		}
	}
	return ""
}
