package doc

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/client/sources"
	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/resource"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// The server applies the rules of folders. Only the client knows where a file is whose origin is not its path.

// folderRules returns a folder with its rules, or nil if the server or the knowledge base can have none.
func folderRules(ctx context.Context, s *cmdutil.Session, base, folder string) (*granaryv1.Folder, error) {
	req := &granaryv1.ListFoldersRequest{KnowledgeBase: resource.KBName(base), Folder: folder, RulesOnly: true}
	res, err := cmdutil.CallWithRetry(ctx, s, s.Rules.ListFolders, req)

	if meansNoRules(err) {
		return nil, nil
	}
	return res.GetFolder(), err
}

// meansNoRules includes a missing knowledge base or role, which the call that adds the document reports.
func meansNoRules(err error) bool {
	switch connect.CodeOf(err) {
	case connect.CodeUnimplemented, connect.CodeNotFound, connect.CodePermissionDenied:
		return true
	}
	return cmdutil.ReasonOf(err) == apierror.ReasonUpgradeUnfinished
}

// restrictedFolders returns the folders below the top level that have a rule. A caller who may not read rules gets
// only the outermost ones.
func restrictedFolders(ctx context.Context, s *cmdutil.Session, base string) (folders []string, _ error) {
	req := &granaryv1.ListFoldersRequest{
		KnowledgeBase: resource.KBName(base),
		Recursive:     true,
		PageSize:      cmdutil.PageSize,
	}
	isCovered := make(map[string]bool)
	for page, err := range cmdutil.Pages(ctx, s, s.Rules.ListFolders, req) {
		if meansNoRules(err) {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}

		isCovered[kb.RootFolder] = page.GetFolder().GetRestricted()
		for _, f := range page.GetFolders() { // parents come first
			isCovered[f.GetPath()] = f.GetRestricted()
			isOutermost := f.GetRestricted() && !isCovered[f.GetParent()]
			if f.GetAccess() != nil || isOutermost && len(f.GetInherited()) == 0 {
				folders = append(folders, f.GetPath())
			}
		}
	}
	return folders, nil
}

// namesReaders reports whether a rule can stand in for that of a folder. One that only denies cannot.
func namesReaders(rule *granaryv1.AccessRule) bool {
	isLimited := func(list *granaryv1.AllowList) bool { return !slices.Contains(list.GetPrincipals(), kb.Everyone) }
	return rule != nil && (len(rule.GetDeny()) == 0 || slices.ContainsFunc(rule.GetAllow(), isLimited))
}

// directoriesOf returns the directory of a file, and for a symbolic link also that of its target.
func directoriesOf(file string) []string {
	if _, err := os.Readlink(file); err == nil {
		return []string{filepath.Dir(file), filepath.Dir(cmdutil.RealPath(file))}
	}
	return []string{filepath.Dir(file)}
}

// checkFolders refuses files from restricted directories whose documents would be in other folders.
func (set *sourceSet) checkFolders(ctx context.Context, s *cmdutil.Session, spec *granaryv1.DocumentSpec) error {
	if namesReaders(spec.GetAccess()) {
		return nil
	}
	if err := set.checkWithoutOrigin(ctx, s, spec); err != nil {
		return err
	}

	displaced := set.displacedFiles()
	if len(displaced) == 0 {
		return nil
	}
	restricted, err := restrictedFolders(ctx, s, spec.GetKnowledgeBase())
	if err != nil {
		return err
	}

	for _, d := range displaced {
		// An admin may have given the target rules of its own instead.
		lost, gained := coveringOnly(restricted, d.local, d.target), coveringOnly(restricted, d.target, d.local)
		if len(lost) > len(gained) {
			return &cmdutil.Failure{
				Message: fmt.Sprintf("%s is in the restricted folder %s, but its document would be in %s",
					d.file, lost[len(lost)-1], d.target),
				Notes: []string{"restrict that folder too, or say who may read the file with --allow or --rule"},
			}
		}
	}
	return nil
}

// displacedFile is in one folder on the disk, and gets another through --origin or a symbolic link.
type displacedFile struct{ file, local, target string }

// displacedFiles returns one file for each such pair of folders.
func (set *sourceSet) displacedFiles() (displaced []displacedFile) {
	seen := make(map[[2]string]bool)
	for _, src := range set.list {
		if src.file == "" || src.from == "" {
			continue
		}
		for _, dir := range directoriesOf(cmp.Or(src.typedFile, src.file)) {
			pair := [2]string{dir, parentOrigin(src.from)}
			if seen[pair] {
				continue
			}
			seen[pair] = true

			for _, local := range localFolders(dir) {
				if target := kb.FolderOfOrigin(src.from); local != target {
					displaced = append(displaced, displacedFile{src.file, local, target})
				}
			}
		}
	}
	return displaced
}

// localFolders returns the folder of a directory, and that of its path as it was typed, because a restricted directory
// may have been replaced by a symbolic link.
func localFolders(dir string) []string {
	folders := []string{cmdutil.LocalFolder(dir)}
	if typed, err := filepath.Abs(dir); err == nil {
		folders = append(folders, kb.FolderOfOrigin(sources.Origin(typed)+"/"))
	}
	return slices.Compact(folders)
}

// coveringOnly returns the restricted folders that cover one folder, but not another.
func coveringOnly(restricted []string, folder, other string) []string {
	return slices.DeleteFunc(slices.Clone(restricted), func(r string) bool {
		return !kb.FolderCovers(r, folder) || kb.FolderCovers(r, other)
	})
}

// checkStaysRestricted refuses to take a file from a restricted directory to a folder that lacks its rules.
func checkStaysRestricted(ctx context.Context, s *cmdutil.Session, base, file, target, why string) error {
	for _, dir := range directoriesOf(file) {
		folder, err := lostFolder(ctx, s, base, dir, target)
		if err != nil {
			return err
		}
		if folder != "" {
			return &cmdutil.Failure{
				Message: fmt.Sprintf("%s is in the restricted folder %s, but %s", file, folder, why),
				Notes:   []string{"say who may read it with --allow or --rule"},
			}
		}
	}
	return nil
}

// lostFolder returns the folder of a directory if the target lacks one of its rules, or else "".
func lostFolder(ctx context.Context, s *cmdutil.Session, base, dir, target string) (string, error) {
	from, err := folderRules(ctx, s, base, cmdutil.LocalFolder(dir))
	if !from.GetRestricted() {
		return "", err
	}
	to, err := folderRules(ctx, s, base, target)
	if err != nil {
		return "", err
	}

	isLost := func(r *granaryv1.FolderRule) bool { return !kb.FolderCovers(r.GetFolder(), target) }
	losesOwnRule := from.GetAccess() != nil && !kb.FolderCovers(from.GetPath(), target)
	if to.GetRestricted() && !losesOwnRule && !slices.ContainsFunc(from.GetInherited(), isLost) {
		return "", nil
	}
	return from.GetPath(), nil
}

// checkWithoutOrigin is checkStaysRestricted for a file that is added with --id, which leaves out its path.
func (set *sourceSet) checkWithoutOrigin(ctx context.Context, s *cmdutil.Session, spec *granaryv1.DocumentSpec) error {
	if len(set.list) != 1 || set.list[0].file == "" || set.list[0].from != "" {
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
	if d := res.GetDocument(); d.GetAccess() != nil && spec.GetAccess() == nil ||
		d.GetOrigin() != "" && len(d.GetRestrictedBy()) > 0 {
		return nil
	}
	return refusal
}

func isRestricted(d *granaryv1.Document) bool {
	return d.GetAccess() != nil || len(d.GetRestrictedBy()) > 0
}
