package kb

import (
	"fmt"
	"slices"
	"strings"

	"granary.dev/granary/internal/domain/apierror"
)

// Limits of the folder rules of one knowledge base. Those that have followed files have the same limits again, so that
// an editor's syncs cannot use up those of admins.
const (
	MaxFolderRules     = 1000
	maxFolderRuleBytes = 1 << 20 // of all paths and principals, which an export sends in one message
)

// FolderRule is the access rule of a folder.
type FolderRule struct {
	Folder string      `json:"folder"`
	Access *AccessRule `json:"access,omitempty"`

	// KeepWhenMoved gives the rule to each document that leaves the folder. It needs [FormatNinth], like the rest.
	KeepWhenMoved bool `json:"keep_when_moved,omitempty"`
	// Share is equal for the paths that have one rule between them, and 0 if the rule has never followed files.
	Share int64 `json:"share,omitempty"`
	// Followed numbers the paths that a shared rule has followed to, from 1. It is 0 where an admin set the rule.
	Followed int64 `json:"followed,omitempty"`
}

// FolderRuleSet gives a folder another rule, or none. The paths with the same [FolderRule.Share] get it too. It is the
// only event, however many documents they have.
type FolderRuleSet FolderRule

// Type implements Event.
func (*FolderRuleSet) Type() string { return "folder.access_changed" }

// FolderRules returns the rules of all folders, ordered by path. The caller must not modify the result.
func (p Policy) FolderRules() []FolderRule { return p.folders }

// FolderRule returns a folder's own rule, or nil.
func (p Policy) FolderRule(folder string) *AccessRule { return p.Folder(folder).Access }

// Folder returns a folder's own rule with its settings. Only the path is set if it has none.
func (p Policy) Folder(folder string) FolderRule {
	if at, found := p.findFolder(folder); found {
		return p.folders[at]
	}
	return FolderRule{Folder: folder}
}

// SharedWith returns the other paths that share a rule, in order.
func (p Policy) SharedWith(rule FolderRule) (paths []string) {
	if rule.Share == 0 {
		return nil
	}

	for _, r := range p.folders {
		if r.Share == rule.Share && r.Folder != rule.Folder {
			paths = append(paths, r.Folder)
		}
	}
	return paths
}

func (p Policy) findFolder(folder string) (at int, found bool) {
	return slices.BinarySearchFunc(p.folders, folder, func(r FolderRule, path string) int {
		return strings.Compare(r.Folder, path)
	})
}

// Covering returns the rules that apply to the documents in a folder, ordered by path.
func (p Policy) Covering(folder string) (rules []FolderRule) {
	// A rule can only cover a path that has the name of its folder. That of the root is empty.
	var candidates []int
	for _, name := range sortedSet(strings.Split(nameKey(folder)+"/", "/")) {
		candidates = append(candidates, p.foldersByName[name]...)
	}
	slices.Sort(candidates)

	for _, at := range candidates {
		if r := p.folders[at]; FolderCovers(r.Folder, folder) {
			rules = append(rules, r)
		}
	}
	return rules
}

// AllowsFolders reports whether a reader passes all of some folders' rules.
func (p Policy) AllowsFolders(r *Reader, rules []FolderRule) bool {
	return !slices.ContainsFunc(rules, func(f FolderRule) bool { return !p.Allows(r, f.Access) })
}

// AllowsDraft reports whether a reader will see the document that a draft's source becomes.
func (p Policy) AllowsDraft(r *Reader, s *DraftSource) bool {
	d := Document{Origin: s.Origin, Name: s.Name, MediaType: s.MediaType}
	if d.Origin == "" {
		d.Origin = s.Source.URL
	}
	return p.Allows(r, s.Access) && p.AllowsFolders(r, p.Covering(d.directory().folder()))
}

// withFolderRule returns the policy after an event. It copies the list, which searches may be reading.
func (p Policy) withFolderRule(e *FolderRuleSet) Policy {
	return p.withFolders(setFolderRule(slices.Clone(p.folders), FolderRule(*e)))
}

// setFolderRule changes an ordered list in place, as a [FolderRuleSet] does.
func setFolderRule(rules []FolderRule, now FolderRule) []FolderRule {
	at, found := Policy{folders: rules}.findFolder(now.Folder)
	if found {
		rules = slices.Delete(rules, at, at+1)
	}
	if now.Access != nil {
		rules = slices.Insert(rules, at, now)
	}

	for i, r := range rules {
		if now.Share != 0 && r.Share == now.Share {
			rules[i].Access, rules[i].KeepWhenMoved = now.Access, now.KeepWhenMoved
		}
	}
	return rules
}

func (p Policy) withFolders(rules []FolderRule) Policy {
	p.folders, p.foldersByName = rules, nil
	if len(rules) > 0 {
		p.foldersByName = make(map[string][]int, len(rules))
	}
	for at, r := range rules {
		name := nameKey(r.Folder[strings.LastIndexByte(r.Folder, '/')+1:])
		p.foldersByName[name] = append(p.foldersByName[name], at)
	}
	return p
}

// nameKey is equal for names that differ only in letter case.
func nameKey(name string) string { return strings.ToLower(strings.ToUpper(name)) }

// FolderRuleRequest is the input of [Folders.SetRule].
type FolderRuleRequest struct {
	Folder        string
	Access        *AccessRule // nil removes the rule from this path
	KeepWhenMoved *bool       // nil keeps the setting
	Unshare       bool        // the other paths that share the rule stay as they are
	IsCopy        bool        // see [Folders.shareCopy]
}

// SetRule decides to give a folder a rule. It returns no events if nothing changes.
func (f *Folders) SetRule(r FolderRuleRequest) ([]Event, error) {
	if err := f.access.owner.Exists(); err != nil {
		return nil, err
	}
	rule, err := f.access.ResolveSharedRule(r.Access)
	if err != nil {
		return nil, err
	}

	policy := f.access.Policy()
	old := policy.Folder(r.Folder)
	now := old
	if rule.id() != old.Access.id() {
		now.Access = rule
	}
	if r.KeepWhenMoved != nil {
		now.KeepWhenMoved = *r.KeepWhenMoved
	}
	if r.Unshare {
		now.Share, now.Followed = 0, 0
	}
	if rule == nil {
		now = FolderRule{Folder: r.Folder}
	}
	if now == old {
		return nil, nil
	}

	e := new(FolderRuleSet(now))
	if err := policy.withFolderRule(e).checkFolderLimits(); err != nil {
		return nil, err
	}
	if rule != nil {
		if err := f.checkNoTenantFiles(r.Folder); err != nil {
			return nil, err
		}
	}
	if r.IsCopy && old.Access == nil {
		return f.shareCopy(now), nil
	}
	return []Event{e}, nil
}

// ImportFolderRules decides the folder rules of a new knowledge base. Named rules come with their lists.
func ImportFolderRules(rules []FolderRule) (events []Event, err error) {
	var policy Policy
	for _, r := range rules {
		if _, isConnector := ConnectorOfFolder(r.Folder); isConnector || r.Access == nil || r.Access.isReference() {
			return nil, apierror.InvalidField("folder_rules", "must each have a folder and an allow list")
		}
		if !r.Access.IsInline() {
			events = append(events, &AccessRuleSet{Rule: r.Access})
			r.Access = &AccessRule{ID: r.Access.ID}
		}

		policy.folders, events = append(policy.folders, r), append(events, new(FolderRuleSet(r)))
	}

	if err := policy.checkFolderLimits(); err != nil {
		return nil, err
	}
	return events, nil
}

func (p Policy) checkFolderLimits() error {
	var set, followed struct{ rules, bytes int }
	for _, r := range p.folders {
		total := &set
		if r.Followed > 0 {
			total = &followed
		}
		total.rules++
		total.bytes += len(r.Folder) + r.Access.Size()
	}
	if max(set.rules, followed.rules) <= MaxFolderRules && max(set.bytes, followed.bytes) <= maxFolderRuleBytes {
		return nil
	}

	return apierror.Errorf(
		apierror.CodeResourceExhausted,
		apierror.ReasonTooMany,
		"a knowledge base can have at most %d folder rules, of %d MiB together; restrict parent folders, and use groups",
		MaxFolderRules,
		maxFolderRuleBytes>>20,
	)
}

// checkNoTenantFiles refuses to restrict a folder with a document whose bytes the whole tenant can download.
func (f *Folders) checkNoTenantFiles(folder string) error {
	for d := range f.docs.Where(f.isFromTenantFile) {
		if d.State != StateDeleting && FolderCovers(folder, f.docs.FolderOf(d)) {
			return apierror.InvalidField("folder", "has the document "+d.ID+", which was created from a file that all "+
				"viewers of the tenant can download; delete the file, and upload its content as a document instead")
		}
	}
	return nil
}

func (f *Folders) isFromTenantFile(d *Document) bool {
	archive := f.docs.get(d.Archive())
	return d.Source.File != "" || archive != nil && archive.Source.File != ""
}

// checkUnusedByFolders refuses to delete a named rule that a folder has.
func (p Policy) checkUnusedByFolders(id string) error {
	for _, r := range p.folders {
		if r.Access.ID == id {
			return apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonAccessRuleInUse,
				"the folder %q has the access rule %q; give it another rule first", r.Folder, id).
				With("access_rule", id)
		}
	}
	return nil
}

// EmptyFolderWarning is for the first rule of a folder without documents, whose path may be mistyped.
func EmptyFolderWarning(folder string) string {
	return fmt.Sprintf("The folder %q has no documents yet. The rule applies to those that are added to it.", folder)
}
