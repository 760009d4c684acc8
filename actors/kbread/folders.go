package kbread

import (
	"context"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/client/sources"
	"granary.dev/granary/internal/domain/kb"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// maxFolderPageBytes ends a page once its paths and rules are this long.
const maxFolderPageBytes = 1 << 20

// FolderRules describes the rules of folders to one caller. It is immutable.
type FolderRules struct {
	policy     kb.Policy
	connectors []kb.FolderRule
	reader     *kb.Reader
}

// NewFolderRules captures the rules on the mailbox. A nil reader sees all documents.
func NewFolderRules(k *kb.KB, reader *kb.Reader) FolderRules {
	f := FolderRules{policy: k.Access.Policy(), reader: reader}
	for _, s := range k.Connectors.All() {
		if s.Access != nil {
			f.connectors = append(f.connectors, kb.FolderRule{Folder: kb.ItemScheme + s.ID, Access: s.Access})
		}
	}
	return f
}

// covering returns the rules that apply to a folder. A caller who fails one does not learn that they exist.
func (f FolderRules) covering(folder string) []kb.FolderRule {
	rules := f.policy.Covering(folder)
	for _, r := range f.connectors {
		if kb.IsInFolder(folder, r.Folder) {
			rules = append(rules, r)
		}
	}

	if f.reader != nil && !f.policy.AllowsFolders(f.reader, rules) {
		return nil
	}
	return rules
}

// Describe returns a folder without its counts.
func (f FolderRules) Describe(folder string) *granaryv1.Folder {
	rules := f.covering(folder)
	out := &granaryv1.Folder{
		Path:         folder,
		Parent:       kb.ParentFolder(folder),
		Restricted:   len(rules) > 0,
		OriginPrefix: originPrefix(folder),
	}
	if f.reader != nil {
		return out
	}

	for _, r := range wire.FolderRulesProto(f.policy, rules) {
		if r.GetFolder() == folder {
			out.Access, out.KeepWhenMoved = r.GetAccess(), r.GetKeepWhenMoved()
			out.SharedWith = f.policy.SharedWith(f.policy.Folder(folder))
		} else {
			out.Inherited = append(out.Inherited, r)
		}
	}
	return out
}

// originPrefix is that of an upload even for a folder on a disk, whose next sync would otherwise delete the file.
func originPrefix(folder string) string {
	switch {
	case folder == kb.RootFolder:
		return kb.UploadScheme
	case strings.HasPrefix(folder, kb.ItemScheme):
		return ""
	}
	return kb.UploadScheme + sources.EscapePath(folder) + "/"
}

type folderCounts struct{ all, direct, withOwnRule int64 }

// ListFolders returns a page of subfolders. It reads all documents, so it belongs off the mailbox.
func (l *Lister) ListFolders(
	ctx context.Context,
	rules FolderRules,
	r *granaryv1.ListFoldersRequest,
) (*granaryv1.ListFoldersResponse, error) {
	top, err := kb.ParseFolder("folder", r.GetFolder())
	if err != nil {
		return nil, err
	}
	if r.GetRulesOnly() {
		return &granaryv1.ListFoldersResponse{Folder: rules.Describe(top)}, nil
	}

	after, ok := wire.ParseNameToken(r.GetPageToken())
	if !ok {
		return nil, wire.PageTokenError()
	}

	counts := l.countFolders(ctx, rules, top)
	describe := func(folder string) *granaryv1.Folder {
		out, n := rules.Describe(folder), counts[folder]
		out.DocumentCount, out.DirectDocumentCount, out.OwnRuleCount = n.all, n.direct, n.withOwnRule
		return out
	}

	out, size, bytes := &granaryv1.ListFoldersResponse{Folder: describe(top)}, wire.PageSize(r.GetPageSize(), 1000), 0
	for _, folder := range slices.Sorted(maps.Keys(counts)) {
		if folder <= after || folder == top || !r.GetRecursive() && kb.ParentFolder(folder) != top {
			continue
		}
		if len(out.GetFolders()) == size || bytes > maxFolderPageBytes {
			out.NextPageToken = wire.FormatNameToken(after)
			break
		}

		described := describe(folder)
		out.Folders, after, bytes = append(out.Folders, described), folder, bytes+proto.Size(described)
	}
	return out, ctx.Err()
}

// countFolders counts the visible documents of a folder and of each folder in it.
func (l *Lister) countFolders(ctx context.Context, rules FolderRules, top string) map[string]folderCounts {
	direct, folderOf := make(map[string]folderCounts), l.Docs.FolderFinder()
	for _, r := range rules.policy.FolderRules() {
		if len(rules.covering(r.Folder)) > 0 {
			direct[r.Folder] = folderCounts{}
		}
	}
	for d := range l.Docs.Scan {
		if d.State == kb.StateDeleting || l.Hides(d) {
			continue
		}

		folder := folderOf(d)
		n := direct[folder]
		n.direct++
		if d.OwnRuleID() != "" || d.Rule != "" && !strings.HasPrefix(folder, kb.ItemScheme) { // or its website's
			n.withOwnRule++
		}
		direct[folder] = n
	}

	counts := make(map[string]folderCounts)
	for folder, n := range direct {
		for ; folder != "" && kb.IsInFolder(folder, top) && ctx.Err() == nil; folder = kb.ParentFolder(folder) {
			sum := counts[folder]
			counts[folder] = folderCounts{sum.all + n.direct, direct[folder].direct, sum.withOwnRule + n.withOwnRule}
		}
	}
	return counts
}

// folderFilter returns a predicate for the folder of a request. An invalid path matches nothing.
func (l *Lister) folderFilter(r *granaryv1.ListDocumentsRequest) func(*kb.Document) bool {
	if r.GetFolder() == "" && !r.GetWithoutSubfolders() {
		return func(*kb.Document) bool { return true }
	}

	wanted, err := kb.ParseFolder("folder", r.GetFolder())
	if err != nil {
		return func(*kb.Document) bool { return false }
	}

	folderOf := l.Docs.FolderFinder()
	return func(d *kb.Document) bool {
		folder := folderOf(d)
		return folder == wanted || !r.GetWithoutSubfolders() && kb.IsInFolder(folder, wanted)
	}
}
