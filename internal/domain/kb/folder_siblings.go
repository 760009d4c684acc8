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

// isSibling is false for members, which move without an event of their own, for verified answers, whose readers follow
// from their sources, and for what is no file. It accepts nil.
func (d *Document) isSibling() bool {
	if d == nil || d.State == StateDeleting {
		return false
	}
	return d.Archive() == "" && d.Verification == nil && d.directory() != directory{}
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
func (f *Folders) accountSiblings(old, now *Document) {
	if f.siblings == nil {
		return
	}
	if old.isSibling() && now.isSibling() && old.Access() == now.Access() && old.directory() == now.directory() {
		return
	}

	if old.isSibling() {
		f.siblings.count(f.docs.FolderOf(old), old, -1)
	}
	if now.isSibling() {
		f.siblings.count(f.docs.FolderOf(now), now, 1)
	}
}

func (f *Folders) siblingsIn(folder string) *siblings {
	if f.siblings == nil {
		f.siblings = make(siblingIndex)
		for folder, d := range f.docs.table.borrow().scanFolders {
			if d.isSibling() {
				f.siblings.count(folder, d, 1)
			}
		}
	}
	return f.siblings[folder]
}

// Unprotected returns the folders that probably need a rule, because the events bring an unrestricted file among
// restricted ones. Only documents that the current reader sees count. The events must not be applied yet.
func (f *Folders) Unprotected(events []Event) (folders []string) {
	if !f.access.InUse() {
		return nil
	}

	isAnswer := make(map[string]bool)
	for _, e := range events {
		if e, ok := e.(*DocumentVerified); ok {
			isAnswer[e.ID] = true
		}
	}

	changes, judged := changesOf(events), make(map[string]string)
	for _, e := range events {
		old, placed := f.docs.placedBy(e)
		if !placed.isSibling() || isAnswer[placed.ID] || old.Access() != nil || changes[placed.ID].setsRule() {
			continue
		}
		folder := f.docs.FolderOf(placed)
		if old != nil && f.docs.FolderOf(old) == folder || len(f.access.Policy().Covering(folder)) > 0 {
			continue
		}

		if _, isJudged := judged[folder]; !isJudged {
			judged[folder] = f.mostlyRestricted(folder)
			if judged[folder] == "" && f.resemblesRestrictedFolder(folder) {
				judged[folder] = folder
			}
		}
		if judged[folder] != "" {
			folders = append(folders, judged[folder])
		} else if old == nil && f.isCopyFromRestrictedFolder(placed) {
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
func (f *Folders) mostlyRestricted(folder string) string {
	for {
		if s := f.siblingsIn(folder); s != nil {
			open := s.byRule[nil]
			if f.seesRestricted(s, max(open, 1)) {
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
func (f *Folders) seesRestricted(s *siblings, n int) bool {
	if s.total-s.byRule[nil] < n {
		return false
	}

	for rule, documents := range s.byRule {
		if rule != nil && !f.access.hidesRule(rule) {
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
func (f *Folders) resemblesRestrictedFolder(folder string) bool {
	if s := f.siblingsIn(
		folder,
	); !f.access.hasFolderRules() || !isRelativeFolder(folder) ||
		s != nil && s.byRule[nil] > 0 {
		return false
	}

	endsIn := func(path, end string) bool {
		at := len(path) - len(end)
		return at > 0 && path[at-1] == '/' && strings.EqualFold(path[at:], end)
	}
	for other, s := range f.siblings {
		isAlike := endsIn(folder, other) || endsIn(other, folder)
		if isAlike && len(f.access.Policy().Covering(other)) > 0 && f.seesRestricted(s, 1) {
			return true
		}
	}
	return slices.ContainsFunc(f.access.Policy().Covering("/"+folder), func(r FolderRule) bool {
		return !f.access.hidesRule(r.Access)
	})
}

// isCopyFromRestrictedFolder recognizes a restricted folder that arrives again under another path.
func (f *Folders) isCopyFromRestrictedFolder(d *Document) bool {
	if !f.access.hasFolderRules() || d.Source.Size == 0 {
		return false
	}

	var copies []*Document
	f.docs.withBytes(d.Source.SHA256, func(twin *Document) bool {
		if !f.access.Hides(twin) {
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
