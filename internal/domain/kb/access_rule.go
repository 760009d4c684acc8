package kb

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"granary.dev/granary/internal/domain/apierror"
)

// Limits of access rules. A rule that exceeds one is refused, never truncated.
const (
	MaxRulePrincipals = 5000
	MaxRuleBytes      = 256 << 10
	MaxAllowLists     = 16
	MaxNamedRules     = 10_000 // per knowledge base
	maxPrincipalID    = 256    // bytes, without the prefix
)

// A principal is one of these prefixes followed by an opaque id, or [Everyone].
const (
	UserPrefix  = "user:"
	GroupPrefix = "group:"
	KeyPrefix   = "key:"
	Everyone    = "everyone"
)

// inlinePrefix starts the id of an inline rule, which is derived from its lists.
const inlinePrefix = "inline-"

// AccessRule decides who may see a document. A reader must match every allow list and must not match
// the deny list. A rule without lists refers to the named rule with its id. Values are immutable, and
// their lists are sorted.
type AccessRule struct {
	ID    string     `json:"id"`
	Allow [][]string `json:"allow,omitempty"`
	Deny  []string   `json:"deny,omitempty"`
	// Within has the named rules whose lists an intersection has copied. Readers must also pass their present lists.
	Within []string `json:"within,omitempty"`

	combined *combinedRule // set instead of the other fields in a rule that is derived, and never stored
}

// combinedRule admits the readers who pass all of several rules. See [Guards].
type combinedRule struct {
	rules  []*AccessRule // may contain nil
	served *Document     // if not nil, it must match [Reader.Filter]
}

// nobodyRule returns an inline rule that nobody passes.
func nobodyRule() *AccessRule {
	r := &AccessRule{Allow: [][]string{nil}}
	r.ID = r.derivedID()
	return r
}

// NewAccessRule validates and normalizes a rule. Without an id it is an inline rule, and without lists
// a reference. field is the rule's path in the request.
func NewAccessRule(field, id string, allow [][]string, deny []string) (*AccessRule, error) {
	if id != "" && !ValidDocumentID(id) {
		return nil, apierror.InvalidField(field+".id", "is not a valid rule id")
	}
	if id != "" && len(allow)+len(deny) == 0 {
		return &AccessRule{ID: id}, nil
	}
	if len(allow) == 0 || len(allow) > MaxAllowLists {
		return nil, apierror.InvalidField(field+".allow", fmt.Sprintf("must have 1 to %d lists; to deny only, allow %q",
			MaxAllowLists, Everyone))
	}
	r := &AccessRule{ID: id, Deny: sortedSet(deny)}
	for _, list := range allow {
		r.Allow = append(r.Allow, sortedSet(list))
	}
	if err := r.validate(field); err != nil {
		return nil, err
	}
	if id == "" || r.IsInline() {
		r.ID = r.derivedID()
	}
	return r, nil
}

func (r *AccessRule) validate(field string) error {
	all := append(slices.Concat(r.Allow...), r.Deny...)
	if len(all) > MaxRulePrincipals || r.Size() > MaxRuleBytes {
		return apierror.InvalidField(
			field,
			fmt.Sprintf(
				"has %d principals of %d bytes, but a rule holds at most %d principals and %d bytes; use groups",
				len(all),
				r.Size(),
				MaxRulePrincipals,
				MaxRuleBytes,
			),
		)
	}
	return CheckPrincipals(field, slices.DeleteFunc(all, func(p string) bool { return p == Everyone }))
}

// Size returns the total length of the rule's principals. It accepts nil.
func (r *AccessRule) Size() (bytes int) {
	if r == nil {
		return 0
	}
	for _, list := range append(slices.Clip(r.Allow), r.Deny) {
		for _, p := range list {
			bytes += len(p)
		}
	}
	return bytes
}

// derivedID hashes the lists. Principals contain no control characters, so the encoding is unambiguous.
func (r *AccessRule) derivedID() string {
	h := sha256.New()
	for _, list := range append(slices.Clip(r.Allow), r.Deny) {
		h.Write([]byte(strings.Join(list, "\x00") + "\x01"))
	}
	for _, id := range r.Within {
		h.Write([]byte(id + "\x02"))
	}
	return inlinePrefix + hex.EncodeToString(h.Sum(nil)[:16])
}

// IsInline reports whether the rule's id is derived from its lists. Such a rule never changes.
func (r *AccessRule) IsInline() bool { return strings.HasPrefix(r.ID, inlinePrefix) }

func (r *AccessRule) isReference() bool { return len(r.Allow) == 0 }

func (r *AccessRule) id() string {
	if r == nil {
		return ""
	}
	return r.ID
}

func sortedSet(list []string) []string {
	if len(list) == 0 {
		return nil
	}
	return slices.Compact(slices.Sorted(slices.Values(list)))
}

// ValidPrincipalID reports whether id may follow the prefix of a principal.
func ValidPrincipalID(id string) bool {
	return id != "" && len(id) <= maxPrincipalID && utf8.ValidString(id) && !strings.ContainsFunc(id, unicode.IsControl)
}

// CheckPrincipals refuses a field with an entry that names no user, group or key.
func CheckPrincipals(field string, principals []string) error {
	for _, p := range principals {
		kind, id, _ := strings.Cut(p, ":")
		kind += ":"
		if kind != UserPrefix && kind != GroupPrefix && kind != KeyPrefix || !ValidPrincipalID(id) {
			return apierror.InvalidField(
				field,
				fmt.Sprintf(
					"contains %.80q, which is not user:ID, group:ID or key:ID with an id of 1 to %d bytes",
					p,
					maxPrincipalID,
				),
			)
		}
	}
	return nil
}

// Reader is the identity that access rules are checked against. The zero value sees only documents
// without a rule, and those that are open to everyone. Values are immutable.
type Reader struct {
	Principals []string // sorted, without duplicates
	Digest     []byte   // identifies Principals in cache keys
	// GroupsIncomplete means that the reader may be in groups that are not listed. It then matches
	// every denied group, but only the listed allowed ones.
	GroupsIncomplete bool
	// Public marks the holder of a public key, who passes no rule. In a source system, "everyone" means the organization.
	Public bool
	// Filter reports whether a document matches the filter of the reader's scoped token. It is nil without one.
	// Rules use it only for metadata that the index does not have. FilterText identifies it in cache keys.
	Filter     func(*Document) bool
	FilterText string
}

// NewReader returns the reader with these principals.
func NewReader(principals []string) Reader {
	r := Reader{Principals: sortedSet(principals)}
	sum := sha256.Sum256([]byte(strings.Join(r.Principals, "\x00")))
	r.Digest = sum[:]
	return r
}

// CacheKey is equal for readers that see the same documents under any rules.
func (r *Reader) CacheKey() string {
	if r.Public {
		return "!" + r.FilterText
	}
	if r.GroupsIncomplete {
		return "?" + string(r.Digest) + r.FilterText
	}
	return "=" + string(r.Digest) + r.FilterText
}

// Matches returns the entries of a list that the reader is.
func (r *Reader) Matches(list []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(p string) bool {
		return p != Everyone && !contains(r.Principals, p)
	})
}

func (r *Reader) matchesAny(list []string) bool {
	short, long := list, r.Principals
	if len(short) > len(long) {
		short, long = long, short
	}
	return contains(list, Everyone) || slices.ContainsFunc(short, func(p string) bool { return contains(long, p) })
}

func contains(sorted []string, s string) bool {
	_, found := slices.BinarySearch(sorted, s)
	return found
}

// Passes reports whether a rule lets the reader see its documents. Nobody passes an unresolved reference.
func (r *Reader) Passes(rule *AccessRule) bool {
	if r.Public || rule == nil || rule.isReference() || r.matchesAny(rule.Deny) {
		return false
	}
	if r.GroupsIncomplete &&
		slices.ContainsFunc(rule.Deny, func(p string) bool { return strings.HasPrefix(p, GroupPrefix) }) {
		return false
	}
	return !slices.ContainsFunc(rule.Allow, func(list []string) bool { return !r.matchesAny(list) })
}

// Policy is the named rules of a knowledge base at one revision. It is immutable.
type Policy struct {
	// Revision is that of the last event that changed a named rule, or the rule of an existing document.
	Revision int64
	named    map[string]*AccessRule
}

// Resolve returns the lists of a document's rule. It returns nil for nil, and for an unknown reference.
func (p Policy) Resolve(rule *AccessRule) *AccessRule {
	switch {
	case rule != nil && rule.Within != nil:
		lists := rule.within(nil)
		for _, id := range rule.Within {
			if named := p.named[id]; named != nil {
				lists = p.intersectLists(lists, named.within(nil))
			}
		}
		return lists
	case rule == nil || !rule.isReference():
		return rule
	case rule.combined == nil:
		return p.named[rule.ID]
	}
	var all *AccessRule
	for _, part := range rule.combined.rules {
		if part != nil && part.combined != nil { // it may have no lists
			part = p.Resolve(part)
		}
		all = p.intersectLists(all, part)
	}
	return p.Resolve(all)
}

// Allows reports whether a reader may see the documents that have a rule. A nil rule allows everyone.
func (p Policy) Allows(r *Reader, rule *AccessRule) bool {
	if rule == nil || rule.combined == nil {
		return rule == nil || r.Passes(p.Resolve(rule))
	}
	c := rule.combined
	return (c.served == nil || r.Filter == nil || r.Filter(c.served)) &&
		!slices.ContainsFunc(c.rules, func(part *AccessRule) bool { return !p.Allows(r, part) })
}

// intersect returns a rule that a document can have, and that admits only those who pass both rules, also after a
// named one is narrowed.
func (p Policy) intersect(a, b *AccessRule) *AccessRule {
	both, named := p.intersectLists(a, b), sortedSet(slices.Concat(a.namedRules(), b.namedRules()))
	if slices.Equal(both.namedRules(), named) {
		return both
	}
	return p.Resolve(both).within(named)
}

// namedRules returns the ids of the named rules that a document's rule depends on. It accepts nil.
func (r *AccessRule) namedRules() []string {
	switch {
	case r.id() == "":
		return nil
	case r.IsInline():
		return r.Within
	}
	return []string{r.ID}
}

// within returns an inline rule with the lists of r, that depends on these named rules.
func (r *AccessRule) within(named []string) *AccessRule {
	inline := &AccessRule{Allow: r.Allow, Deny: r.Deny, Within: named}
	inline.ID = inline.derivedID()
	return inline
}

// intersectLists is [Policy.intersect] for the present lists. It returns one of the two rules if possible. Otherwise
// it returns an inline rule with the lists of both, or one for nobody if they do not fit.
func (p Policy) intersectLists(a, b *AccessRule) *AccessRule {
	x, y := p.Resolve(a), p.Resolve(b)
	switch {
	case a != nil && x == nil || b != nil && y == nil:
		return nobodyRule()
	case b == nil || a != nil && x.implies(y):
		return a
	case a == nil || y.implies(x):
		return b
	}
	both, err := NewAccessRule("access", "", slices.Concat(x.Allow, y.Allow), slices.Concat(x.Deny, y.Deny))
	if err != nil {
		return nobodyRule()
	}
	return both
}

func (p Policy) intersectAll(rule *AccessRule, others []*AccessRule) *AccessRule {
	for _, other := range others {
		rule = p.intersect(rule, other)
	}
	return rule
}

// Narrow returns a rule that admits only those who pass both rule and the lists of other, or nil if other excludes
// none of rule's readers. other may be from another revision, and nil admits everyone.
func (p Policy) Narrow(rule, other *AccessRule) *AccessRule {
	if other == nil {
		return nil
	}
	if rule != nil && rule.combined != nil {
		rule = p.intersectAll(nil, rule.combined.rules)
	}
	if both := p.intersect(rule, other.within(nil)); both != rule {
		return both
	}
	return nil
}

// implies reports whether the lists show that everybody who passes r also passes o.
func (r *AccessRule) implies(o *AccessRule) bool {
	within := func(list, sorted []string) bool {
		return !slices.ContainsFunc(list, func(p string) bool { return !contains(sorted, p) })
	}
	return within(o.Deny, r.Deny) && !slices.ContainsFunc(o.Allow, func(wide []string) bool {
		return !contains(wide, Everyone) && !slices.ContainsFunc(r.Allow, func(narrow []string) bool {
			return within(narrow, wide)
		})
	})
}

// admitsEveryone reports whether a rule hides nothing.
func (p Policy) admitsEveryone(rule *AccessRule) bool {
	return p.Allows(&Reader{}, rule) && (rule == nil || len(p.Resolve(rule).Deny) == 0)
}
