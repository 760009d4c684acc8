package kb

import (
	"crypto/sha256"
	"slices"
	"strings"

	"granary.dev/granary/internal/domain/principal"
)

// Reader is the identity that access rules are checked against. The zero value sees only documents
// without a rule, and those that are open to everyone. Values are immutable.
type Reader struct {
	Principals []string // sorted, without duplicates
	// DeniedAs has further principals, which count only in deny lists: an unverified or former address, or a group that
	// the reader may still be in. It is sorted.
	DeniedAs []string
	Digest   []byte // identifies Principals and DeniedAs in cache keys
	// GroupsIncomplete means that the reader may be in groups that are not listed. It then matches
	// every denied group, but only the listed allowed ones.
	GroupsIncomplete bool
	// Public marks the holder of a public key, who passes no rule. In a source system, "everyone" means the organization.
	Public bool
	// MayReview marks an editor, who also sees suspended answers. See [Document.IsSuspended].
	MayReview bool
	// Filter reports whether a document matches the filter of the reader's scoped token. It is nil without one.
	// Rules use it only for metadata that the index does not have. FilterText identifies it in cache keys.
	Filter     func(*Document) bool
	FilterText string
}

// NewReader returns the reader with these principals. It has an email address both folded and as it is given,
// because a rule of an earlier release may allow that spelling.
func NewReader(principals []string, deniedAs ...string) Reader {
	r := Reader{
		Principals: sortedSet(append(principal.NormalizeAll(principals), principals...)),
		DeniedAs:   sortedSet(deniedAs),
	}

	text := strings.Join(r.Principals, "\x00")
	for _, group := range r.DeniedAs {
		text += "\x01" + group
	}
	sum := sha256.Sum256([]byte(text))
	r.Digest = sum[:]
	return r
}

// CacheKey is equal for readers that see the same documents under any rules.
func (r *Reader) CacheKey() string {
	if r.MayReview {
		viewer := *r
		viewer.MayReview = false
		return "+" + viewer.CacheKey()
	}
	if r.Public {
		return "!" + r.FilterText
	}
	if r.GroupsIncomplete {
		return "?" + string(r.Digest) + r.FilterText
	}
	return "=" + string(r.Digest) + r.FilterText
}

// Matches returns the entries of an allow list that the reader is.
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

// DeniedBy returns the entries of a deny list that may mean the reader.
func (r *Reader) DeniedBy(list []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(entry string) bool { return !r.isDeniedBy(entry) })
}

func (r *Reader) isDeniedBy(entry string) bool {
	return r.mayBe(entry) || slices.ContainsFunc(principal.Readings(entry), r.mayBe)
}

func (r *Reader) mayBe(p string) bool {
	isUnknownGroup := r.GroupsIncomplete && strings.HasPrefix(p, GroupPrefix)
	return p == Everyone || isUnknownGroup || contains(r.Principals, p) || contains(r.DeniedAs, p)
}

// Passes reports whether a rule lets the reader see its documents. Nobody passes an unresolved reference.
func (r *Reader) Passes(rule *AccessRule) bool {
	if r.Public || rule == nil || rule.isReference() {
		return false
	}

	isAllowed := !slices.ContainsFunc(rule.Allow, func(list []string) bool { return !r.matchesAny(list) })
	return isAllowed && !slices.ContainsFunc(rule.Deny, r.isDeniedBy)
}
