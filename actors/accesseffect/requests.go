package accesseffect

import (
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// PreviewedWrite returns the call that would make the change of a preview, with the role that it requires.
func PreviewedWrite(preview *nodev1.KnowledgeBaseCall) *nodev1.KnowledgeBaseCall {
	r := preview.GetPreviewAccessChange()
	write := &nodev1.KnowledgeBaseCall{Header: proto.CloneOf(preview.GetHeader())}
	write.Header.RequiredRole = string(tenant.RoleAdmin)
	write.Header.RefuseWidening = false // a preview has the warning instead

	switch {
	case r.GetFolder() != "":
		write.Operation = &nodev1.KnowledgeBaseCall_SetFolderAccess{SetFolderAccess: folderChange(r)}
	case r.GetRuleId() != "" && r.GetRemove():
		deletion := &granaryv1.DeleteAccessRuleRequest{Id: r.GetRuleId()}
		write.Operation = &nodev1.KnowledgeBaseCall_DeleteAccessRule{DeleteAccessRule: deletion}
	case r.GetRuleId() != "":
		rule := &granaryv1.AccessRule{Id: r.GetRuleId(), Allow: r.GetAccess().GetAllow(), Deny: r.GetAccess().GetDeny()}
		change := &granaryv1.SetAccessRuleRequest{Rule: rule, Edit: r.GetAccessEdit()}
		write.Operation = &nodev1.KnowledgeBaseCall_SetAccessRule{SetAccessRule: change}
	default:
		write.Header.RequiredRole = string(tenant.RoleEditor)
		write.Operation = &nodev1.KnowledgeBaseCall_UpdateDocument{UpdateDocument: documentChange(r)}
	}
	return write
}

func folderChange(r *granaryv1.PreviewAccessChangeRequest) *granaryv1.SetFolderAccessRequest {
	change := &granaryv1.SetFolderAccessRequest{Folder: r.GetFolder(), Unshare: r.GetUnshare()}
	switch {
	case r.GetAccess() != nil:
		change.Change = &granaryv1.SetFolderAccessRequest_Access{Access: r.GetAccess()}
	case r.GetAccessEdit() != nil:
		change.Change = &granaryv1.SetFolderAccessRequest_AccessEdit{AccessEdit: r.GetAccessEdit()}
	default:
		change.Change = &granaryv1.SetFolderAccessRequest_Remove{Remove: true}
	}
	return change
}

func documentChange(r *granaryv1.PreviewAccessChangeRequest) *granaryv1.UpdateDocumentRequest {
	path := "access"
	if r.GetAccessEdit() != nil {
		path = "access_edit"
	}

	return &granaryv1.UpdateDocumentRequest{
		Document:   &granaryv1.Document{Name: r.GetDocumentId(), Access: r.GetAccess()},
		UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{path}},
		AccessEdit: r.GetAccessEdit(),
	}
}

// StatedPrincipals returns the principals in all rules and edits of a call, wherever its operation has them.
func StatedPrincipals(call *nodev1.KnowledgeBaseCall) (all []string) {
	_ = protorange.Range(call.ProtoReflect(), func(path protopath.Values) error { // the visitor never fails
		m, isMessage := path.Index(-1).Value.Interface().(protoreflect.Message)
		if !isMessage {
			return nil
		}

		switch m := m.Interface().(type) {
		case *granaryv1.AllowList:
			all = append(all, m.GetPrincipals()...)
		case *granaryv1.AccessRule:
			all = append(all, m.GetDeny()...)
		case *granaryv1.AccessRuleEdit:
			for _, list := range [][]string{m.GetAddAllow(), m.GetRemoveAllow(), m.GetAddDeny(), m.GetRemoveDeny()} {
				all = append(all, list...)
			}
		}
		return nil
	})
	return all
}
