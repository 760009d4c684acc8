package kb

import (
	"fmt"
	"slices"
	"strings"
)

// Without a folder rule, a new file is open even if those around it are restricted. Its sender is warned.

// maxComparedCopies limits the documents with the same bytes that a new one is compared with.
const maxComparedCopies = 8

// siblingIndex counts the documents that are directly in each folder. It is a cache, built at its first use.
type siblingIndex map[string]*siblings

type siblings struct {
	total  int
	byRule map[*AccessRule]int // by [Document.Access]
}

// isSibling is false for members, which move without an event of their own, and for what is no file. It accepts nil.
func (d *Document) isSibling() bool {
	return d != nil && d.State != StateDeleting && d.Archive() == "" && d.directory() != directory{}
}

func (index siblingIndex) count(folder string, d *Document, by int) {
	s := index[folder]
	if s == nil {
		s = &siblings{byRule: make(map[*AccessRule]int)}
		index[folder] = s
	}

	s.total += by
	s.byRule[d.Access()] += by
	if s.byRule[d.Access()] == 0 {
		delete(s.byRule, d.Access())
	}
	if s.total == 0 {
		delete(index, folder)
	}
}

// accountSiblings updates the index, if there is one, after old changed to now.
func (ac *Access) accountSiblings(old, now *Document) {
	if ac.state == nil || ac.state.siblings == nil {
		return
	}
	if old.isSibling() && now.isSibling() && old.Access() == now.Access() && old.directory() == now.directory() {
		return
	}

	if old.isSibling() {
		ac.state.siblings.count(ac.docs.FolderOf(old), old, -1)
	}
	if now.isSibling() {
		ac.state.siblings.count(ac.docs.FolderOf(now), now, 1)
	}
}

func (ac *Access) siblingsIn(folder string) *siblings {
	if ac.state.siblings == nil {
		ac.state.siblings = make(siblingIndex)
		for folder, d := range ac.docs.table.borrow().scanFolders {
			if d.isSibling() {
				ac.state.siblings.count(folder, d, 1)
			}
		}
	}
	return ac.state.siblings[folder]
}

// UnprotectedFolders returns the folders that probably need a rule, because the events bring an unrestricted file among
// restricted ones. Only documents that the current reader sees count. The events must not be applied yet.
func (ac *Access) UnprotectedFolders(events []Event) (folders []string) {
	if !ac.InUse() {
		return nil
	}

	changes, judged := changesOf(events), make(map[string]string)
	for _, e := range events {
		old, placed := ac.docs.placedBy(e)
		if !placed.isSibling() || old.Access() != nil || changes[placed.ID].setsRule() {
			continue
		}
		folder := ac.docs.FolderOf(placed)
		if old != nil && ac.docs.FolderOf(old) == folder || len(ac.Policy().Covering(folder)) > 0 {
			continue
		}

		if _, isJudged := judged[folder]; !isJudged {
			judged[folder] = ac.mostlyRestricted(folder)
			if judged[folder] == "" && ac.resemblesRestrictedFolder(folder) {
				judged[folder] = folder
			}
		}
		if judged[folder] != "" {
			folders = append(folders, judged[folder])
		} else if old == nil && ac.isCopyFromRestrictedFolder(placed) {
			folders = append(folders, folder)
		}
	}
	return sortedSet(folders)
}

func (c documentChange) setsRule() bool {
	return c.access != nil || c.added != nil && c.added.Access != nil
}

// mostlyRestricted returns the folder if at least half of its files are restricted, or else "". A new subfolder is
// judged by the nearest folder above it that has files.
func (ac *Access) mostlyRestricted(folder string) string {
	for {
		if s := ac.siblingsIn(folder); s != nil {
			open := s.byRule[nil]
			if ac.seesRestricted(s, max(open, 1)) {
				return folder
			}
			if open > 0 {
				return ""
			}
		}

		if folder = ParentFolder(folder); folder == "" || folder == RootFolder {
			return ""
		}
	}
}

// seesRestricted reports whether the current reader sees at least n restricted documents among some siblings.
func (ac *Access) seesRestricted(s *siblings, n int) bool {
	if s.total-s.byRule[nil] < n {
		return false
	}

	for rule, documents := range s.byRule {
		if rule != nil && !ac.hidesRule(rule) {
			n -= documents
		}
		if n <= 0 {
			return true
		}
	}
	return false
}

// resemblesRestrictedFolder reports whether a new uploaded folder may be a restricted one that was dropped with or
// without its parent: the path of one is the end of the other's.
func (ac *Access) resemblesRestrictedFolder(folder string) bool {
	if s := ac.siblingsIn(folder); !ac.hasFolderRules() || !isRelativeFolder(folder) || s != nil && s.byRule[nil] > 0 {
		return false
	}

	endsIn := func(path, end string) bool {
		at := len(path) - len(end)
		return at > 0 && path[at-1] == '/' && strings.EqualFold(path[at:], end)
	}
	for other, s := range ac.state.siblings {
		isAlike := endsIn(folder, other) || endsIn(other, folder)
		if isAlike && len(ac.Policy().Covering(other)) > 0 && ac.seesRestricted(s, 1) {
			return true
		}
	}
	return slices.ContainsFunc(ac.Policy().Covering("/"+folder), func(r FolderRule) bool {
		return !ac.hidesRule(r.Access)
	})
}

// isCopyFromRestrictedFolder recognizes a restricted folder that arrives again under another path.
func (ac *Access) isCopyFromRestrictedFolder(d *Document) bool {
	if !ac.hasFolderRules() || d.Source.Size == 0 {
		return false
	}

	var copies []*Document
	ac.docs.withBytes(d.Source.SHA256, func(twin *Document) bool {
		if !ac.Hides(twin) {
			copies = append(copies, twin)
		}
		return len(copies) < maxComparedCopies
	})
	return len(copies) > 0 && !slices.ContainsFunc(copies, func(twin *Document) bool { return twin.bound == nil })
}

// UnprotectedFolderWarning is the same text for all files of a folder, so that a client shows it once.
func UnprotectedFolderWarning(knowledgeBase, folder string) string {
	return fmt.Sprintf("New files in the folder %q are unrestricted, although related files have an access rule. "+
		"To cover present and future files, restrict the folder in the console, or run: "+
		"granary folder set-access %s '%s' --allow PRINCIPAL",
		folder, knowledgeBase, strings.ReplaceAll(folder, "'", `'\''`))
}
