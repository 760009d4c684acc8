package doc

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/resource"
	"granary.dev/granary/internal/domain/kb"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Only the client knows that a directory was renamed, and which files a sync removes.

// rename is the old and the new folder of a directory.
type rename struct{ from, to string }

// renamedDirectories returns the directories that have another path now. A directory counts as renamed if it is gone
// or replaced, and a file of it is in the same place of a directory that had no documents.
func (p *planner) renamedDirectories(steps []step) (renames []rename) {
	if !slices.ContainsFunc(steps, func(s step) bool { return s.oldOrigin != "" }) {
		return nil
	}

	documents, unchanged := p.countByFolder(steps)
	isGone := func(origin string) bool {
		return isMissing(localPath(origin)) ||
			slices.ContainsFunc(p.set.roots, func(root sourceRoot) bool { return root.missing(origin) })
	}

	seen := make(map[[2]string]bool)
	for _, s := range steps {
		was, is := parentOrigin(s.oldOrigin), parentOrigin(s.from)
		for ; was != "" && was != is && !seen[[2]string{was, is}]; was, is = parentOrigin(was), parentOrigin(is) {
			seen[[2]string{was, is}] = true

			// A directory's only file may just have been taken out of it.
			r := rename{kb.FolderOfOrigin(was + "/"), kb.FolderOfOrigin(is + "/")}
			isReplaced := documents[r.from] > 1 && unchanged[r.from] == 0
			if documents[r.to] == 0 && (isReplaced || isGone(was)) {
				renames = append(renames, r)
			}
			if path.Base(was) != path.Base(is) {
				break
			}
		}
	}
	return renames
}

// countByFolder counts the known documents in each folder at any depth, and those whose files are still the same.
func (p *planner) countByFolder(steps []step) (documents, unchanged map[string]int) {
	documents, unchanged = make(map[string]int), make(map[string]int)
	count := func(counts map[string]int, d *granaryv1.Document) {
		for folder := d.GetFolder(); folder != ""; folder = kb.ParentFolder(folder) {
			counts[folder]++
		}
	}

	for _, d := range p.known {
		count(documents, d)
	}
	for _, s := range steps {
		if d := p.known[s.from]; s.oldOrigin == "" && d.GetSha256() == s.hash {
			count(unchanged, d)
		}
	}
	return documents, unchanged
}

// renamedFolders returns the restricted folders in renamed directories, by their new paths.
func (p *planner) renamedFolders(ctx context.Context, steps []step) (map[string]string, error) {
	renames := p.renamedDirectories(steps)
	if len(renames) == 0 {
		return nil, nil
	}

	// The list has the empty folders. Documents show the rules that apply under another spelling, or that it hides.
	listed, err := restrictedFolders(ctx, p.session, p.kb)
	if err != nil {
		return nil, err
	}
	ruleAt := p.ruleFolders()
	for _, folder := range listed {
		ruleAt[folder] = folder
	}

	renamed := make(map[string]string)
	for _, r := range renames {
		for folder, restricted := range ruleAt {
			to := r.to + strings.TrimPrefix(folder, r.from)
			if kb.IsInFolder(folder, r.from) && !kb.FolderCovers(restricted, to) {
				renamed[to] = restricted
			}
		}
	}
	return renamed, nil
}

// ruleFolders returns the restricted folders of the known documents, by the outermost directory that each covers.
func (p *planner) ruleFolders() map[string]string {
	ruleAt := make(map[string]string)
	for _, d := range p.known {
		for _, restricted := range d.GetRestrictedBy() {
			folder := d.GetFolder()
			for folder != "" && kb.FolderCovers(restricted, kb.ParentFolder(folder)) {
				folder = kb.ParentFolder(folder)
			}
			ruleAt[folder] = restricted
		}
	}
	return ruleAt
}

func parentOrigin(origin string) string { return origin[:max(0, strings.LastIndexByte(origin, '/'))] }

// restrictRenamed gives renamed folders their rules, before any document moves there.
func (ad *adder) restrictRenamed(ctx context.Context, renamed map[string]string) error {
	for _, folder := range slices.Sorted(maps.Keys(renamed)) {
		if err := ad.copyFolderRule(ctx, renamed[folder], folder); err != nil {
			return err
		}
	}
	return nil
}

func (ad *adder) copyFolderRule(ctx context.Context, from, to string) error {
	s := ad.session
	source, err := folderRules(ctx, s, ad.kb, from)
	if err != nil {
		return err
	}
	target, err := folderRules(ctx, s, ad.kb, to)
	rule := source.GetAccess() // nil if the caller may not read rules
	if own := target.GetAccess(); own != nil && rule != nil && own.GetId() != rule.GetId() {
		s.Warn(fmt.Sprintf("The folder %q has moved to %q, which already has a different rule. That rule applies "+
			"instead, and may admit more readers. Compare them with: granary folder list %s", from, to, resource.KBID(ad.kb)))
	}
	if err != nil || target.GetAccess() != nil || rule == nil && target.GetRestricted() {
		return err
	}

	refusal := &cmdutil.Failure{
		Message: fmt.Sprintf("the restricted folder %s has moved to %s, which has no rule", from, to),
		Notes: []string{fmt.Sprintf("ask an admin to run: granary folder set-access %s %s --allow PRINCIPAL",
			resource.KBID(ad.kb), shellQuote(to))},
	}
	if rule == nil {
		return refusal
	}
	if !strings.HasPrefix(rule.GetId(), "inline-") {
		rule = &granaryv1.AccessRule{Id: rule.GetId()}
	}

	ad.show.note(fmt.Sprintf("the folder %s gets the rule of %s, which has moved there", to, from))
	if ad.options.dryRun {
		return nil
	}

	s.ExpectWarning(kb.EmptyFolderWarning(to))
	_, err = cmdutil.CallWithRetry(ctx, s, s.Rules.SetFolderAccess, &granaryv1.SetFolderAccessRequest{
		KnowledgeBase: ad.kb,
		Folder:        to,
		Change:        &granaryv1.SetFolderAccessRequest_Access{Access: rule},
		Copied:        true,
		RequestId:     cmdutil.RequestID(),
	})
	if connect.CodeOf(err) == connect.CodePermissionDenied {
		return refusal
	}
	return err
}

// markSuccessors marks the new files that may be restricted ones which were both edited and renamed: those with the
// directory or the name of a restricted file that is gone.
func (todo *plan) markSuccessors() {
	directories, names := make(map[string]bool), make(map[string]bool)
	for _, d := range todo.missing {
		if isRestricted(d) {
			directories[parentOrigin(d.GetOrigin())], names[path.Base(d.GetOrigin())] = true, true
		}
	}

	for i, s := range todo.steps {
		todo.steps[i].mayBeSuccessor = s.isNew && (directories[parentOrigin(s.from)] || names[path.Base(s.from)])
	}
}

// markStrays marks the new files in existing open folders that have the name of one which has left a restricted folder.
// Their remedy is a rule for the file, not for its whole folder.
func (p *planner) markStrays(todo *plan) {
	left, isOpen := make(map[string]string), make(map[string]bool)
	for _, d := range todo.missing {
		if len(d.GetRestrictedBy()) > 0 {
			left[path.Base(d.GetOrigin())] = d.GetFolder()
		}
	}
	for origin, d := range p.known {
		if !isRestricted(d) {
			isOpen[parentOrigin(origin)] = true
		}
	}

	for i, s := range todo.steps {
		if s.isNew && isOpen[parentOrigin(s.from)] {
			todo.steps[i].strayFrom = left[path.Base(s.from)]
		}
	}
}

// warnOfVanished names the restricted folders that a sync empties. Once their documents are deleted, nothing shows
// that a later directory is the same one.
func (p *planner) warnOfVanished(todo *plan) {
	vanished := make(map[string]bool)
	for _, d := range todo.missing {
		for _, folder := range d.GetRestrictedBy() {
			vanished[folder] = true
		}
	}
	for _, folder := range todo.renamed {
		delete(vanished, folder)
	}

	for _, folder := range slices.Sorted(maps.Keys(vanished)) {
		isInside := func(s step) bool { return kb.FolderCovers(folder, kb.FolderOfOrigin(s.from)) }
		if folder != kb.RootFolder && !slices.ContainsFunc(todo.steps, isInside) {
			p.session.Warn(fmt.Sprintf("The synced files of the restricted folder %q are gone. Its rule covers only "+
				"that path, so restrict any other path before they come back there.", folder))
		}
	}
}

// warnOfOpenCopies warns if files have left a restricted folder, and were already added elsewhere without a rule.
func (p *planner) warnOfOpenCopies(missing []*granaryv1.Document) {
	wasRestricted := make(map[string]bool) // by content hash
	for _, d := range missing {
		if len(d.GetRestrictedBy()) > 0 && d.GetSizeBytes() > 0 {
			wasRestricted[d.GetSha256()] = true
		}
	}

	for _, src := range p.set.list {
		if d := p.known[src.from]; wasRestricted[d.GetSha256()] && !isRestricted(d) && d.GetFolder() != "" {
			p.session.Warn(kb.UnprotectedFolderWarning(resource.KBID(p.kb), d.GetFolder()))
		}
	}
}

// warnIfUnprotected uses the words of the server, so that a folder gets only one warning.
func (ad *adder) warnIfUnprotected(s step, d *granaryv1.Document) {
	switch {
	case isRestricted(d) || d.GetFolder() == "":
	case s.strayFrom != "":
		ad.session.Warn(fmt.Sprintf("The file %q is unrestricted, but may have come from the restricted folder %q. "+
			"To restrict it, run: granary doc set-access %s %s --allow PRINCIPAL",
			d.GetDisplayName(), s.strayFrom, resource.KBID(ad.kb), path.Base(d.GetName())))
	case s.mayBeSuccessor:
		ad.session.Warn(kb.UnprotectedFolderWarning(resource.KBID(ad.kb), d.GetFolder()))
	}
}
