package service

import (
	"context"
	"path"
	"time"

	"granary.dev/granary/gateway/caller"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Bounds of a survey, which activates each knowledge base while an admin waits.
const (
	maxSurveyed   = 100
	SurveyTimeout = 3 * time.Second
)

// Survey sends a read to each knowledge base of the caller's tenant, as the server. It reports whether all have replied.
func (b *Backend) Survey(
	ctx context.Context,
	read *nodev1.KnowledgeBaseCall,
	visit func(id string, reply *nodev1.KnowledgeBaseReply),
) (isComplete bool) {
	own := *caller.FromContext(ctx) // these reads are not what the audit record is about
	ctx, cancel := context.WithTimeout(caller.WithCall(ctx, &own), SurveyTimeout)
	defer cancel()

	tenant := own.Principal.Tenant
	list := &nodev1.TenantCall_List{List: &v1.ListKnowledgeBasesRequest{PageSize: maxSurveyed}}
	listed, err := b.AskTenantWith(ctx, &nodev1.TenantCall{Operation: list}, caller.SystemHeader(tenant))
	isComplete = err == nil && listed.GetList().GetNextPageToken() == ""

	for _, k := range listed.GetList().GetKnowledgeBases() {
		id, call := path.Base(k.GetName()), &nodev1.KnowledgeBaseCall{Operation: read.GetOperation()}
		reply, err := b.AskKnowledgeBaseWith(ctx, id, call, caller.SystemHeader(tenant))
		if err != nil {
			isComplete = false
			continue
		}
		visit(id, reply)
	}
	return isComplete
}
