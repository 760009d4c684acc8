package doc

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/client/bodylimit"
	"granary.dev/granary/client/sources"
	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/resource"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// The server decides whether the rules of folders follow files to a new path. The client tells it which files are about
// to come, and which directories they have left.

func parentOrigin(origin string) string { return origin[:max(0, strings.LastIndexByte(origin, '/'))] }

// leftDirectories yields the origins of the directories above a moved file whose paths differ now.
func (s step) leftDirectories(yield func(origin string) bool) {
	was, is := parentOrigin(s.oldOrigin), parentOrigin(s.from)
	for was != "" && was != is && yield(was) && path.Base(was) == path.Base(is) {
		was, is = parentOrigin(was), parentOrigin(is)
	}
}

// vacatedDirectories reports for each directory that a file has left whether it is gone, or has none of its earlier files.
func (p *planner) vacatedDirectories(steps []step) map[string]bool {
	if !slices.ContainsFunc(steps, func(s step) bool { return s.oldOrigin != "" }) {
		return nil
	}

	documents, unchanged := p.countByFolder(steps)
	isGone := func(origin string) bool {
		return isMissing(localPath(origin)) ||
			slices.ContainsFunc(p.set.roots, func(root sourceRoot) bool { return root.missing(origin) })
	}

	vacated := make(map[string]bool)
	for _, s := range steps {
		for origin := range s.leftDirectories {
			if _, isKnown := vacated[origin]; !isKnown {
				// A directory's only file may just have been taken out of it.
				folder := kb.FolderOfOrigin(origin + "/")
				vacated[origin] = documents[folder] > 1 && unchanged[folder] == 0 || isGone(origin)
			}
		}
	}
	return vacated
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

// announce lets the server restrict the folders of new and moved files, before any of them is sent.
func (ad *adder) announce(ctx context.Context, todo *plan) error {
	hasRules := true
	send := func(steps []step) error {
		request := ad.announcement(steps, todo.vacated)
		response, err := cmdutil.CallWithRetry(ctx, ad.session, ad.session.Docs.AnnounceFiles, request)
		hasRules = !response.GetNoRules()
		for _, r := range response.GetFollowed() {
			if !r.GetCopied() { // the server warns of copies
				ad.show.note(fmt.Sprintf("the folder %s gets the rule of %s, which has moved there",
					r.GetToFolder(), r.GetFromFolder()))
			}
		}
		return err
	}

	for steps := range slices.Chunk(todo.arriving, sources.MaxAnnouncedFiles) {
		err := bodylimit.Split(steps, send)
		if connect.CodeOf(err) == connect.CodeUnimplemented ||
			cmdutil.ReasonOf(err) == apierror.ReasonUpgradeUnfinished {
			return ad.checkVacated(ctx, todo)
		}
		if err != nil || !hasRules {
			return err
		}
	}
	return nil
}

// arrivingSteps returns the steps that may bring a tree to another path. A file that is added alone is no tree.
func (p *planner) arrivingSteps(steps []step) (arriving []step) {
	for _, s := range steps {
		isNew := p.known[s.from] == nil && (s.isNew || len(steps) > 1)
		if s.err == nil && s.file != "" && s.from != "" && (isNew || s.oldOrigin != "") {
			arriving = append(arriving, s)
		}
	}
	return arriving
}

func (ad *adder) announcement(steps []step, isVacated map[string]bool) *granaryv1.AnnounceFilesRequest {
	request := &granaryv1.AnnounceFilesRequest{
		Parent:       ad.kb,
		ValidateOnly: ad.options.dryRun,
		RequestId:    cmdutil.RequestID(),
	}

	vacated := make(map[string]bool)
	for _, s := range steps {
		file := &granaryv1.AnnouncedFile{Origin: s.from, Sha256: s.hash, PreviousOrigin: s.oldOrigin}
		if s.hash == "" && s.oldOrigin == "" {
			file.Sha256, _ = s.sum() // an unreadable file fails later, at its upload
		}
		request.Files = append(request.Files, file)

		for origin := range s.leftDirectories {
			if folder := kb.FolderOfOrigin(origin + "/"); isVacated[origin] && kb.IsSubfolder(folder) {
				vacated[folder] = true
			}
		}
	}
	request.VacatedFolders = slices.Sorted(maps.Keys(vacated))
	return request
}

// checkVacated stops a sync that would take a whole directory out of its rule, if the server is too old to follow it.
func (ad *adder) checkVacated(ctx context.Context, todo *plan) error {
	isChecked := make(map[[2]string]bool)
	for _, s := range todo.arriving {
		from, to := kb.FolderOfOrigin(s.oldOrigin), kb.FolderOfOrigin(s.from)
		if !todo.losesRuleOfVacated(s) || isChecked[[2]string{from, to}] {
			continue
		}
		isChecked[[2]string{from, to}] = true

		target, err := folderRules(ctx, ad.session, ad.kb, to)
		if err != nil {
			return err
		}
		isNew := func(r *granaryv1.FolderRule) bool { return !slices.Contains(s.doc.GetRestrictedBy(), r.GetFolder()) }
		isOpaque := target.GetRestricted() &&
			len(target.GetInherited()) == 0 // it has its own, or the caller may not read them
		if !isOpaque && target.GetAccess() == nil && !slices.ContainsFunc(target.GetInherited(), isNew) {
			return &cmdutil.Failure{
				Message: fmt.Sprintf("the restricted folder %s has moved to %s, which has no rule", from, to),
				Notes: []string{fmt.Sprintf("upgrade the server, or run as an admin: granary folder set-access %s %s "+
					"--allow PRINCIPAL", resource.KBID(ad.kb), shellQuote(to))},
			}
		}
	}
	return nil
}

// losesRuleOfVacated reports whether a step moves a document out of a rule that is at or inside a vacated directory.
func (todo *plan) losesRuleOfVacated(s step) bool {
	for origin := range s.leftDirectories {
		left := kb.FolderOfOrigin(origin + "/")
		isLost := func(restricted string) bool {
			return !kb.FolderCovers(restricted, kb.ParentFolder(left)) &&
				!kb.FolderCovers(restricted, kb.FolderOfOrigin(s.from))
		}
		if todo.vacated[origin] && slices.ContainsFunc(s.doc.GetRestrictedBy(), isLost) {
			return true
		}
	}
	return false
}
