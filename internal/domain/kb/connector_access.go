package kb

import (
	"cmp"
	"strings"

	"granary.dev/granary/internal/domain/apierror"
)

// A connector's rule is part of the rule of each of its documents, see [BoundRules]. Every decision on a document's rule
// binds it, whether a run or a person asks.

// ItemScheme starts the origin of every item of a connector. The connector's id and a slash follow.
const ItemScheme = "connector://"

// idOf returns the id of the connector of a document or its archive, or "". It accepts nil.
func (cs *Connectors) idOf(d *Document) string {
	item := cmp.Or(cs.docs.get(d.Archive()), d)
	if item == nil {
		return ""
	}

	// An imported document has only its origin, until a run takes it over.
	if rest, isItem := strings.CutPrefix(item.Origin, ItemScheme); isItem && item.Site == "" {
		id, _, _ := strings.Cut(rest, "/")
		return id
	}
	return item.Site
}

// ruleOf returns the rule of a connector, or nil if it has none or does not exist.
func (cs *Connectors) ruleOf(id string) *AccessRule {
	if s := cs.Get(id); s != nil {
		return s.Access
	}
	return nil
}

// checkRuleUnused refuses to delete a named rule that a connector has.
func (cs *Connectors) checkRuleUnused(id string) error {
	for _, s := range cs.list {
		if s.Access.id() == id {
			return apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonAccessRuleInUse,
				"the connector or website %q has the access rule %q; give it another rule first", s.ID, id).
				With("access_rule", id)
		}
	}
	return nil
}

// bind returns a rule for an existing document, under that of its connector.
func (ac *Access) bind(d *Document, rule *AccessRule) *AccessRule {
	return ac.Policy().bind(rule, ac.connectors.ruleOf(ac.connectors.idOf(d)))
}

// bindAddition is [Access.bind] for the rule of an addition, which it also puts into the events. d is nil for a new
// document.
func (ac *Access) bindAddition(d *Document, r AddRequest, events []Event) *AccessRule {
	if len(ac.connectors.list) == 0 {
		return r.Access
	}

	item := cmp.Or(d, ac.docs.get(ArchiveOf(r.Origin)))
	rule := ac.Policy().bind(r.Access, ac.connectors.ruleOf(cmp.Or(ac.connectors.idOf(item), r.Site)))
	for _, e := range events {
		if added, ok := e.(*DocumentAdded); ok && d == nil {
			added.Access = rule
		}
	}
	return rule
}

// ResolveSharedRule checks the rule that a request gives to a connector or a folder, and returns what that stores.
func (ac *Access) ResolveSharedRule(rule *AccessRule) (*AccessRule, error) {
	rule, err := ac.resolve(rule)
	return ac.Policy().flatten(rule), err
}

// Narrowing is what a connector's new settings mean for the documents that it has synced. The zero value changes nothing.
type Narrowing struct {
	// Readers is a rule that they must now pass too.
	Readers *AccessRule
	// Unknown means that only the source can tell who may still read them. They are hidden until a run has asked it.
	Unknown bool
	// Handovers qualifies the addresses in Readers. It may be nil.
	Handovers *Handovers
}

// RestrictConnector decides the changes to a connector's documents that follow from its new rule and settings.
func (k *KB) RestrictConnector(id string, rule *AccessRule, narrowing Narrowing) (events []Event) {
	former := k.Connectors.ruleOf(id)
	if rule == nil && former == nil && narrowing == (Narrowing{}) {
		return nil
	}

	policy := k.Access.Policy()
	shared := make(map[string]*AccessRule) // by the id of the own rule, so that the events share their rules
	for d := range k.Documents.Where(func(d *Document) bool { return d.Site == id || d.Site == "" }) {
		if k.Connectors.idOf(d) != id || d.State == StateDeleting || d.IsWithheld() || d.Source.File != "" {
			continue
		}

		own := d.access.Own()
		if shared[own.id()] == nil {
			readers := narrowing.Readers
			if narrowing.Handovers != nil {
				readers = policy.Qualify(*narrowing.Handovers, readers, own)
			}
			shared[own.id()] = policy.bind(policy.intersect(own, readers), rule)
		}
		next := shared[own.id()]
		if narrowing.Unknown && !k.hasOwnRuleByHand(d) { // no run could restore a rule that was set by hand
			next = withheldRule()
		}
		if next.id() != d.Rule {
			events = append(events, &DocumentAccessChanged{ID: d.ID, Access: next, Site: id})
		}

		// Otherwise the readers would pass for a rule set by hand, and outlast the setting.
		if narrowing.Readers != nil && own == nil && d.Site == id && d.Item != nil {
			item := *d.Item
			item.SetsAccess = true
			events = append(events, &DocumentSynced{ID: d.ID, Site: id, Item: item})
		}
	}
	return events
}

// hasOwnRuleByHand reports whether a person has set the rule of a connector's document, or that of its archive.
func (k *KB) hasOwnRuleByHand(d *Document) bool {
	item := cmp.Or(k.Document(d.Archive()), d)
	return d.guards().OwnRule || item.OwnRuleID() != "" && item.hasRuleByHand()
}
