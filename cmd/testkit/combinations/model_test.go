package combinations

import (
	"fmt"
	"maps"
	"regexp"
	"slices"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// reader is a caller whose responses are checked.
type reader struct {
	user   string
	role   string   // "" is the user of a scoped token
	groups []string // in the token; the colleague's are in the directory
	filter string   // of a scoped token
	token  string
	inOps  bool   // the directory has the user in the group ops
	answer string // the last answer of the stored conversation

	conversation string // the id of the saved one; only readers with a role have one
}

// publicUser holds a public key instead of a scoped token.
const publicUser = "public"

func newReaders() []*reader {
	return []*reader{
		{user: "ada", groups: []string{"hr"}},
		{user: "bob", inOps: true},
		{user: "visitor", filter: `metadata.public = "yes"`},
		{user: publicUser, filter: `metadata.public = "yes"`},
		{user: "viewer", role: "viewer"},
		{user: colleague, role: "viewer", groups: []string{"hr"}},
		{user: "editor", role: "editor"},
		{user: "admin", role: "admin"},
	}
}

func (r *reader) matches(principal string) bool {
	return principal == "everyone" || principal == "user:"+r.user || principal == "group:ops" && r.inOps ||
		slices.ContainsFunc(r.groups, func(g string) bool { return principal == "group:"+g })
}

// rule is an access rule with one allow list. Documents that share a named rule share the pointer.
type rule struct {
	id          string
	allow, deny []string
	also        policy // the rules by which restores have narrowed the named rule; readers must pass all
}

var (
	everyone   = &rule{allow: []string{"everyone"}}
	unruled    = &rule{allow: []string{"everyone"}} // stands for no rule, the only one that a public key passes
	nobody     = &rule{}
	notVisitor = &rule{allow: []string{"everyone"}, deny: []string{"user:visitor"}}

	inlineRules = []*rule{everyone, everyone,
		{allow: []string{"group:hr"}},
		{allow: []string{"group:ops"}},
		{allow: []string{"user:editor", "user:ada"}},
		{allow: []string{"everyone"}, deny: []string{"group:ops"}},
	}
)

func (r *rule) admits(who *reader) bool {
	if who.user == publicUser {
		return r == unruled
	}
	if !r.also.must(who) {
		return false
	}
	return who.role == "admin" || slices.ContainsFunc(r.allow, who.matches) && !slices.ContainsFunc(r.deny, who.matches)
}

func (r *rule) hasListsOf(o *rule) bool {
	return slices.Equal(r.allow, o.allow) && slices.Equal(r.deny, o.deny)
}

// sharesListsWith is hasListsOf for any of the parts of two narrowed rules.
func (r *rule) sharesListsWith(o *rule) bool {
	return r.hasListsOf(o) || slices.ContainsFunc(r.also, o.sharesListsWith) ||
		slices.ContainsFunc(o.also, r.sharesListsWith)
}

// isSameAs reports whether the server takes two rules for one. It identifies an inline rule by its lists, so the copy
// that a restore makes of a named rule can equal another rule.
func (r *rule) isSameAs(o *rule) bool {
	isInline := func(r *rule) bool { return r.id == "" && r != unruled }
	return r == o || isInline(r) && isInline(o) && r.sharesListsWith(o)
}

func (r *rule) String() string {
	if r == nil {
		return "no rule"
	}
	return fmt.Sprintf("%sallow %v deny %v", map[bool]string{true: r.id + ": "}[r.id != ""], r.allow, r.deny)
}

// proto returns the rule for a document's spec.
func (r *rule) proto() *granaryv1.AccessRule {
	switch {
	case r == nil:
		return nil
	case r.id != "":
		return &granaryv1.AccessRule{Id: r.id}
	}
	return &granaryv1.AccessRule{Allow: []*granaryv1.AllowList{{Principals: r.allow}}, Deny: r.deny}
}

// policy lists the rules of which one applies. It has several where the manual leaves the server a choice.
type policy []*rule

func (p policy) or(rules ...*rule) policy {
	out := slices.Clone(p)
	for _, r := range rules {
		if !slices.Contains(out, r) {
			out = append(out, r)
		}
	}
	return out
}

// frozen returns the policy with the present lists of the named rule.
func (p policy) frozen() (out policy) {
	for _, r := range p {
		if r.id != "" {
			r = &rule{allow: r.allow, deny: r.deny, also: r.also}
		}
		out = append(out, r)
	}
	return out
}

func (p policy) may(who *reader) bool {
	return slices.ContainsFunc(p, func(r *rule) bool { return r.admits(who) })
}

func (p policy) must(who *reader) bool {
	return !slices.ContainsFunc(p, func(r *rule) bool { return !r.admits(who) })
}

// guard is what protects a text or a document: its access rule, and the metadata that the visitor's filter reads.
type guard struct{ access, label policy }

// labelRule is the rule that the metadata "public" amounts to.
func labelRule(public bool) *rule {
	if public {
		return unruled
	}
	return notVisitor
}

func (g guard) or(o guard) guard      { return guard{g.access.or(o.access...), g.label.or(o.label...)} }
func (g guard) may(who *reader) bool  { return g.access.may(who) && g.label.may(who) }
func (g guard) must(who *reader) bool { return g.access.must(who) && g.label.must(who) }

// text is one version of a document, a source in a draft, or a piece of feedback.
type text struct {
	guard
	marker string
	doc    *document // nil until it is a document's
	erased bool
	// copied means that a previous version has the same text. That version keeps the rule that it had when it was replaced.
	copied bool
	// withdrawn means that a change of metadata has hidden the text from the visitor. A backup does not undo that.
	withdrawn bool
	// held has the document's rule from before each later version. A wider rule for new content does not lift it.
	held []policy
	// narrowed has the rules by which a backup's restore may have narrowed this version. They return with it.
	narrowed policy

	wasCurrent bool
	folders    policy // the folder rules that it has had as a previous version; readers must pass all
}

// markerPattern matches markers, which are words that no stemmer changes.
var markerPattern = regexp.MustCompile(`qx[a-z]{8}k`)

// content is the text as it is uploaded. Every text has the word that routes search for.
func (t *text) content() string { return "The dossier " + t.marker + " is filed." }

// may reports whether the reader may get the text. The document's guard also governs its previous versions.
func (t *text) may(who *reader) bool {
	return !t.erased && t.guard.may(who) && (t.doc == nil || t.doc.may(who) && t.doc.folders.must(who)) &&
		t.folders.must(who) &&
		!slices.ContainsFunc(t.held, func(p policy) bool { return !p.may(who) })
}

// widenHeld notes that rules were applied to the text deliberately, which may lift the rules that it is held to.
func (t *text) widenHeld(rules ...*rule) {
	t.held = slices.Clone(t.held)
	for i, p := range t.held {
		t.held[i] = p.or(rules...)
	}
}

func (t *text) must(who *reader) bool {
	return t.guard.must(who) && t.doc.must(who) && t.doc.pastFolders.must(who)
}

// document is a plain document, an archive, a member of one, or a connector's file.
type document struct {
	guard
	kind    kind
	key     string // the id, or the path in the archive or the share
	ownRule bool   // a member's rule was set by hand

	// What the admin saw after the last step.
	name     string
	version  int64
	revision int64
	current  *text // searchable; nil for an archive

	folders     policy // the rules of its folders; readers must pass all
	pastFolders policy // all that it has had, which a restore, an import or a connector may have made its own
}

type kind string

const (
	plain    kind = "document"
	archive  kind = "archive"
	member   kind = "member"
	file     kind = "file"
	unsynced kind = "former file"
	spare    kind = "spare document" // operations leave it to the background work
	ballast  kind = "ballast"        // only makes the knowledge base larger
)

// model is the state that a backup captures.
type model struct {
	docs  []*document
	texts []*text
	named *rule

	folderRules folderRules
}

func (m *model) find(k kind, key string) *document {
	i := slices.IndexFunc(m.docs, func(d *document) bool { return d.kind == k && d.key == key })
	if i < 0 {
		return nil
	}
	return m.docs[i]
}

func (m *model) ofKind(kinds ...kind) []*document {
	return slices.DeleteFunc(slices.Clone(m.docs), func(d *document) bool { return !slices.Contains(kinds, d.kind) })
}

func (m *model) textsOf(d *document) []*text {
	return slices.DeleteFunc(slices.Clone(m.texts), func(t *text) bool { return t.doc != d })
}

// document returns a document, which is created without a rule if it is new.
func (m *model) document(k kind, key string) *document {
	d := m.find(k, key)
	if d == nil {
		d = &document{kind: k, key: key, guard: guard{policy{unruled}, policy{unruled}}}
		m.docs = append(m.docs, d)
	}
	return d
}

// put makes t the next version of d. Without a rule, it keeps the document's. Earlier texts keep theirs:
// a wider rule for new content does not open them.
func (m *model) put(d *document, t *text, r *rule, public bool) {
	for _, earlier := range m.textsOf(d) {
		earlier.held = append(slices.Clip(earlier.held), d.access)
	}
	if r != nil {
		d.access = policy{r}
	}
	d.label = policy{labelRule(public)}
	t.doc, t.guard = d, d.guard
}

// setRule is a deliberate change of a document's rule. It may apply to previous versions too.
func (m *model) setRule(d *document, r *rule) {
	d.access = policy{r}
	for _, t := range m.textsOf(d) {
		t.widenHeld(r)
		if t.copied { // it may have been restored
			t.folders = nil
		}
		if t.access = t.access.or(r); t == d.current && !t.copied {
			t.access = d.access
		}
	}
}

// setLabel is a deliberate change of a document's metadata. A restore can bring the earlier value back.
func (m *model) setLabel(d *document, public bool) {
	if t := d.current; t != nil {
		t.withdrawn = !public && (t.withdrawn || !slices.Contains(d.label, notVisitor))
	}
	d.label = policy{labelRule(public)}
	for _, t := range m.textsOf(d) {
		t.label = t.label.or(d.label...)
	}
}

func (m *model) erase(d *document) {
	for _, t := range m.textsOf(d) {
		t.erased = true
	}
	m.docs = slices.DeleteFunc(m.docs, func(o *document) bool { return o == d })
}

// snapshot returns a function that takes the model back to now, except that erased texts stay erased,
// and later ones are erased.
func (m *model) snapshot() (restore func(keepRevoked bool)) {
	docs, texts, named := map[*document]document{}, map[*text]text{}, *m.named
	order := slices.Clone(m.docs)
	folders := maps.Clone(m.folderRules)
	for _, d := range m.docs {
		docs[d] = *d
	}
	for _, t := range m.texts {
		texts[t] = *t
	}
	return func(keepRevoked bool) {
		m.folderRules = m.folderRules.restoredTo(folders, keepRevoked)
		if keepRevoked {
			named.also = named.also.or(policy{m.named}.frozen()...)
		}

		present := map[*document]policy{} // any of these may narrow the restored document
		if a := m.find(
			archive,
			archiveID,
		); a != nil &&
			keepRevoked { // no text records the rules that it had in between
			present[a] = a.access.frozen().or(nobody)
		}
		for _, t := range m.texts {
			if keepRevoked && t.doc != nil {
				present[t.doc] = present[t.doc].or(slices.Concat(t.access, t.doc.access).frozen()...)
			}
			if saved := texts[t]; saved.doc != nil {
				if keepRevoked && docs[t.doc].current == t {
					kept := t.access.frozen()
					// The document may keep the named rule, which can be widened later.
					if slices.ContainsFunc(kept, named.sharesListsWith) {
						kept = kept.or(m.named)
					}
					saved.held, saved.label = append(slices.Clip(saved.held), kept), t.label
				}
				t.guard, t.held = saved.guard, saved.held
				t.folders, t.wasCurrent = saved.folders, saved.wasCurrent
			} else if t.doc != nil {
				t.erased = true
			}
		}
		m.docs = slices.DeleteFunc(order, func(d *document) bool { return !slices.Contains(m.docs, d) })
		for _, d := range m.docs {
			past := d.pastFolders
			*d = docs[d]
			d.pastFolders = past
			if keepRevoked && slices.Contains(d.access, m.named) { // an intersection copies the narrowed lists
				present[d] = present[d].or(policy{&named}.frozen()...)
			}
			d.access = d.access.or(present[d]...)
			for _, t := range m.textsOf(d) {
				t.narrowed = t.narrowed.or(present[d]...)
			}
			switch t := d.current; {
			case !keepRevoked:
			case t == nil: // no text shows which metadata it gets
				d.label = policy{unruled, notVisitor}
			case t.withdrawn:
				d.label = policy{notVisitor}
			default:
				d.label = d.label.or(t.label...)
			}
		}
		for _, t := range m.texts {
			t.withdrawn = false
		}
		*m.named = named
	}
}
