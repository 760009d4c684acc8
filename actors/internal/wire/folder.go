package wire

import (
	"cmp"

	"granary.dev/granary/internal/domain/kb"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// FolderRulesProto converts the rules of folders, with the lists that they have under a policy.
func FolderRulesProto(p kb.Policy, rules []kb.FolderRule) (out []*granaryv1.FolderRule) {
	for _, r := range rules {
		access := AccessRuleProto(cmp.Or(p.Resolve(r.Access), r.Access))
		out = append(out, &granaryv1.FolderRule{
			Folder:        r.Folder,
			Access:        access,
			KeepWhenMoved: r.KeepWhenMoved,
			Share:         r.Share,
			Followed:      r.Followed,
		})
	}
	return out
}

// FolderRulesOf validates and converts the rules of folders.
func FolderRulesOf(format int, field string, rules []*granaryv1.FolderRule) (out []kb.FolderRule, _ error) {
	for _, r := range rules {
		folder, err := kb.ParseFolder(field, r.GetFolder())
		if err != nil {
			return nil, err
		}
		access, err := AccessRuleOf(format, field, r.GetAccess())
		if err != nil {
			return nil, err
		}
		out = append(out, kb.FolderRule{
			Folder:        folder,
			Access:        access,
			KeepWhenMoved: r.GetKeepWhenMoved(),
			Share:         r.GetShare(),
			Followed:      r.GetFollowed(),
		})
	}
	return out, nil
}

// DocumentFolder returns a document's folder as responses have it: empty at the top level.
func DocumentFolder(k *kb.KB, d *kb.Document) string {
	if folder := k.Documents.FolderOf(d); folder != kb.RootFolder && d.State != kb.StateDeleting {
		return folder
	}
	return ""
}
