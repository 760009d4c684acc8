package client

import (
	"context"
	"errors"

	"google.golang.org/protobuf/types/known/fieldmaskpb"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// ErrRuleIgnored means that a server stored a document without its access rule, because it is too old to know rules.
var ErrRuleIgnored = errors.New(
	"client: the server does not support access rules, and added the document without one; delete it and upgrade the server",
)

// Allow returns an access rule with one allow list of principals, such as "user:u17" and "group:ops". Set it as
// DocumentSpec.Access, after adding further lists or a deny list if needed.
func Allow(principals ...string) *granaryv1.AccessRule {
	return &granaryv1.AccessRule{Allow: []*granaryv1.AllowList{{Principals: principals}}}
}

// SetAccess replaces the access rule of a document, given by its id or resource name. nil removes the rule.
func (k *KB) SetAccess(ctx context.Context, id string, rule *granaryv1.AccessRule) (*granaryv1.Document, error) {
	answer, err := Call(ctx, k.client.docs.UpdateDocument, &granaryv1.UpdateDocumentRequest{
		Document:   &granaryv1.Document{Name: k.name(id), Access: rule},
		UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"access"}},
	})
	return answer.GetDocument(), err
}

// ExplainAccess explains why a user can or cannot see a document. It requires the admin role.
func (k *KB) ExplainAccess(
	ctx context.Context,
	id, user string,
	groups ...string,
) (*granaryv1.ExplainAccessResponse, error) {
	return Call(ctx, granaryv1connect.NewAccessRuleServiceClient(k.client.conn).ExplainAccess,
		&granaryv1.ExplainAccessRequest{Document: k.name(id), AsUser: &granaryv1.EndUser{User: user, Groups: groups}})
}
