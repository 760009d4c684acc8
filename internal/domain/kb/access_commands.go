package kb

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"granary.dev/granary/internal/domain/apierror"
)

// Rule returns the lists of a named rule, or of an inline rule that a document has.
func (ac *Access) Rule(id string) (*AccessRule, error) {
	if rule := ac.Policy().named[id]; rule != nil {
		return rule, nil
	}
	if ac.CountWithRule(id) > 0 && ac.state.inUse[id].rule.IsInline() {
		return ac.state.inUse[id].rule, nil
	}
	return nil, apierror.Errorf(apierror.CodeNotFound, apierror.ReasonAccessRuleNotFound,
		"access rule %q does not exist in knowledge base %q", id, ac.owner.id).With("access_rule", id)
}

// NamedRules returns the named rules whose id sorts after the given one, in order.
func (ac *Access) NamedRules(after string) []*AccessRule {
	rules := slices.DeleteFunc(slices.Collect(maps.Values(ac.Policy().named)), func(r *AccessRule) bool {
		return r.ID <= after
	})
	slices.SortFunc(rules, compareRules)
	return rules
}

// CountWithRule counts the documents that have a rule, including those that are being deleted.
func (ac *Access) CountWithRule(id string) int {
	if ac.state == nil || ac.state.inUse[id] == nil {
		return 0
	}
	return ac.state.inUse[id].documents
}

// CountAllowed counts the documents whose allow lists name a principal.
func (ac *Access) CountAllowed(p string) int {
	if ac.state == nil {
		return 0
	}

	namesPrincipal := func(list []string) bool { return contains(list, p) }
	allows := make(map[*AccessRule]bool)
	return ac.docs.View().Count(func(d *Document) bool {
		if _, isKnown := allows[d.Access()]; !isKnown {
			rule := ac.Policy().Resolve(d.Access())
			allows[d.Access()] = rule != nil && slices.ContainsFunc(rule.Allow, namesPrincipal)
		}
		return allows[d.Access()]
	})
}

// FindDenied returns those of some principals that the rule of a document, folder or connector denies.
func (ac *Access) FindDenied(principals []string) []string {
	var rules []*AccessRule
	for _, s := range ac.connectors.list {
		rules = append(rules, s.Access)
	}
	for _, f := range ac.Policy().folders {
		rules = append(rules, f.Access)
	}
	if ac.state != nil {
		for _, u := range ac.state.inUse {
			rules = append(rules, u.rule)
		}
	}

	var denied []string
	for _, rule := range rules {
		if lists := ac.Policy().Resolve(rule); lists != nil {
			denied = append(denied, lists.Deny...)
		}
	}
	denied = deniedPrincipals(sortedSet(denied))
	return slices.DeleteFunc(slices.Clone(principals), func(p string) bool { return !contains(denied, p) })
}

// SetRule decides to create or replace a named rule. It returns no events if nothing changes.
func (ac *Access) SetRule(rule *AccessRule) ([]Event, error) {
	if err := ac.owner.Exists(); err != nil {
		return nil, err
	}
	named := ac.Policy().named
	switch old := named[rule.ID]; {
	case rule.IsInline():
		return nil, apierror.InvalidField(
			"rule.id",
			"is required, and must not start with "+strconv.Quote(inlinePrefix),
		)
	case rule.isReference():
		return nil, apierror.InvalidField("rule.allow", "must have at least one list")
	case old == nil && len(named) >= MaxNamedRules:
		return nil, apierror.Errorf(apierror.CodeResourceExhausted, apierror.ReasonTooMany,
			"a knowledge base can have at most %d named access rules; inline rules have no such limit", MaxNamedRules)
	case old != nil && old.derivedID() == rule.derivedID():
		return nil, nil
	}
	return []Event{&AccessRuleSet{Rule: rule}}, nil
}

// DeleteRule decides to delete a named rule. It returns no events for an unknown one.
func (ac *Access) DeleteRule(id string) ([]Event, error) {
	if err := ac.owner.Exists(); err != nil || ac.Policy().named[id] == nil {
		return nil, err
	}
	if err := cmp.Or(ac.connectors.checkRuleUnused(id), ac.Policy().checkUnusedByFolders(id)); err != nil {
		return nil, err
	}
	if n := ac.CountWithRule(id) + ac.state.countBoundTo(id); n > 0 {
		return nil, apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonAccessRuleInUse,
			"%d documents have the access rule %q; give them another rule or delete them first", n, id).
			With("access_rule", id)
	}
	return []Event{&AccessRuleDeleted{ID: id}}, nil
}

// resolve checks a rule that a request gives to a document, and returns what the document stores.
func (ac *Access) resolve(rule *AccessRule) (*AccessRule, error) {
	if rule == nil {
		return nil, nil
	}
	lists, err := rule, error(nil)
	switch {
	case rule.isReference():
		lists, err = ac.Rule(rule.ID)
	case !rule.IsInline():
		return nil, apierror.InvalidField("access", "must have either the id of a named rule or lists, not both")
	}
	if err := ac.checkNoLockout(lists); err != nil { // first, so that a restricted caller cannot probe for rules
		return nil, err
	}
	if err != nil || !lists.IsInline() {
		return rule, err
	}
	return lists, nil
}

// checkNoLockout keeps a restricted caller from storing a document that it could not update or delete afterwards.
func (ac *Access) checkNoLockout(lists *AccessRule) error {
	if ac.viewer != nil && !ac.viewer.reader.Passes(ac.Policy().Resolve(lists)) {
		return lockoutError()
	}
	return nil
}

func lockoutError() error {
	return AllDocumentsError("the access rule does not let you see the document")
}

// AllDocumentsError refuses a caller who lacks the permission to see all documents.
func AllDocumentsError(why string) *apierror.Error {
	return apierror.Errorf(
		apierror.CodePermissionDenied,
		apierror.ReasonAllDocumentsRequired,
		"%s; use the admin role, or a key or role binding with the permission to see all documents (--all-documents)",
		why,
	)
}

func fileAccessError() error {
	return apierror.InvalidField(
		"access",
		"cannot apply to a document that is created from a file, because all viewers of the tenant can download the file; "+
			"upload the content as a document instead",
	)
}

// Add decides the outcome of adding a document: a new document, a new version, or a metadata update.
// [KB.resolveTarget] determines which document the request refers to. An existing document keeps its access
// rule unless the request has one. Content that moves within a connector's source keeps a rule that was set by hand.
func (k *KB) Add(r AddRequest) (Addition, error) {
	if err := k.Exists(); err != nil {
		return Addition{}, err
	}
	if r.Site != "" && r.Access == nil {
		r.Access = k.Access.inheritedRule(r, func(d *Document) bool { return k.Access.isRuledByHand(d, r.Site) })
		r.Access = k.Access.keepFolderRules(r.Access, k.Documents.fromOrigin(r.Origin), r)
	}
	imported, err := k.Access.importRule(&r)
	if err != nil {
		return Addition{}, err
	}
	if imported == nil {
		if r.Access, err = k.Access.resolve(r.Access); err != nil {
			return Addition{}, err
		}
	}
	a, err := k.addContent(r)
	if err == nil {
		err = k.Folders.checkPlacements(a.Events)
	}
	if err != nil {
		return Addition{}, err
	}

	d := k.Document(a.ID)
	if d == nil || r.Access != nil || r.replaceAccess {
		r.Access = k.Access.bindAddition(d, r, a.Events)
	}
	if d != nil && r.Access != nil && d.Source.File != "" ||
		r.Source.File != "" && (r.Access != nil || d != nil && d.Rule != "") {
		return Addition{}, fileAccessError()
	}
	if d != nil && (r.Access != nil || r.replaceAccess) && r.Access.id() != d.Rule {
		a.Events = slices.Insert(a.Events, 0, Event(&DocumentAccessChanged{ID: d.ID, Access: r.Access}))
		a.Updated = a.Exists
	}
	a.Events = append(imported, a.Events...)

	if r.Verification != nil {
		return k.Verified.verify(r, a, k.Importing())
	}
	return a, nil
}

// importRule handles a named rule that comes from an archive, with its lists. It turns the request's rule into a
// reference, and returns the event that creates the rule if this is its first document.
func (ac *Access) importRule(r *AddRequest) ([]Event, error) {
	rule := r.Access
	if !r.Distinct || rule == nil || rule.IsInline() || rule.isReference() {
		return nil, nil
	}
	if r.Access = (&AccessRule{ID: rule.ID}); ac.Policy().named[rule.ID] != nil {
		return nil, nil
	}
	if err := ac.checkNoLockout(rule); err != nil {
		return nil, err
	}
	return ac.SetRule(rule)
}

// change decides another rule for a document. nil removes its rule. Confirming the rule of a failed version
// opens the searchable text to it.
func (ac *Access) change(d *Document, rule *AccessRule) ([]Event, error) {
	rule, err := ac.resolve(rule)
	rule = ac.bind(d, rule)
	switch {
	case err != nil || rule.id() == d.Rule && (len(d.heldRules()) == 0 && !d.isHeldByFolder() || d.State.Pending()):
		return nil, err
	case d.Source.File != "":
		return nil, fileAccessError()
	}
	return []Event{&DocumentAccessChanged{ID: d.ID, Access: rule}}, nil
}
