package doc

import (
	"context"
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/client/sources"
	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/resource"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// The server applies the rules of folders. This file covers what only the client knows: that a directory was renamed,
// which files a sync removes, and where a file is whose path is not sent.

// folderRules returns a folder with its rules, or nil if the server or the knowledge base can have none.
func folderRules(ctx context.Context, s *cmdutil.Session, base, folder string) (*granaryv1.Folder, error) {
	req := &granaryv1.ListFoldersRequest{KnowledgeBase: resource.KBName(base), Folder: folder, RulesOnly: true}
	res, err := cmdutil.CallWithRetry(ctx, s, s.Rules.ListFolders, req)

	// The call that adds the document reports a missing knowledge base or role.
	switch connect.CodeOf(err) {
	case connect.CodeUnimplemented, connect.CodeNotFound, connect.CodePermissionDenied:
		return nil, nil
	}
	if cmdutil.ReasonOf(err) == apierror.ReasonUpgradeUnfinished {
		return nil, nil
	}
	return res.GetFolder(), err
}

// checkStaysRestricted refuses to take a file from a restricted directory to a folder that lacks its rules.
func checkStaysRestricted(ctx context.Context, s *cmdutil.Session, base, file, target, why string) error {
	from, err := folderRules(ctx, s, base, cmdutil.LocalFolder(filepath.Dir(file)))
	if !from.GetRestricted() {
		return err
	}
	to, err := folderRules(ctx, s, base, target)
	if err != nil {
		return err
	}

	isLost := func(r *granaryv1.FolderRule) bool { return !kb.FolderCovers(r.GetFolder(), target) }
	losesOwnRule := from.GetAccess() != nil && !kb.FolderCovers(from.GetPath(), target)
	if to.GetRestricted() && !losesOwnRule && !slices.ContainsFunc(from.GetInherited(), isLost) {
		return nil
	}
	return &cmdutil.Failure{
		Message: fmt.Sprintf("%s is in the restricted folder %s, but %s", file, from.GetPath(), why),
		Notes:   []string{"say who may read it with --allow or --rule"},
	}
}

// checkWithoutOrigin is checkStaysRestricted for a file that is added with --id, which leaves out its path.
func (set *sourceSet) checkWithoutOrigin(ctx context.Context, s *cmdutil.Session, spec *granaryv1.DocumentSpec) error {
	if len(set.list) != 1 || set.list[0].file == "" || set.list[0].from != "" || spec.GetAccess() != nil {
		return nil
	}

	src, base := set.list[0], spec.GetKnowledgeBase()
	target := kb.FolderOfOrigin(kb.UploadScheme + sources.EscapePath(src.name))
	refusal := checkStaysRestricted(ctx, s, base, src.file, target, "with --id its document would not be")
	if refusal == nil {
		return nil
	}

	// An existing document keeps its rule and its origin.
	res, _ := cmdutil.Call(
		ctx,
		s,
		s.Docs.GetDocument,
		&granaryv1.GetDocumentRequest{Name: base + "/documents/" + src.id},
	)
	if d := res.GetDocument(); d.GetAccess() != nil || d.GetOrigin() != "" && isRestricted(d) {
		return nil
	}
	return refusal
}

func isRestricted(d *granaryv1.Document) bool {
	return d.GetAccess() != nil || len(d.GetRestrictedBy()) > 0
}

// renamedFolders returns the restricted folders whose directories have another path now, by that new path. A directory
// counts as renamed if it is gone, and a file of it is in the same place of a directory that had no documents.
func (p *planner) renamedFolders(steps []step) map[string]string {
	occupied := make(map[string]bool)
	for _, d := range p.known {
		for folder := d.GetFolder(); folder != "" && !occupied[folder]; folder = kb.ParentFolder(folder) {
			occupied[folder] = true
		}
	}
	isGone := func(origin string) bool {
		return isMissing(localPath(origin)) ||
			slices.ContainsFunc(p.set.roots, func(root sourceRoot) bool { return root.missing(origin) })
	}

	renamed := make(map[string]string)
	for _, s := range steps {
		if s.oldOrigin == "" {
			continue
		}
		for _, restricted := range s.doc.GetRestrictedBy() {
			if kb.FolderCovers(restricted, kb.FolderOfOrigin(s.from)) {
				continue
			}

			// Go up to the directory that has the rule, as long as both paths agree.
			was, is := parentOrigin(s.oldOrigin), parentOrigin(s.from)
			for kb.FolderCovers(restricted, kb.FolderOfOrigin(was)) && path.Base(was) == path.Base(is) && was != is {
				was, is = parentOrigin(was), parentOrigin(is)
			}
			isSubfolder := kb.FolderCovers(restricted, kb.FolderOfOrigin(was))
			if folder := kb.FolderOfOrigin(is + "/"); !isSubfolder && !occupied[folder] && isGone(was) {
				renamed[folder] = restricted
			}
		}
	}
	return renamed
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

// warnIfUnprotected uses the words of the server, so that a folder gets only one warning.
func (ad *adder) warnIfUnprotected(s step, d *granaryv1.Document) {
	if s.mayBeSuccessor && !isRestricted(d) && d.GetFolder() != "" {
		ad.session.Warn(kb.UnprotectedFolderWarning(resource.KBID(ad.kb), d.GetFolder()))
	}
}
