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
	"granary.dev/granary/internal/domain/principal"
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
	UserPrefix  = principal.UserPrefix
	GroupPrefix = principal.GroupPrefix
	KeyPrefix   = principal.KeyPrefix
	Everyone    = principal.Everyone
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
	// Bound is set for a document whose connector or folder has a rule. It replaces the lists, which admit nobody.
	Bound *BoundRules `json:"bound,omitempty"`

	combined *combinedRule // set instead of the other fields in a rule that is derived, and never stored
}

// combinedRule admits the readers who pass all of several rules. See [Guards].
type combinedRule struct {
	rules  []*AccessRule // may contain nil
	served *Document     // if not nil, it must match [Reader.Filter]

	sources     []*Document // of a verified answer, which must all match [Reader.Filter]
	editorsOnly bool        // see [Document.IsSuspended]
}

// matches reports whether the documents that the rule depends on match a reader's filter.
func (c *combinedRule) matches(r *Reader) bool {
	if r.Filter == nil {
		return true
	}

	isOutside := func(d *Document) bool {
		held := d.guards().effective
		return !r.Filter(d) || held != nil && !held.combined.matches(r)
	}
	return (c.served == nil || r.Filter(c.served)) && !slices.ContainsFunc(c.sources, isOutside)
}

// nobodyRule returns an inline rule that nobody passes.
func nobodyRule() *AccessRule {
	r := &AccessRule{Allow: [][]string{nil}}
	r.ID = r.derivedID()
	return r
}

// NewAccessRule validates and normalizes a rule. Without an id it is an inline rule, and without lists
// a reference. field is the rule's path in the request.
// The deny list stays as it was typed: [Reader.DeniedBy] reads it, and so also covers what earlier releases stored.
func NewAccessRule(field, id string, allow [][]string, deny []string) (*AccessRule, error) {
	folded := make([][]string, len(allow))
	for i, list := range allow {
		folded[i] = principal.NormalizeAll(list)
	}
	return NewLiteralRule(field, id, folded, deny)
}

// NewLiteralRule is [NewAccessRule] that keeps the case of allowed addresses. One with capitals then admits only
// that spelling, as it did up to release 0.5.0.
func NewLiteralRule(field, id string, allow [][]string, deny []string) (*AccessRule, error) {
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
	if r.Bound != nil {
		return r.Own().Size() + r.Bound.Connector.rule().Size()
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
	if r.Bound != nil {
		h.Write([]byte(r.Bound.Own.ID + "\x03" + r.Bound.Connector.ID))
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
