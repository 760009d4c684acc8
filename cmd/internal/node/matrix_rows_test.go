package node_test

import (
	"bytes"
	"fmt"
	"path"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/fieldmaskpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/gateway/archive"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// llm returns valid settings of an LLM, at an address that the nodes may reach.
func (m *matrix) llm() *granaryv1.Llm {
	return &granaryv1.Llm{Provider: "openai", Url: m.hooks.URL, Model: "small"}
}

// matrixRows has a valid request about tenant acme's data for each RPC. Methods that would create something
// for any credential only validate.
var matrixRows = map[string]func(*matrix) []proto.Message{
	"GetTenant":     one(func(*matrix) proto.Message { return &granaryv1.GetTenantRequest{} }),
	"GetUsage":      one(func(*matrix) proto.Message { return &granaryv1.GetUsageRequest{} }),
	"RecountUsage":  one(func(*matrix) proto.Message { return &granaryv1.RecountUsageRequest{} }),
	"GetDailyUsage": one(func(*matrix) proto.Message { return &granaryv1.GetDailyUsageRequest{Csv: true} }),
	"UpdateTenantConfig": one(func(*matrix) proto.Message {
		return &granaryv1.UpdateTenantConfigRequest{DefaultConfig: &granaryv1.Config{}, ValidateOnly: true}
	}),

	"DescribeAuthorization": one(func(*matrix) proto.Message { return &granaryv1.DescribeAuthorizationRequest{} }),
	"DecideAuthorization":   one(func(*matrix) proto.Message { return &granaryv1.DecideAuthorizationRequest{} }),
	"ListConnectedApps":     one(func(*matrix) proto.Message { return &granaryv1.ListConnectedAppsRequest{} }),
	"DisconnectApp":         one(func(*matrix) proto.Message { return &granaryv1.DisconnectAppRequest{Name: "a"} }),

	"GetLlm":    one(func(*matrix) proto.Message { return &granaryv1.GetLlmRequest{} }),
	"SetLlm":    one(func(m *matrix) proto.Message { return &granaryv1.SetLlmRequest{Llm: m.llm()} }),
	"TestLlm":   one(func(m *matrix) proto.Message { return &granaryv1.TestLlmRequest{Llm: m.llm()} }),
	"DeleteLlm": one(func(*matrix) proto.Message { return &granaryv1.DeleteLlmRequest{} }),

	"GetIdentityProvider": one(func(*matrix) proto.Message { return &granaryv1.GetIdentityProviderRequest{} }),
	"SetIdentityProvider": one(func(m *matrix) proto.Message {
		return &granaryv1.SetIdentityProviderRequest{IdentityProvider: providerSettings(m.idp)}
	}),
	"BeginTestSignIn": one(func(m *matrix) proto.Message {
		settings := providerSettings(m.idp)
		settings.Preset = "oidc"
		return &granaryv1.BeginTestSignInRequest{IdentityProvider: settings}
	}),
	"FinishTestSignIn": one(func(*matrix) proto.Message {
		return &granaryv1.FinishTestSignInRequest{Attempt: "none", CallbackUrl: "none"}
	}),
	"RelinkMembers": one(func(*matrix) proto.Message {
		return &granaryv1.RelinkMembersRequest{Members: &granaryv1.RelinkMembersRequest_All{All: true}}
	}),
	"ListScimResources": one(func(*matrix) proto.Message { return &granaryv1.ListScimResourcesRequest{Limit: 1} }),
	"PutScimResource": one(func(*matrix) proto.Message {
		return &granaryv1.PutScimResourceRequest{Resource: &granaryv1.ScimResource{Id: "none", UniqueName: "eve"}}
	}),
	"DeleteScimResource": one(
		func(*matrix) proto.Message { return &granaryv1.DeleteScimResourceRequest{Name: "none"} },
	),
	"DeleteIdentityProvider": one(func(*matrix) proto.Message { return &granaryv1.DeleteIdentityProviderRequest{} }),

	"CreateKnowledgeBase": one(func(*matrix) proto.Message {
		return &granaryv1.CreateKnowledgeBaseRequest{KnowledgeBaseId: "another", ValidateOnly: true}
	}),
	"CheckKnowledgeBase": one(func(m *matrix) proto.Message {
		return &granaryv1.CheckKnowledgeBaseRequest{Name: m.name(), Repair: true}
	}),
	"GetKnowledgeBase": one(
		func(m *matrix) proto.Message { return &granaryv1.GetKnowledgeBaseRequest{Name: m.name()} },
	),
	"ListKnowledgeBases": one(func(*matrix) proto.Message { return &granaryv1.ListKnowledgeBasesRequest{} }),
	"UpdateKnowledgeBase": one(func(m *matrix) proto.Message {
		return &granaryv1.UpdateKnowledgeBaseRequest{
			KnowledgeBase: &granaryv1.KnowledgeBase{Name: m.name(), DisplayName: "x"},
			UpdateMask:    &fieldmaskpb.FieldMask{Paths: []string{"display_name"}},
			ValidateOnly:  true,
		}
	}),
	"RebuildKnowledgeBase": one(func(m *matrix) proto.Message {
		return &granaryv1.RebuildKnowledgeBaseRequest{Name: m.name(), Hold: true}
	}),
	"ControlRebuild": one(func(m *matrix) proto.Message {
		return &granaryv1.ControlRebuildRequest{Name: m.name(), Action: granaryv1.RebuildAction_REBUILD_ACTION_PAUSE}
	}),
	"PromoteRebuild": one(
		func(m *matrix) proto.Message { return &granaryv1.PromoteRebuildRequest{Name: m.name()} },
	),
	"RollBackKnowledgeBase": one(
		func(m *matrix) proto.Message { return &granaryv1.RollBackKnowledgeBaseRequest{Name: m.name()} },
	),
	"DeleteKnowledgeBase": one(
		func(m *matrix) proto.Message { return &granaryv1.DeleteKnowledgeBaseRequest{Name: m.name()} },
	),
	"ListRevisions": one(
		func(m *matrix) proto.Message { return &granaryv1.ListRevisionsRequest{Name: m.name()} },
	),
	"RestoreKnowledgeBase": one(func(m *matrix) proto.Message {
		return &granaryv1.RestoreKnowledgeBaseRequest{Name: m.name(), Revision: 1}
	}),

	"CreateDocument": one(func(m *matrix) proto.Message {
		return &granaryv1.CreateDocumentRequest{Spec: &granaryv1.DocumentSpec{KnowledgeBase: m.kb, DocumentId: "new"},
			Source: &granaryv1.CreateDocumentRequest_Text{Text: "A text."}, ValidateOnly: true}
	}),
	"UploadDocument": func(m *matrix) []proto.Message {
		return []proto.Message{
			&granaryv1.UploadDocumentRequest{Part: &granaryv1.UploadDocumentRequest_Spec{Spec: &granaryv1.DocumentSpec{
				KnowledgeBase: m.kb,
				DocumentId:    "new",
			}}},
			&granaryv1.UploadDocumentRequest{Part: &granaryv1.UploadDocumentRequest_Data{Data: []byte("A text.")}},
		}
	},
	"AppendUpload": one(
		func(*matrix) proto.Message { return &granaryv1.AppendUploadRequest{Data: []byte("A text.")} },
	),
	"GetDocument":   one(func(m *matrix) proto.Message { return &granaryv1.GetDocumentRequest{Name: m.docName()} }),
	"ListDocuments": one(func(m *matrix) proto.Message { return &granaryv1.ListDocumentsRequest{Parent: m.name()} }),
	"DeleteDocument": one(func(m *matrix) proto.Message {
		return &granaryv1.DeleteDocumentRequest{Name: m.docName()}
	}),
	"UpdateDocument": one(func(m *matrix) proto.Message {
		return &granaryv1.UpdateDocumentRequest{Document: &granaryv1.Document{Name: m.docName(), DisplayName: "x"},
			UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"display_name"}}}
	}),
	"BatchChangeDocuments": one(func(m *matrix) proto.Message {
		return &granaryv1.BatchChangeDocumentsRequest{
			Parent: m.name(),
			Names:  []string{m.docName()},
			Action: granaryv1.DocumentAction_DOCUMENT_ACTION_RETRY,
		}
	}),
	"BatchDeleteDocuments": one(func(m *matrix) proto.Message {
		// the other rows need the first document
		return &granaryv1.BatchDeleteDocumentsRequest{Parent: m.name(), Names: []string{m.docName() + "-2"}}
	}),
	"CancelDocument": one(
		func(m *matrix) proto.Message { return &granaryv1.CancelDocumentRequest{Name: m.docName()} },
	),
	"ReprocessDocument": one(
		func(m *matrix) proto.Message { return &granaryv1.ReprocessDocumentRequest{Name: m.docName()} },
	),
	"ListChunks": one(
		func(m *matrix) proto.Message { return &granaryv1.ListChunksRequest{Parent: m.docName()} },
	),
	"GetDocumentText": one(
		func(m *matrix) proto.Message { return &granaryv1.GetDocumentTextRequest{Name: m.docName()} },
	),

	"DownloadDocument": one(
		func(m *matrix) proto.Message { return &granaryv1.DownloadDocumentRequest{Name: m.docName()} },
	),
	"LocatePassage": one(func(m *matrix) proto.Message {
		return &granaryv1.LocatePassageRequest{Name: m.docName(), End: 5}
	}),
	"GetImage": one(func(m *matrix) proto.Message { return &granaryv1.GetImageRequest{Name: m.docName(), Page: 1} }),
	"ListDocumentEvents": one(
		func(m *matrix) proto.Message { return &granaryv1.ListDocumentEventsRequest{Name: m.docName()} },
	),

	"BatchUploadDocuments": one(func(m *matrix) proto.Message {
		return &granaryv1.BatchUploadDocumentsRequest{
			Parent: m.name(),
			Uploads: []*granaryv1.DocumentUpload{
				{Spec: &granaryv1.DocumentSpec{DisplayName: "small.txt"}, Data: []byte("A small file.")},
			},
		}
	}),
	"BatchUpsertDocuments": one(func(m *matrix) proto.Message {
		return &granaryv1.BatchUpsertDocumentsRequest{
			Parent:  m.name(),
			Records: []*granaryv1.Record{{DocumentId: "record", Text: "A record."}},
		}
	}),
	"ImportRecords": one(func(m *matrix) proto.Message {
		return &granaryv1.ImportRecordsRequest{
			Parent:   m.name(),
			FileName: "rooms.csv",
			Source:   &granaryv1.ImportRecordsRequest_Data{Data: []byte("id,seats\nroom,8\n")},
			DryRun:   true,
		}
	}),
	"BatchUpdateDocuments": one(func(m *matrix) proto.Message {
		return &granaryv1.BatchUpdateDocumentsRequest{
			Parent:  m.name(),
			Updates: []*granaryv1.MetadataUpdate{{DocumentId: "doc1", RemoveMetadata: []string{"name"}}},
		}
	}),
	"BatchCreateDocuments": one(func(m *matrix) proto.Message {
		return &granaryv1.BatchCreateDocumentsRequest{
			Parent:    m.name(),
			Documents: []*granaryv1.FileDocument{{File: m.file}},
		}
	}),
	"AnnounceFiles": one(func(m *matrix) proto.Message {
		files := []*granaryv1.AnnouncedFile{{Origin: "upload:///hr/a.txt"}}
		return &granaryv1.AnnounceFilesRequest{Parent: m.name(), Files: files}
	}),
	"BatchCancelDocuments": one(func(m *matrix) proto.Message {
		return &granaryv1.BatchCancelDocumentsRequest{Parent: m.name(), Batch: "none"}
	}),
	"SetAccessRule": one(func(m *matrix) proto.Message {
		return &granaryv1.SetAccessRuleRequest{KnowledgeBase: m.kb, Rule: namedRule("staff", "group:staff")}
	}),
	"GetAccessRule": one(func(m *matrix) proto.Message {
		return &granaryv1.GetAccessRuleRequest{KnowledgeBase: m.kb, Id: "staff"}
	}),
	"ListFolders": one(func(m *matrix) proto.Message {
		return &granaryv1.ListFoldersRequest{KnowledgeBase: m.kb, Recursive: true}
	}),
	"SetFolderAccess": one(func(m *matrix) proto.Message {
		remove := &granaryv1.SetFolderAccessRequest_Remove{Remove: true}
		return &granaryv1.SetFolderAccessRequest{KnowledgeBase: m.kb, Folder: "hr", Change: remove}
	}),
	"PreviewAccessChange": one(func(m *matrix) proto.Message {
		return &granaryv1.PreviewAccessChangeRequest{
			KnowledgeBase: m.kb,
			Subject:       &granaryv1.PreviewAccessChangeRequest_DocumentId{DocumentId: path.Base(m.docName())},
			Change:        &granaryv1.PreviewAccessChangeRequest_Remove{Remove: true},
		}
	}),
	"ListAccessRules": one(
		func(m *matrix) proto.Message { return &granaryv1.ListAccessRulesRequest{KnowledgeBase: m.kb} },
	),
	"DeleteAccessRule": one(func(m *matrix) proto.Message {
		return &granaryv1.DeleteAccessRuleRequest{KnowledgeBase: m.kb, Id: "none"}
	}),
	"ExplainAccess": one(func(m *matrix) proto.Message {
		return &granaryv1.ExplainAccessRequest{Document: m.docName(), AsUser: &granaryv1.EndUser{User: "bob"}}
	}),
	"CreateMember": one(func(m *matrix) proto.Message {
		return &granaryv1.CreateMemberRequest{Email: fmt.Sprint("m", m.cells, "@example.com")}
	}),
	"GetMember":   one(func(*matrix) proto.Message { return &granaryv1.GetMemberRequest{Name: matrixMember} }),
	"ListMembers": one(func(*matrix) proto.Message { return &granaryv1.ListMembersRequest{} }),
	"UpdateMember": one(func(*matrix) proto.Message {
		return &granaryv1.UpdateMemberRequest{
			Name:       matrixMember,
			UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"groups"}},
		}
	}),
	"ResetMemberPassword": one(func(*matrix) proto.Message {
		return &granaryv1.ResetMemberPasswordRequest{Name: matrixMember}
	}),
	"DeleteMember": one(func(*matrix) proto.Message { return &granaryv1.DeleteMemberRequest{Name: matrixMember} }),

	"BatchCreateMembers": one(func(m *matrix) proto.Message {
		return &granaryv1.BatchCreateMembersRequest{List: fmt.Sprint("m", m.cells, "@example.com")}
	}),
	"ResetMemberSecondFactor": one(func(*matrix) proto.Message {
		return &granaryv1.ResetMemberSecondFactorRequest{Name: matrixMember}
	}),
	"GetSignInPolicy": one(func(*matrix) proto.Message { return &granaryv1.GetSignInPolicyRequest{} }),
	"UpdateSignInPolicy": one(func(*matrix) proto.Message {
		return &granaryv1.UpdateSignInPolicyRequest{Policy: &granaryv1.SignInPolicy{}}
	}),
	"GetAccount": one(func(*matrix) proto.Message { return &granaryv1.GetAccountRequest{} }),
	"RevokeSessions": one(func(*matrix) proto.Message {
		return &granaryv1.RevokeSessionsRequest{Sessions: &granaryv1.RevokeSessionsRequest_Others{Others: true}}
	}),

	"ListSourceAccounts": one(func(*matrix) proto.Message { return &granaryv1.ListSourceAccountsRequest{} }),
	"LinkSourceAccount": one(func(*matrix) proto.Message {
		return &granaryv1.LinkSourceAccountRequest{Account: "site/1"}
	}),
	"SetGroup": one(func(*matrix) proto.Message {
		return &granaryv1.SetGroupRequest{Group: "staff", Members: []string{"user:bob"}}
	}),
	"UpdateGroupMembers": one(func(*matrix) proto.Message {
		return &granaryv1.UpdateGroupMembersRequest{Group: "staff", Add: []string{"user:bob"}}
	}),
	"ListGroups":       one(func(*matrix) proto.Message { return &granaryv1.ListGroupsRequest{} }),
	"ListGroupMembers": one(func(*matrix) proto.Message { return &granaryv1.ListGroupMembersRequest{Group: "staff"} }),
	"DeleteGroup":      one(func(*matrix) proto.Message { return &granaryv1.DeleteGroupRequest{Group: "none"} }),

	"CreateFile": one(func(*matrix) proto.Message {
		return &granaryv1.CreateFileRequest{Spec: &granaryv1.FileSpec{Purpose: "any"}} // empty: usage shows the same
	}),
	"UploadFile": func(*matrix) []proto.Message {
		return []proto.Message{
			&granaryv1.UploadFileRequest{
				Part: &granaryv1.UploadFileRequest_Spec{Spec: &granaryv1.FileSpec{Purpose: "any"}},
			},
		}
	},
	"UploadPart":   one(func(*matrix) proto.Message { return &granaryv1.UploadPartRequest{Data: []byte("A text.")} }),
	"GetFile":      one(func(m *matrix) proto.Message { return &granaryv1.GetFileRequest{Name: m.file} }),
	"ListFiles":    one(func(*matrix) proto.Message { return &granaryv1.ListFilesRequest{Purpose: "acme-only"} }),
	"DownloadFile": one(func(m *matrix) proto.Message { return &granaryv1.DownloadFileRequest{Name: m.file} }),
	"DeleteFile":   one(func(m *matrix) proto.Message { return &granaryv1.DeleteFileRequest{Name: m.file} }),

	"ListConnectorTypes": one(func(*matrix) proto.Message { return &granaryv1.ListConnectorTypesRequest{} }),
	"CreateConnector": one(func(m *matrix) proto.Message {
		return &granaryv1.CreateConnectorRequest{Parent: m.name(), ConnectorId: "files", SkipCheck: true,
			Connector: &granaryv1.Connector{Type: "webdav", Settings: map[string]string{"url": m.site + "/files"}}}
	}),
	"GetConnector": one(
		func(m *matrix) proto.Message { return &granaryv1.GetConnectorRequest{Name: m.connectorName()} },
	),
	"ListConnectors": one(
		func(m *matrix) proto.Message { return &granaryv1.ListConnectorsRequest{Parent: m.name()} },
	),
	"ListConnectorRuns": one(
		func(m *matrix) proto.Message { return &granaryv1.ListConnectorRunsRequest{Parent: m.connectorName()} },
	),
	"UpdateConnector": one(func(m *matrix) proto.Message {
		return &granaryv1.UpdateConnectorRequest{
			Connector:  &granaryv1.Connector{Name: m.connectorName(), Paused: true},
			UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"paused"}},
		}
	}),
	"DeleteConnector": one(func(m *matrix) proto.Message {
		return &granaryv1.DeleteConnectorRequest{Name: m.name() + "/connectors/files"}
	}),
	"RunConnector": one(
		func(m *matrix) proto.Message { return &granaryv1.RunConnectorRequest{Name: m.connectorName()} },
	),
	"CheckConnector": one(func(m *matrix) proto.Message {
		return &granaryv1.CheckConnectorRequest{
			Parent:    m.name(),
			Connector: &granaryv1.Connector{Name: m.connectorName()},
		}
	}),
	"PreviewConnector": one(func(m *matrix) proto.Message {
		return &granaryv1.PreviewConnectorRequest{
			Parent:    m.name(),
			Connector: &granaryv1.Connector{Name: m.connectorName()},
		}
	}),
	"CreateSite": one(func(m *matrix) proto.Message {
		return &granaryv1.CreateSiteRequest{Parent: m.name(), Site: &granaryv1.Site{Address: m.site + "/new"}}
	}),
	"GetSite":      one(func(m *matrix) proto.Message { return &granaryv1.GetSiteRequest{Name: m.siteName()} }),
	"ListSites":    one(func(m *matrix) proto.Message { return &granaryv1.ListSitesRequest{Parent: m.name()} }),
	"ListSiteRuns": one(func(m *matrix) proto.Message { return &granaryv1.ListSiteRunsRequest{Parent: m.siteName()} }),
	"UpdateSite": one(func(m *matrix) proto.Message {
		return &granaryv1.UpdateSiteRequest{
			Site:       &granaryv1.Site{Name: m.siteName(), Paused: true},
			UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"paused"}},
		}
	}),
	"DeleteSite": one(func(m *matrix) proto.Message { return &granaryv1.DeleteSiteRequest{Name: m.siteName()} }),
	"RunSite":    one(func(m *matrix) proto.Message { return &granaryv1.RunSiteRequest{Name: m.siteName()} }),
	"PreviewSite": one(func(m *matrix) proto.Message {
		return &granaryv1.PreviewSiteRequest{Parent: m.name(), Address: m.site}
	}),

	"CreateDraft": one(func(m *matrix) proto.Message { return &granaryv1.CreateDraftRequest{Parent: m.name()} }),
	"GetDraft":    one(func(m *matrix) proto.Message { return &granaryv1.GetDraftRequest{Name: m.draftName("kept")} }),
	"ListDrafts":  one(func(m *matrix) proto.Message { return &granaryv1.ListDraftsRequest{Parent: m.name()} }),
	"AddDraftSource": one(func(m *matrix) proto.Message {
		return &granaryv1.AddDraftSourceRequest{
			Parent: m.draftName("kept"),
			Spec:   &granaryv1.DocumentSpec{KnowledgeBase: m.kb, DocumentId: "new"},
			Source: &granaryv1.AddDraftSourceRequest_Text{Text: "A text."},
		}
	}),
	"RemoveDraftSource": one(func(m *matrix) proto.Message {
		return &granaryv1.RemoveDraftSourceRequest{Name: m.draftName("kept") + "/sources/1"}
	}),
	"PreviewDraft": one(func(m *matrix) proto.Message {
		return &granaryv1.PreviewDraftRequest{Name: m.draftName("kept") + "/sources/1"}
	}),
	"EstimateDraft": one(
		func(m *matrix) proto.Message { return &granaryv1.EstimateDraftRequest{Name: m.draftName("kept")} },
	),
	"CommitDraft": one(
		func(m *matrix) proto.Message { return &granaryv1.CommitDraftRequest{Name: m.draftName("ready")} },
	),
	"DeleteDraft": one(
		func(m *matrix) proto.Message { return &granaryv1.DeleteDraftRequest{Name: m.draftName("kept")} },
	),

	"ExportKnowledgeBase": one(
		func(m *matrix) proto.Message { return &granaryv1.ExportKnowledgeBaseRequest{Name: m.name()} },
	),
	"ImportKnowledgeBase": func(*matrix) []proto.Message {
		return []proto.Message{
			&granaryv1.ImportKnowledgeBaseRequest{Part: &granaryv1.ImportKnowledgeBaseRequest_Spec{
				Spec: &granaryv1.ImportSpec{KnowledgeBaseId: "another", ValidateOnly: true}}},
			&granaryv1.ImportKnowledgeBaseRequest{
				Part: &granaryv1.ImportKnowledgeBaseRequest_Data{Data: emptyArchive()},
			},
		}
	},
	"ImportTenant": func(*matrix) []proto.Message {
		return []proto.Message{
			&granaryv1.ImportTenantRequest{
				Part: &granaryv1.ImportTenantRequest_Spec{Spec: &granaryv1.ImportTenantSpec{ValidateOnly: true}},
			},
			&granaryv1.ImportTenantRequest{Part: &granaryv1.ImportTenantRequest_Data{Data: emptyTenantArchive()}},
		}
	},
	"GetBucket": one(func(*matrix) proto.Message { return &granaryv1.GetBucketRequest{} }),
	"MoveSources": one(func(*matrix) proto.Message {
		return &granaryv1.MoveSourcesRequest{Target: granaryv1.SourceLocation_SOURCE_LOCATION_DATABASE}
	}),
	"SweepBucket": one(func(*matrix) proto.Message { return &granaryv1.SweepBucketRequest{} }),
	"AdoptBucket": one(func(*matrix) proto.Message { return &granaryv1.AdoptBucketRequest{} }),
	"RunBackup":   one(func(*matrix) proto.Message { return &granaryv1.RunBackupRequest{} }),
	"Diagnose":    one(func(*matrix) proto.Message { return &granaryv1.DiagnoseRequest{} }),
	"GetDiagnosticFile": one(func(*matrix) proto.Message {
		return &granaryv1.GetDiagnosticFileRequest{File: "build.txt"}
	}),
	"StreamBackup": one(func(*matrix) proto.Message { return &granaryv1.StreamBackupRequest{} }),
	"RestoreBackup": one(func(*matrix) proto.Message { // an operator gets as far as MASTER_KEY_MISSING
		return &granaryv1.RestoreBackupRequest{
			Part: &granaryv1.RestoreBackupRequest_Spec{
				Spec: &granaryv1.RestoreBackupSpec{SourceTenant: "acme", MasterKey: "none"},
			},
		}
	}),
	"ExportTenant": one(func(*matrix) proto.Message { return &granaryv1.ExportTenantRequest{} }),

	"GetErasureReceipt": one(func(m *matrix) proto.Message {
		return &granaryv1.GetErasureReceiptRequest{Name: m.receipt}
	}),
	"ListErasureReceipts": one(
		func(m *matrix) proto.Message { return &granaryv1.ListErasureReceiptsRequest{KnowledgeBase: m.name()} },
	),
	"ExportEndUser":      one(func(*matrix) proto.Message { return &granaryv1.ExportEndUserRequest{User: "nobody"} }),
	"EraseEndUser":       one(func(*matrix) proto.Message { return &granaryv1.EraseEndUserRequest{User: "nobody"} }),
	"GetReceiptKey":      one(func(*matrix) proto.Message { return &granaryv1.GetReceiptKeyRequest{} }),
	"ListTenantErasures": one(func(*matrix) proto.Message { return &granaryv1.ListTenantErasuresRequest{} }),

	"Ask": one(func(m *matrix) proto.Message {
		return &granaryv1.AskRequest{KnowledgeBase: m.name(), Question: "What is planned?"}
	}),
	"GetAnswer": one(
		func(*matrix) proto.Message { return &granaryv1.GetAnswerRequest{AnswerId: "none"} },
	),
	"DeleteAnswer": one(
		func(*matrix) proto.Message { return &granaryv1.DeleteAnswerRequest{AnswerId: "none"} },
	),
	"ListConversations": one(func(*matrix) proto.Message { return &granaryv1.ListConversationsRequest{} }),
	"GetConversation": one(func(*matrix) proto.Message {
		return &granaryv1.GetConversationRequest{ConversationId: matrixConversation}
	}),
	"WatchTurn": one(func(m *matrix) proto.Message {
		return &granaryv1.WatchTurnRequest{ConversationId: matrixConversation, TurnId: m.turnID()}
	}),
	"CancelTurn": one(func(m *matrix) proto.Message {
		return &granaryv1.CancelTurnRequest{ConversationId: matrixConversation, TurnId: m.turnID()}
	}),
	"GetSharedAnswer": one(func(m *matrix) proto.Message {
		return &granaryv1.GetSharedAnswerRequest{KnowledgeBase: m.kb, FeedbackId: "none"}
	}),
	"ListReviewItems": one(func(m *matrix) proto.Message {
		return &granaryv1.ListReviewItemsRequest{KnowledgeBase: m.kb}
	}),
	"GetReviewItem": one(func(m *matrix) proto.Message {
		return &granaryv1.GetReviewItemRequest{KnowledgeBase: m.kb, Id: "none"}
	}),
	"UpdateReviewItem": one(func(m *matrix) proto.Message {
		state := granaryv1.ReviewState_REVIEW_STATE_RESOLVED
		return &granaryv1.UpdateReviewItemRequest{KnowledgeBase: m.kb, Id: "none", State: state}
	}),
	"GetReviewSettings": one(func(*matrix) proto.Message { return &granaryv1.GetReviewSettingsRequest{} }),
	"UpdateReviewSettings": one(func(*matrix) proto.Message {
		return &granaryv1.UpdateReviewSettingsRequest{Settings: &granaryv1.ReviewSettings{}}
	}),
	"RenameConversation": one(func(*matrix) proto.Message {
		return &granaryv1.RenameConversationRequest{ConversationId: matrixConversation, Title: "Plans"}
	}),
	"DeleteConversation": one(func(*matrix) proto.Message {
		return &granaryv1.DeleteConversationRequest{ConversationId: matrixConversation}
	}),
	"GetConversationSettings": one(func(*matrix) proto.Message { return &granaryv1.GetConversationSettingsRequest{} }),
	"UpdateConversationSettings": one(func(*matrix) proto.Message {
		return &granaryv1.UpdateConversationSettingsRequest{
			Settings: &granaryv1.ConversationSettings{RetentionDays: proto.Int32(30)},
		}
	}),
	"TestAnswers": one(
		func(m *matrix) proto.Message { return &granaryv1.TestAnswersRequest{KnowledgeBase: m.kb} },
	),
	"GetAnalytics": one(
		func(m *matrix) proto.Message { return &granaryv1.GetAnalyticsRequest{KnowledgeBase: m.kb} },
	),
	"ListUnansweredQuestions": one(
		func(m *matrix) proto.Message { return &granaryv1.ListUnansweredQuestionsRequest{KnowledgeBase: m.kb} },
	),
	"ListTestQuestions": one(
		func(m *matrix) proto.Message { return &granaryv1.ListTestQuestionsRequest{KnowledgeBase: m.kb} },
	),
	"SuggestTestQuestions": one(
		func(m *matrix) proto.Message { return &granaryv1.SuggestTestQuestionsRequest{KnowledgeBase: m.kb} },
	),
	"CreateTestRun": one(
		func(m *matrix) proto.Message { return &granaryv1.CreateTestRunRequest{KnowledgeBase: m.kb} },
	),
	"ListTestRuns": one(
		func(m *matrix) proto.Message { return &granaryv1.ListTestRunsRequest{KnowledgeBase: m.kb} },
	),
	"GetTestRun": one(func(m *matrix) proto.Message {
		return &granaryv1.GetTestRunRequest{
			KnowledgeBase: m.kb,
			Number:        1,
		}
	}),
	"DeleteUnansweredQuestions": one(func(m *matrix) proto.Message {
		return &granaryv1.DeleteUnansweredQuestionsRequest{KnowledgeBase: m.kb, Queries: []string{"lunch"}}
	}),
	"SetTestQuestions": one(func(m *matrix) proto.Message {
		return &granaryv1.SetTestQuestionsRequest{
			KnowledgeBase: m.kb,
			Questions:     []*granaryv1.TestQuestion{{Id: "q1", Query: "signing key", Phrase: "key"}},
		}
	}),
	"DeleteTestQuestions": one(func(m *matrix) proto.Message {
		return &granaryv1.DeleteTestQuestionsRequest{KnowledgeBase: m.kb, Ids: []string{"q2"}}
	}),
	"GiveFeedback": one(func(m *matrix) proto.Message {
		return &granaryv1.GiveFeedbackRequest{
			KnowledgeBase: m.kb,
			Feedback:      &granaryv1.Feedback{Rating: 4, Query: "signing key"},
		}
	}),
	"ListFeedback": one(func(m *matrix) proto.Message { return &granaryv1.ListFeedbackRequest{KnowledgeBase: m.kb} }),
	"Search": one(func(m *matrix) proto.Message {
		return &granaryv1.SearchRequest{KnowledgeBase: m.kb, Query: "signing key"}
	}),
	"Suggest": one(func(m *matrix) proto.Message {
		return &granaryv1.SuggestRequest{
			KnowledgeBase: m.kb,
			Query:         "z",
		}
	}),
	"ListFacets": one(func(m *matrix) proto.Message { return &granaryv1.ListFacetsRequest{KnowledgeBase: m.kb} }),
	"ListTables": one(func(m *matrix) proto.Message { return &granaryv1.ListTablesRequest{KnowledgeBase: m.kb} }),
	"DeclareTable": one(func(m *matrix) proto.Message {
		return &granaryv1.DeclareTableRequest{
			KnowledgeBase: m.kb,
			Declaration:   &granaryv1.TableDeclaration{Table: "t.csv", NoTotals: true},
		}
	}),
	"ListTableDeclarations": one(func(m *matrix) proto.Message {
		return &granaryv1.ListTableDeclarationsRequest{KnowledgeBase: m.kb}
	}),
	"QueryTables": one(func(m *matrix) proto.Message {
		return &granaryv1.QueryTablesRequest{KnowledgeBase: m.kb, Sql: "SELECT _id, _title FROM documents"}
	}),
	"ExplainSearch": one(func(m *matrix) proto.Message {
		return &granaryv1.SearchRequest{KnowledgeBase: m.kb, Query: "signing key"}
	}),
	"WatchEvents": one(func(m *matrix) proto.Message {
		return &granaryv1.WatchEventsRequest{KnowledgeBase: m.kb, FromStart: true, Heartbeat: durationpb.New(1e9)}
	}),

	"WhoAmI": one(func(*matrix) proto.Message { return &granaryv1.WhoAmIRequest{} }),
	"CreateApiKey": one(func(*matrix) proto.Message {
		return &granaryv1.CreateApiKeyRequest{Grants: []*granaryv1.AccessGrant{{Role: "viewer"}}}
	}),
	"CreateScopedToken": one(func(m *matrix) proto.Message {
		return &granaryv1.CreateScopedTokenRequest{Scope: &granaryv1.TokenScope{KnowledgeBases: []string{m.kb}}}
	}),
	"GetApiKey":   one(func(m *matrix) proto.Message { return &granaryv1.GetApiKeyRequest{Name: m.apiKey} }),
	"ListApiKeys": one(func(*matrix) proto.Message { return &granaryv1.ListApiKeysRequest{} }),
	"RevokeApiKey": one(
		func(*matrix) proto.Message { return &granaryv1.RevokeApiKeyRequest{Name: "aaaaaaaaaaaaaaaa"} },
	),
	"CreatePublicKey": one(
		func(m *matrix) proto.Message { return &granaryv1.CreatePublicKeyRequest{KnowledgeBase: m.kb} },
	),
	"UpdatePublicKey": one(func(m *matrix) proto.Message {
		return &granaryv1.UpdatePublicKeyRequest{
			Name:       m.apiKey,
			UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"answers_per_day"}},
		}
	}),
	"GetAssistant": one(
		func(m *matrix) proto.Message { return &granaryv1.GetAssistantRequest{KnowledgeBase: m.kb} },
	),
	"ListFrequentQueries": one(
		func(m *matrix) proto.Message { return &granaryv1.ListFrequentQueriesRequest{KnowledgeBase: m.kb} },
	),
	"SetRoleBinding": one(func(m *matrix) proto.Message {
		return &granaryv1.SetRoleBindingRequest{Binding: &granaryv1.RoleBinding{
			Subject: "bob",
			Grant:   &granaryv1.AccessGrant{Role: "admin", KnowledgeBase: m.kb},
		}}
	}),
	"RemoveRoleBinding": one(func(m *matrix) proto.Message {
		// Not bob: the response would depend on whether the caller has bound him before.
		return &granaryv1.RemoveRoleBindingRequest{Subject: "carol", KnowledgeBase: m.kb}
	}),
	"ListRoleBindings": one(func(*matrix) proto.Message { return &granaryv1.ListRoleBindingsRequest{} }),
	"CreateWorkspace": one(
		func(*matrix) proto.Message { return &granaryv1.CreateWorkspaceRequest{WorkspaceId: "default"} },
	),
	"GetWorkspace":   one(func(*matrix) proto.Message { return &granaryv1.GetWorkspaceRequest{Name: "default"} }),
	"ListWorkspaces": one(func(*matrix) proto.Message { return &granaryv1.ListWorkspacesRequest{} }),
	"UpdateWorkspace": one(func(*matrix) proto.Message {
		return &granaryv1.UpdateWorkspaceRequest{Workspace: &granaryv1.Workspace{Name: "default"}}
	}),
	"DeleteWorkspace": one(func(*matrix) proto.Message { return &granaryv1.DeleteWorkspaceRequest{Name: "made"} }),

	"CreateWebhook": one(func(m *matrix) proto.Message {
		return &granaryv1.CreateWebhookRequest{Webhook: &granaryv1.Webhook{
			Url:        m.hooks.URL,
			EventTypes: []string{"document.failed"},
		}}
	}),
	"GetWebhook":   one(func(m *matrix) proto.Message { return &granaryv1.GetWebhookRequest{Name: m.webhook} }),
	"ListWebhooks": one(func(*matrix) proto.Message { return &granaryv1.ListWebhooksRequest{} }),
	"UpdateWebhook": one(func(m *matrix) proto.Message {
		return &granaryv1.UpdateWebhookRequest{
			Webhook:    &granaryv1.Webhook{Name: m.webhook, DisplayName: "x"},
			UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"display_name"}},
		}
	}),
	"DeleteWebhook": one(
		func(m *matrix) proto.Message { return &granaryv1.DeleteWebhookRequest{Name: m.webhook} },
	),
	"RotateWebhookSecret": one(
		func(m *matrix) proto.Message { return &granaryv1.RotateWebhookSecretRequest{Name: m.webhook} },
	),
	"TestWebhook": one(func(m *matrix) proto.Message { return &granaryv1.TestWebhookRequest{Name: m.webhook} }),
	"ListWebhookDeliveries": one(func(m *matrix) proto.Message {
		return &granaryv1.ListWebhookDeliveriesRequest{Parent: m.webhook}
	}),
	"ResendWebhookDeliveries": one(func(m *matrix) proto.Message {
		return &granaryv1.ResendWebhookDeliveriesRequest{
			Name: m.webhook,
			What: &granaryv1.ResendWebhookDeliveriesRequest_Since{Since: timestamppb.Now()},
		}
	}),

	"CreateTenant": one(
		func(*matrix) proto.Message { return &granaryv1.CreateTenantRequest{TenantId: "initech"} },
	),
	"DescribeTenantUsage": one(
		func(*matrix) proto.Message { return &granaryv1.DescribeTenantUsageRequest{Name: "acme"} },
	),
	"RecountTenantUsage": one(
		func(*matrix) proto.Message { return &granaryv1.RecountTenantUsageRequest{Name: "acme"} },
	),
	"DescribeTenant": one(func(*matrix) proto.Message { return &granaryv1.DescribeTenantRequest{Name: "acme"} }),
	"ListTenants":    one(func(*matrix) proto.Message { return &granaryv1.ListTenantsRequest{} }),
	"UpdateTenant": one(func(*matrix) proto.Message {
		return &granaryv1.UpdateTenantRequest{Name: "acme", DisplayName: proto.String("Acme")}
	}),
	"SuspendTenant":   one(func(*matrix) proto.Message { return &granaryv1.SuspendTenantRequest{Name: "initech"} }),
	"ResumeTenant":    one(func(*matrix) proto.Message { return &granaryv1.ResumeTenantRequest{Name: "acme"} }),
	"DeleteTenant":    one(func(*matrix) proto.Message { return &granaryv1.DeleteTenantRequest{Name: "initech"} }),
	"UndeleteTenant":  one(func(*matrix) proto.Message { return &granaryv1.UndeleteTenantRequest{Name: "acme"} }),
	"ListAuditEvents": one(func(*matrix) proto.Message { return &granaryv1.ListAuditEventsRequest{} }),
	"ExportAudit":     one(func(*matrix) proto.Message { return &granaryv1.ExportAuditRequest{} }),
	"GetCheckpoint":   one(func(*matrix) proto.Message { return &granaryv1.GetCheckpointRequest{Refresh: true} }),
	"VerifyAudit":     one(func(*matrix) proto.Message { return &granaryv1.VerifyAuditRequest{} }),

	// The operator API. On a single node, the cluster methods report that there is no cluster.
	"ListNodes": one(func(*matrix) proto.Message { return &granaryv1.ListNodesRequest{} }),
	"GetView":   one(func(*matrix) proto.Message { return &granaryv1.GetViewRequest{} }),
	"GetPlacement": one(func(m *matrix) proto.Message {
		return &granaryv1.GetPlacementRequest{Tenant: "acme", KnowledgeBase: m.kb}
	}),
	"ListActivations":  one(func(*matrix) proto.Message { return &granaryv1.ListActivationsRequest{} }),
	"GetClusterHealth": one(func(*matrix) proto.Message { return &granaryv1.GetClusterHealthRequest{} }),
	"DrainNode":        one(func(*matrix) proto.Message { return &granaryv1.DrainNodeRequest{Name: "nodes/other"} }),
	"RelocateTenant": one(func(*matrix) proto.Message {
		return &granaryv1.RelocateTenantRequest{Tenant: "acme", Node: "nodes/other"}
	}),
	"Rebalance": one(func(*matrix) proto.Message { return &granaryv1.RebalanceRequest{DryRun: true} }),
	"ListTenantAuditEvents": one(
		func(*matrix) proto.Message { return &granaryv1.ListTenantAuditEventsRequest{Tenant: "acme"} },
	),
	"ExportTenantAudit": one(
		func(*matrix) proto.Message { return &granaryv1.ExportTenantAuditRequest{Tenant: "acme"} },
	),
	"GetTenantCheckpoint": one(func(*matrix) proto.Message {
		return &granaryv1.GetTenantCheckpointRequest{Tenant: "acme", Refresh: true}
	}),
	"VerifyTenantAudit": one(
		func(*matrix) proto.Message { return &granaryv1.VerifyTenantAuditRequest{Tenant: "acme"} },
	),
	"ListKeys":  one(func(*matrix) proto.Message { return &granaryv1.ListKeysRequest{} }),
	"RotateKey": one(func(*matrix) proto.Message { return &granaryv1.RotateKeyRequest{Tenant: "acme"} }),
	"ReencryptTenant": one(
		func(m *matrix) proto.Message { return &granaryv1.ReencryptTenantRequest{Tenant: "acme"} },
	),
	"RotateMasterKey":   one(func(*matrix) proto.Message { return &granaryv1.RotateMasterKeyRequest{} }),
	"FinishUpgrade":     one(func(*matrix) proto.Message { return &granaryv1.FinishUpgradeRequest{DryRun: true} }),
	"ResumeCluster":     one(func(*matrix) proto.Message { return &granaryv1.ResumeClusterRequest{} }),
	"RepairVectors":     one(func(*matrix) proto.Message { return &granaryv1.RepairVectorsRequest{} }),
	"AcknowledgeRewind": one(func(*matrix) proto.Message { return &granaryv1.AcknowledgeRewindRequest{} }),
	"GetClusterMap":     one(func(*matrix) proto.Message { return &granaryv1.GetClusterMapRequest{} }),
	"GetAdvice":         one(func(*matrix) proto.Message { return &granaryv1.GetAdviceRequest{} }),
	"GetScalingPlan":    one(func(*matrix) proto.Message { return &granaryv1.GetScalingPlanRequest{} }),
	"GetUsageReport":    one(func(*matrix) proto.Message { return &granaryv1.GetUsageReportRequest{Tenant: "acme"} }),
	"InvalidateCache":   one(func(*matrix) proto.Message { return &granaryv1.InvalidateCacheRequest{Tenant: "acme"} }),
	"ListDeadLetters":   one(func(*matrix) proto.Message { return &granaryv1.ListDeadLettersRequest{} }),
	"RetryDeadLetter": one(func(m *matrix) proto.Message {
		return &granaryv1.RetryDeadLetterRequest{Tenant: "acme", Document: m.docName()}
	}),
}

// emptyArchive returns a valid archive without documents.
func emptyArchive() []byte {
	var b bytes.Buffer
	w, err := archive.NewWriter(&b, archive.Header{})
	if err == nil {
		err = w.Close(0)
	}
	if err != nil {
		return nil
	}
	return b.Bytes()
}

// emptyTenantArchive returns a valid archive of an empty tenant.
func emptyTenantArchive() []byte {
	var b bytes.Buffer
	w, err := archive.NewTenantWriter(&b, time.Time{}, []byte("{}"), archive.Access{})
	if err == nil {
		err = w.Close()
	}
	if err != nil {
		return nil
	}
	return b.Bytes()
}

// one adapts a function that builds a single message to a row.
func one(make func(*matrix) proto.Message) func(*matrix) []proto.Message {
	return func(m *matrix) []proto.Message { return []proto.Message{make(m)} }
}

// name is the resource name of acme's knowledge base.
func (m *matrix) name() string { return "knowledgeBases/" + m.kb }

// siteName is the resource name of acme's site.
func (m *matrix) siteName() string { return m.name() + "/sites/web" }

// connectorName is the name of the same site as a connector.
func (m *matrix) connectorName() string { return m.name() + "/connectors/web" }

// draftName is the resource name of a draft of acme's.
func (m *matrix) draftName(id string) string { return m.name() + "/drafts/" + id }

// docName is the resource name of acme's document.
func (m *matrix) docName() string { return m.name() + "/documents/" + m.doc }
