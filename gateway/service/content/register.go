package content

import (
	"connectrpc.com/connect/v2"

	"granary.dev/granary/gateway/inprocess"
	"granary.dev/granary/gateway/service"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// Register adds the services to the server of tenants. types are the connectors that grains can run.
func Register(s *connect.Server, b *service.Backend, types []*v1.ConnectorType, importer RecordImporter) {
	granaryv1connect.RegisterKnowledgeBaseServiceHandler(s, knowledgeBases{b})
	granaryv1connect.RegisterDocumentServiceHandler(s, documentService{documents{b}, importer, inprocess.NewClient(s)})
	granaryv1connect.RegisterAccessRuleServiceHandler(s, accessRules{b})
	granaryv1connect.RegisterFileServiceHandler(s, Files{documents: documents{b}})
	granaryv1connect.RegisterSiteServiceHandler(s, sites{b})
	granaryv1connect.RegisterConnectorServiceHandler(s, connectors{b, types})
	granaryv1connect.RegisterDraftServiceHandler(s, drafts{documents{b}})
	granaryv1connect.RegisterEventServiceHandler(s, events{b})
}
