package gateway_test

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"granary.dev/granary/gateway"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/internal/domain/apierror"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// unaryMethods maps every unary RPC of the API to a minimal request.
func unaryMethods(t *testing.T) map[string]string {
	t.Helper()
	const site = `{"name":"knowledgeBases/handbook/sites/web"}`
	const hook = `{"name":"webhooks/a"}`
	const connector, trial = `{"name":"knowledgeBases/handbook/connectors/web"}`, `{"parent":"handbook","connector":{}}`
	const handbook = `{"knowledgeBase":"handbook"}`
	const draft, source = `{"name":"knowledgeBases/handbook/drafts/may"}`, `{"name":"knowledgeBases/handbook/drafts/may/sources/1"}`
	least := map[string]string{
		"GetTenant":             `{}`,
		"GetUsage":              `{}`,
		"RecountUsage":          `{}`,
		"GetDailyUsage":         `{}`,
		"UpdateTenantConfig":    `{"defaultConfig":{}}`,
		"CreateKnowledgeBase":   `{"knowledgeBaseId":"handbook"}`,
		"GetKnowledgeBase":      `{"name":"handbook"}`,
		"CheckKnowledgeBase":    `{"name":"handbook"}`,
		"ListKnowledgeBases":    `{}`,
		"DeleteKnowledgeBase":   `{"name":"handbook"}`,
		"UpdateKnowledgeBase":   `{"knowledgeBase":{"name":"handbook"},"updateMask":"displayName"}`,
		"RebuildKnowledgeBase":  `{"name":"handbook"}`,
		"ControlRebuild":        `{"name":"handbook","action":"REBUILD_ACTION_PAUSE"}`,
		"PromoteRebuild":        `{"name":"handbook"}`,
		"RollBackKnowledgeBase": `{"name":"handbook"}`,
		"ListRevisions":         `{"name":"handbook"}`,
		"RestoreKnowledgeBase":  `{"name":"handbook","revision":1}`,
		"CreateDocument":        `{"spec":{"knowledgeBase":"handbook"},"text":"x"}`,
		"AppendUpload":          `{"data":"eA=="}`,
		"GetDocument":           "",
		"ListDocuments":         `{"parent":"handbook"}`,
		"DeleteDocument":        "",
		"CancelDocument":        "",
		"UpdateDocument":        `{"document":{"name":"knowledgeBases/handbook/documents/d1"},"updateMask":"displayName"}`,
		"BatchChangeDocuments":  `{"parent":"handbook","filter":{},"action":"DOCUMENT_ACTION_RETRY"}`,
		"BatchUploadDocuments":  `{"parent":"handbook","uploads":[{"spec":{},"data":"eA=="}]}`,
		"BatchUpsertDocuments":  `{"parent":"handbook","records":[{"documentId":"d1","text":"x"}]}`,
		"DeclareTable":          `{"knowledgeBase":"handbook","declaration":{"table":"t.csv"}}`,
		"ListTableDeclarations": handbook,
		"BatchUpdateDocuments":  `{"parent":"handbook","updates":[{"documentId":"d1"}]}`,
		"BatchDeleteDocuments":  `{"parent":"handbook","names":["knowledgeBases/handbook/documents/d1"]}`,
		"ReprocessDocument":     "",
		"ListChunks":            `{"parent":"knowledgeBases/handbook/documents/d1"}`,
		"GetDocumentText":       "",
		"LocatePassage":         `{"name":"knowledgeBases/handbook/documents/d1","end":5}`,
		"GetImage":              "",
		"ListDocumentEvents":    "",
		"CreateSite":            `{"parent":"handbook","site":{"address":"https://example.com/"}}`,
		"GetSite":               site,
		"ListSites":             `{"parent":"handbook"}`,
		"UpdateSite":            `{"site":` + site + `,"updateMask":"paused"}`,
		"DeleteSite":            site,
		"RunSite":               site,
		"ListSiteRuns":          `{"parent":"knowledgeBases/handbook/sites/web"}`,
		"PreviewSite":           `{"parent":"handbook","address":"https://example.com/"}`,
		"ListConnectorTypes":    `{}`,
		"CreateConnector":       `{"parent":"handbook","connectorId":"web","connector":{}}`,
		"GetConnector":          connector,
		"ListConnectors":        `{"parent":"handbook"}`,
		"UpdateConnector":       `{"connector":` + connector + `,"updateMask":"paused"}`,
		"DeleteConnector":       connector,
		"RunConnector":          connector,
		"ListConnectorRuns":     `{"parent":"knowledgeBases/handbook/connectors/web"}`,
		"CheckConnector":        trial,
		"PreviewConnector":      trial,
		"CreateDraft":           `{"parent":"handbook"}`,
		"GetDraft":              draft,
		"ListDrafts":            `{"parent":"handbook"}`,
		"EstimateDraft":         draft,
		"CommitDraft":           draft,
		"DeleteDraft":           draft,
		"AddDraftSource":        `{"parent":"knowledgeBases/handbook/drafts/may","spec":{"knowledgeBase":"handbook"},"text":"x"}`,
		"RemoveDraftSource":     source,
		"PreviewDraft":          source,
		"BatchCreateDocuments":  `{"parent":"handbook","documents":[{"file":"files/f1"}]}`,
		"BatchCancelDocuments":  `{"parent":"handbook","batch":"b1"}`,
		"AnnounceFiles":         `{"parent":"handbook","files":[{"origin":"upload:///hr/a.txt"}]}`,
		"CreateFile":            `{"spec":{"displayName":"a.txt"},"data":"eA=="}`,
		"GetFile":               `{"name":"files/f1"}`,
		"ListFiles":             `{}`,
		"DeleteFile":            `{"name":"files/f1"}`,
		"Search":                `{"knowledgeBase":"handbook","query":"q"}`,
		"ExplainSearch":         `{"knowledgeBase":"handbook","query":"q"}`,
		"Suggest":               `{"knowledgeBase":"handbook","query":"q"}`,
		"ListFacets":            `{"knowledgeBase":"handbook"}`,
		"ListTables":            `{"knowledgeBase":"handbook"}`,
		"QueryTables":           `{"knowledgeBase":"handbook","sql":"SELECT 1"}`,
		"ListFeedback":          `{"knowledgeBase":"handbook"}`,
		"GiveFeedback":          `{"knowledgeBase":"handbook","feedback":{"rating":5,"query":"q"}}`,

		"GetAnalytics":              handbook,
		"ListUnansweredQuestions":   handbook,
		"DeleteUnansweredQuestions": `{"knowledgeBase":"handbook","queries":["q"]}`,
		"ListTestQuestions":         handbook,
		"SuggestTestQuestions":      handbook,
		"SetTestQuestions":          `{"knowledgeBase":"handbook","questions":[{"query":"q","phrase":"p"}]}`,
		"GetAnswer":                 `{"answerId":"a"}`,
		"DeleteAnswer":              `{"answerId":"a"}`,
		"DeleteTestQuestions":       `{"knowledgeBase":"handbook","ids":["q1"]}`,
		"CreateTestRun":             handbook,
		"ListTestRuns":              handbook,
		"GetTestRun":                `{"knowledgeBase":"handbook","number":1}`,

		"GetLlm":    `{}`,
		"SetLlm":    `{"llm":{}}`,
		"TestLlm":   `{}`,
		"DeleteLlm": `{}`,

		"GetIdentityProvider":    `{}`,
		"SetIdentityProvider":    `{"identityProvider":{"issuer":"https://login.example.com"}}`,
		"DeleteIdentityProvider": `{}`,
		"BeginTestSignIn":        `{"identityProvider":{"issuer":"https://login.example.com"}}`,
		"FinishTestSignIn":       `{"attempt":"a","callbackUrl":"/"}`,
		"RelinkMembers":          `{"all":true}`,
		"ListScimResources":      `{}`,
		"PutScimResource":        `{"resource":{"uniqueName":"ada"}}`,
		"DeleteScimResource":     `{"name":"a"}`,

		"CreateWebhook":           `{"webhook":{"url":"https://example.com/"}}`,
		"ListWebhooks":            `{}`,
		"GetWebhook":              hook,
		"DeleteWebhook":           hook,
		"TestWebhook":             hook,
		"RotateWebhookSecret":     hook,
		"UpdateWebhook":           `{"webhook":` + hook + `,"updateMask":"url"}`,
		"ListWebhookDeliveries":   `{"parent":"webhooks/a"}`,
		"ResendWebhookDeliveries": `{"name":"webhooks/a","delivery":"msg_a_1"}`,

		"ListNodes":         `{}`,
		"GetView":           `{}`,
		"GetPlacement":      `{"tenant":"acme"}`,
		"ListActivations":   `{}`,
		"GetClusterHealth":  `{}`,
		"GetAdvice":         `{}`,
		"GetUsageReport":    `{}`,
		"GetScalingPlan":    `{}`,
		"DrainNode":         `{"name":"n1"}`,
		"RelocateTenant":    `{"tenant":"acme","node":"n1"}`,
		"Rebalance":         `{}`,
		"GetClusterMap":     `{}`,
		"ListDeadLetters":   `{}`,
		"RetryDeadLetter":   `{"tenant":"acme","document":"knowledgeBases/handbook/documents/d1"}`,
		"InvalidateCache":   `{}`,
		"FinishUpgrade":     `{}`,
		"ResumeCluster":     `{}`,
		"RepairVectors":     `{}`,
		"AcknowledgeRewind": `{}`,

		"WhoAmI":              `{}`,
		"CreateApiKey":        `{"grants":[{"role":"viewer"}]}`,
		"GetApiKey":           `{"name":"aaaaaaaaaaaaaaaa"}`,
		"ListApiKeys":         `{}`,
		"RevokeApiKey":        `{"name":"aaaaaaaaaaaaaaaa"}`,
		"SetRoleBinding":      `{"binding":{"subject":"bob","grant":{"role":"viewer"}}}`,
		"CreatePublicKey":     handbook,
		"UpdatePublicKey":     `{"name":"aaaaaaaaaaaaaaaa","updateMask":"answersPerDay"}`,
		"GetAssistant":        handbook,
		"ListFrequentQueries": handbook,
		"RemoveRoleBinding":   `{"subject":"bob"}`,
		"ListRoleBindings":    `{}`,
		"CreateWorkspace":     `{"workspaceId":"legal"}`,
		"GetWorkspace":        `{"name":"legal"}`,
		"ListWorkspaces":      `{}`,
		"UpdateWorkspace":     `{"workspace":{"name":"legal"}}`,
		"DeleteWorkspace":     `{"name":"legal"}`,

		"CreateScopedToken": `{"scope":{"knowledgeBases":["handbook"]}}`,

		"SetAccessRule":       `{"knowledgeBase":"handbook","rule":{"id":"ops","allow":[{"principals":["group:ops"]}]}}`,
		"ListFolders":         `{"knowledgeBase":"handbook"}`,
		"SetFolderAccess":     `{"knowledgeBase":"handbook","folder":"hr","remove":true}`,
		"ListAccessRules":     `{"knowledgeBase":"handbook"}`,
		"GetAccessRule":       `{"knowledgeBase":"handbook","id":"ops"}`,
		"DeleteAccessRule":    `{"knowledgeBase":"handbook","id":"ops"}`,
		"PreviewAccessChange": `{"knowledgeBase":"handbook","documentId":"d1","remove":true}`,
		"ExplainAccess":       `{"document":"knowledgeBases/handbook/documents/d1","asUser":{}}`,
		"SetGroup":            `{"group":"ops"}`,
		"UpdateGroupMembers":  `{"group":"ops"}`,
		"ListGroups":          `{}`,
		"ListGroupMembers":    `{"group":"ops"}`,
		"DeleteGroup":         `{"group":"ops"}`,

		"CreateTenant":          `{"tenantId":"acme"}`,
		"DescribeTenant":        `{"name":"acme"}`,
		"DescribeTenantUsage":   `{"name":"acme"}`,
		"RecountTenantUsage":    `{"name":"acme"}`,
		"ListTenants":           `{}`,
		"UpdateTenant":          `{"name":"acme"}`,
		"SuspendTenant":         `{"name":"acme"}`,
		"ResumeTenant":          `{"name":"acme"}`,
		"DeleteTenant":          `{"name":"acme"}`,
		"UndeleteTenant":        `{"name":"acme"}`,
		"ListAuditEvents":       `{}`,
		"GetCheckpoint":         `{}`,
		"ListTenantAuditEvents": `{"tenant":"acme"}`,
		"GetTenantCheckpoint":   `{"tenant":"acme"}`,

		"ListKeys":            `{}`,
		"RotateKey":           `{"tenant":"acme"}`,
		"RotateMasterKey":     `{}`,
		"ReencryptTenant":     `{"tenant":"acme"}`,
		"GetBucket":           `{}`,
		"AdoptBucket":         `{}`,
		"Diagnose":            `{}`,
		"GetDiagnosticFile":   `{"file":"build.txt"}`,
		"GetErasureReceipt":   `{"name":"erasureReceipts/0123456789abcdef0123456789abcdef"}`,
		"ListErasureReceipts": `{}`,
		"GetReceiptKey":       `{}`,
		"ListTenantErasures":  `{}`,
		"ExportEndUser":       `{"user":"u1"}`,
		"EraseEndUser":        `{"user":"u1"}`,
		"CreateMember":        `{"email":"ada@example.com"}`,
		"GetMember":           `{"name":"ada@example.com"}`,
		"ListMembers":         `{}`,
		"ListSourceAccounts":  `{}`,
		"LinkSourceAccount":   `{"account":"site/1"}`,
		"UpdateMember":        `{"name":"ada@example.com","updateMask":"groups"}`,
		"ResetMemberPassword": `{"name":"ada@example.com"}`,
		"DeleteMember":        `{"name":"ada@example.com"}`,

		"BatchCreateMembers":      `{"list":"ada@example.com"}`,
		"ResetMemberSecondFactor": `{"name":"ada@example.com"}`,
		"GetSignInPolicy":         `{}`,
		"UpdateSignInPolicy":      `{"policy":{}}`,
		"GetAccount":              `{}`,
		"RevokeSessions":          `{"others":true}`,

		"DescribeAuthorization": `{}`,
		"DecideAuthorization":   `{}`,
		"ListConnectedApps":     `{}`,
		"DisconnectApp":         `{"name":"a"}`,

		"ListConversations":          `{}`,
		"GetConversation":            `{"conversationId":"7b1c2f0e-5d3a-4e8b-9c46-0a1f2e3d4c5b"}`,
		"RenameConversation":         `{"conversationId":"7b1c2f0e-5d3a-4e8b-9c46-0a1f2e3d4c5b"}`,
		"DeleteConversation":         `{"conversationId":"7b1c2f0e-5d3a-4e8b-9c46-0a1f2e3d4c5b"}`,
		"CancelTurn":                 `{"conversationId":"7b1c2f0e-5d3a-4e8b-9c46-0a1f2e3d4c5b","turnId":"t"}`,
		"GetSharedAnswer":            `{"knowledgeBase":"handbook","feedbackId":"f"}`,
		"ListReviewItems":            `{"knowledgeBase":"handbook"}`,
		"GetReviewItem":              `{"knowledgeBase":"handbook","id":"i"}`,
		"UpdateReviewItem":           `{"knowledgeBase":"handbook","id":"i","state":"REVIEW_STATE_OPEN"}`,
		"GetReviewSettings":          `{}`,
		"UpdateReviewSettings":       `{"settings":{}}`,
		"GetConversationSettings":    `{}`,
		"UpdateConversationSettings": `{"settings":{"retentionDays":30}}`,
	}
	out := map[string]string{}
	protoregistry.GlobalFiles.RangeFilesByPackage("granary.v1", func(f protoreflect.FileDescriptor) bool {
		for i := range f.Services().Len() {
			s := f.Services().Get(i)
			for j := range s.Methods().Len() {
				m := s.Methods().Get(j)
				if m.IsStreamingClient() || m.IsStreamingServer() || !needsCredential(m) {
					continue
				}
				body, ok := least[string(m.Name())]
				if !ok {
					t.Errorf("no request for %s in this test", m.FullName())
				}
				if body == "" {
					body = `{"name":"knowledgeBases/handbook/documents/d1"}`
				}
				out["/"+string(s.FullName())+"/"+string(m.Name())] = body
			}
		}
		return true
	})
	return out
}

// needsCredential is false for the methods whose request contains its own proof.
func needsCredential(m protoreflect.MethodDescriptor) bool {
	p, _ := proto.GetExtension(m.Options(), v1.E_Permission).(*v1.Permission)
	return p.GetScope() != v1.PermissionScope_PERMISSION_SCOPE_PUBLIC
}

func TestEveryRPCNeedsACredential_B1(t *testing.T) {
	env := start(t)
	methods := unaryMethods(t)
	methods["/granary.v1.TenantService/NoSuchMethod"] = `{}`
	var first string
	for procedure, body := range methods {
		for _, auth := range []string{"", "Bearer", "Bearer not-a-token", "Basic YWRhOnB3", "Bearer a b"} {
			headers := []string{"Content-Type", "application/json"}
			if auth != "" {
				headers = append(headers, "Authorization", auth)
			}
			res, out := env.do(http.MethodPost, procedure, body, headers...)
			if res.StatusCode != 401 || res.Header.Get("WWW-Authenticate") != `Bearer realm="granary"` {
				t.Errorf("%s with %q: %d %v", procedure, auth, res.StatusCode, res.Header)
			}
			if first == "" {
				first = out
			}
			if out != first {
				t.Errorf("%s with %q answers %s, not %s", procedure, auth, out, first)
			}
		}
	}
	for _, path := range []string{"/granary.v1.EventService/WatchEvents", "/granary.v1.DocumentService/UploadDocument"} {
		_, out := env.do(http.MethodPost, path, "\x00\x00\x00\x00\x02{}", "Content-Type", "application/connect+json")
		if !strings.Contains(out, "unauthenticated") {
			t.Errorf("%s: %q", path, out)
		}
	}
	res, _ := env.do(http.MethodPost, getKB, `{"name":"handbook"}`, "Content-Type", "application/json",
		"Authorization", "Bearer "+env.token("viewer"), "Authorization", "Bearer "+env.token("admin"))
	if res.StatusCode != 401 {
		t.Errorf("two credentials: %d", res.StatusCode)
	}
	if n := len(env.grains.all()); n != 0 {
		t.Errorf("%d calls reached a grain", n)
	}
}

func TestRoles_B1(t *testing.T) {
	env := start(t)
	env.grains.setScript(func(context.Context, grainCall) (proto.Message, error) {
		return nil, apierror.Errorf(apierror.CodeAborted, "REACHED", "the grain was reached")
	})
	admin := map[string]bool{
		"DeleteKnowledgeBase":     true,
		"UpdateTenantConfig":      true,
		"GetDailyUsage":           true,
		"GetLlm":                  true,
		"SetLlm":                  true,
		"TestLlm":                 true,
		"DeleteLlm":               true,
		"GetIdentityProvider":     true,
		"SetIdentityProvider":     true,
		"DeleteIdentityProvider":  true,
		"CreateApiKey":            true,
		"GetApiKey":               true,
		"ListApiKeys":             true,
		"RevokeApiKey":            true,
		"SetRoleBinding":          true,
		"RemoveRoleBinding":       true,
		"ListRoleBindings":        true,
		"CreateWorkspace":         true,
		"CreatePublicKey":         true,
		"UpdatePublicKey":         true,
		"UpdateWorkspace":         true,
		"DeleteWorkspace":         true,
		"ListAuditEvents":         true,
		"GetCheckpoint":           true,
		"CreateWebhook":           true,
		"UpdateWebhook":           true,
		"DeleteWebhook":           true,
		"RotateWebhookSecret":     true,
		"TestWebhook":             true,
		"ResendWebhookDeliveries": true,
		"CreateConnector":         true,
		"UpdateConnector":         true,
		"DeleteConnector":         true,
		"CheckConnector":          true,
		"PreviewConnector":        true,
		"SetAccessRule":           true,
		"GetAccessRule":           true,
		"SetFolderAccess":         true,
		"ListAccessRules":         true,
		"DeleteAccessRule":        true,
		"ExplainAccess":           true,
		"SetGroup":                true,
		"UpdateGroupMembers":      true,
		"ListGroups":              true,
		"ListGroupMembers":        true,
		"DeleteGroup":             true,
		"ExportEndUser":           true,
		"EraseEndUser":            true,
		"CreateMember":            true,
		"GetMember":               true,
		"ListMembers":             true,
		"ListSourceAccounts":      true,
		"LinkSourceAccount":       true,
		"UpdateMember":            true,
		"ResetMemberPassword":     true,
		"DeleteMember":            true,
		"BatchCreateMembers":      true,
		"ResetMemberSecondFactor": true,
		"GetSignInPolicy":         true,
		"UpdateSignInPolicy":      true,
		"RelinkMembers":           true,
		"BeginTestSignIn":         true,
		"FinishTestSignIn":        true,
		"ListScimResources":       true,
		"PutScimResource":         true,
		"DeleteScimResource":      true,

		"GetConversationSettings":    true,
		"UpdateConversationSettings": true,
		"UpdateReviewSettings":       true,
	}
	editor := map[string]bool{
		"CheckKnowledgeBase":        true,
		"CreateKnowledgeBase":       true,
		"UpdateKnowledgeBase":       true,
		"CreateDocument":            true,
		"AppendUpload":              true,
		"DeleteDocument":            true,
		"CancelDocument":            true,
		"ReprocessDocument":         true,
		"UpdateDocument":            true,
		"BatchDeleteDocuments":      true,
		"BatchChangeDocuments":      true,
		"RebuildKnowledgeBase":      true,
		"ControlRebuild":            true,
		"PromoteRebuild":            true,
		"RollBackKnowledgeBase":     true,
		"RestoreKnowledgeBase":      true,
		"CreateSite":                true,
		"UpdateSite":                true,
		"DeleteSite":                true,
		"RunSite":                   true,
		"PreviewSite":               true,
		"RunConnector":              true,
		"CreateDraft":               true,
		"GetDraft":                  true,
		"ListDrafts":                true,
		"AddDraftSource":            true,
		"RemoveDraftSource":         true,
		"PreviewDraft":              true,
		"EstimateDraft":             true,
		"CommitDraft":               true,
		"DeleteDraft":               true,
		"ListFeedback":              true,
		"ListUnansweredQuestions":   true,
		"ListFrequentQueries":       true,
		"GetSharedAnswer":           true,
		"ListReviewItems":           true,
		"GetReviewItem":             true,
		"UpdateReviewItem":          true,
		"DeleteUnansweredQuestions": true,
		"ListTestQuestions":         true,
		"SuggestTestQuestions":      true,
		"SetTestQuestions":          true,
		"DeleteTestQuestions":       true,
		"CreateTestRun":             true,
		"ListTestRuns":              true,
		"GetTestRun":                true,
		"GetWebhook":                true,
		"ListWebhooks":              true,
		"ListWebhookDeliveries":     true,
		"BatchCreateDocuments":      true,
		"BatchUploadDocuments":      true,
		"BatchUpsertDocuments":      true,
		"DeclareTable":              true,
		"PreviewAccessChange":       true,
		"ListTableDeclarations":     true,
		"BatchUpdateDocuments":      true,
		"BatchCancelDocuments":      true,
		"AnnounceFiles":             true,
		"CreateFile":                true,
		"DeleteFile":                true,
	}
	for procedure, body := range unaryMethods(t) {
		if isOperatorMethod(procedure) {
			continue // see TestOnlyOperatorsReachTheClusterAPI_B1_A7
		}
		name := procedure[strings.LastIndex(procedure, "/")+1:]
		need := 0
		if editor[name] {
			need = 1
		}
		if admin[name] {
			need = 2
		}
		for have, role := range []string{"viewer", "editor", "admin", ""} {
			token := env.token()
			if role != "" {
				token = env.token(role)
			} else {
				have = -1
			}
			res, out := env.post(token, procedure, body)
			denied := res.StatusCode == 403 && strings.Contains(out, apierror.ReasonPermission)
			passed := res.StatusCode == 409 ||
				(strings.Contains(procedure, "ErasureService") || strings.Contains(procedure, "AuditService") || strings.Contains(procedure, "AskService")) &&
					!denied ||
				(name == "AppendUpload" || name == "WhoAmI" || name == "ListConnectorTypes" || name == "ListFiles") &&
					res.StatusCode == 200 ||
				strings.Contains(out, apierror.ReasonTenantLLMForbidden) || // this gateway has no clients for them
				strings.Contains(out, apierror.ReasonProviderForbidden) ||
				strings.Contains(out, apierror.ReasonMemberRequired) ||
				name == "GetIdentityProvider" && res.StatusCode == 200 ||
				strings.Contains(procedure, "ConversationService") && !denied ||
				name == "GetDailyUsage" && res.StatusCode == 501 || // this gateway has no reports
				name == "GetFile" && res.StatusCode == 404
			if have >= need && !passed || have < need && !denied {
				t.Errorf("%s as %q: %d %s", name, role, res.StatusCode, out)
			}
		}
	}
}

// B1: the same request with two credentials reaches two tenants.
func TestTenantComesFromTheCredential_B1(t *testing.T) {
	env := start(t)
	env.grains.answer(knowledgeBaseReply("handbook", 1))
	for _, tenant := range []string{"acme", "umbrella"} {
		env.post(
			env.tokenOf(tenant, "eve", "viewer"),
			getKB,
			`{"name":"handbook"}`,
			"X-Tenant",
			"acme",
			"Tenant",
			"acme",
		)
		if a := env.grains.last(t); a.tenant != tenant || a.kb().GetHeader().GetTenant() != tenant {
			t.Errorf("the credential of %s asked for %s", tenant, a.tenant)
		}
	}
	env.grains.answer(
		&nodev1.TenantReply{Result: &nodev1.TenantReply_Tenant{Tenant: &v1.Tenant{Name: "tenants/umbrella"}}},
	)
	env.post(env.tokenOf("umbrella", "eve", "viewer"), "/granary.v1.TenantService/GetTenant", `{}`)
	if a := env.grains.last(t); a.kind != "tenant" || a.tenant != "umbrella" || a.id != "umbrella" {
		t.Errorf("asked %v", a)
	}
}

type verifierFunc func(context.Context, string) (caller.Principal, error)

func (f verifierFunc) Verify(ctx context.Context, t string) (caller.Principal, error) {
	return f(ctx, t)
}

func TestFaultyVerifierIsNotTrusted_B1(t *testing.T) {
	var p caller.Principal
	var fail error
	env := start(t, func(c *gateway.Config) {
		c.Verifier = verifierFunc(func(context.Context, string) (caller.Principal, error) { return p, fail })
	})
	env.grains.answer(knowledgeBaseReply("handbook", 1))
	for _, p = range []caller.Principal{
		{}, {Tenant: "acme"}, {Subject: "ada"}, {Tenant: "../acme", Subject: "ada"}, {Tenant: "ACME", Subject: "ada"},
		{Tenant: "acme\n", Subject: "ada"}, {Tenant: "acme", Subject: "a\x00b"},
	} {
		p.Roles = []string{"admin"}
		if res, _ := env.post("x", getKB, `{"name":"handbook"}`); res.StatusCode != 401 {
			t.Errorf("%+v: %d", p, res.StatusCode)
		}
	}
	fail = apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable,
		"The keys cannot be fetched.").After(2 * time.Second)
	if res, _ := env.post(
		"x",
		getKB,
		`{"name":"handbook"}`,
	); res.StatusCode != 503 ||
		res.Header.Get("Retry-After") != "2" {
		t.Errorf("keys not available: %d %v", res.StatusCode, res.Header)
	}
	p = caller.Principal{
		Tenant:  "acme",
		Subject: "ada",
		Roles:   []string{"viewer"},
		Expires: time.Now().Add(-time.Second),
	}
	fail = nil
	env.grains.setScript(
		func(ctx context.Context, _ grainCall) (proto.Message, error) { <-ctx.Done(); return nil, ctx.Err() },
	)
	if res, body := env.post("x", getKB, `{"name":"handbook"}`); res.StatusCode != 401 {
		t.Errorf("expired: %d %s", res.StatusCode, body)
	}
}

func TestCORS(t *testing.T) {
	env := start(t, func(c *gateway.Config) {
		c.AllowedOrigins, c.AllowLocalOrigins = []string{"https://console.example.com"}, true
	})
	strict := start(t)
	env.grains.answer(knowledgeBaseReply("handbook", 1))
	for origin, want := range map[string]bool{
		"https://console.example.com":          true,
		"http://localhost:5173":                true,
		"http://127.0.0.1:8080":                true,
		"http://[::1]:3000":                    true,
		"https://console.example.com.evil.org": false,
		"http://localhost.evil.org":            false,
		"https://evil.org":                     false,
		"null":                                 false,
		"file://localhost":                     false,
		"http://user@localhost":                false,
	} {
		res, _ := env.do(http.MethodOptions, getKB, "", "Origin", origin, "Access-Control-Request-Method", "POST",
			"Access-Control-Request-Headers", "authorization,x-grpc-web")
		if got := res.Header.Get("Access-Control-Allow-Origin") == origin; got != want ||
			got != (res.StatusCode == 204) {
			t.Errorf("preflight of %s: %d %v", origin, res.StatusCode, res.Header)
		}
		res, _ = env.post(env.token("viewer"), getKB, `{"name":"handbook"}`, "Origin", origin)
		if got := res.Header.Get("Access-Control-Allow-Origin") == origin; got != want ||
			got != strings.Contains(res.Header.Get("Access-Control-Expose-Headers"), "Grpc-Status") {
			t.Errorf("call of %s: %v", origin, res.Header)
		}
		res, _ = strict.do(http.MethodOptions, getKB, "", "Origin", origin, "Access-Control-Request-Method", "POST")
		if res.StatusCode != 403 {
			t.Errorf("by default %s is allowed", origin)
		}
	}
}

func TestRequestIDs(t *testing.T) {
	env := start(t)
	env.grains.answer(knowledgeBaseReply("handbook", 1))
	for sent, kept := range map[string]bool{
		"abc-1.2_Z":             true,
		strings.Repeat("a", 64): true,
		strings.Repeat("a", 65): false,
		"a b":                   false,
		`a"b`:                   false,
		"ä":                     false,
	} {
		res, _ := env.post(env.token("viewer"), getKB, `{"name":"handbook"}`, "X-Request-Id", sent)
		got := res.Header.Get("X-Request-Id")
		if (got == sent) != kept || got == "" || got != env.grains.last(t).kb().GetHeader().GetRequestId() {
			t.Errorf("sent %q, answered %q", sent, got)
		}
	}
}

func TestAccessLogHasNoSecretsAndNoBodies(t *testing.T) {
	env := start(t)
	env.grains.answer(knowledgeBaseReply("handbook", 1))
	token := env.token("viewer")
	env.post(token, "/granary.v1.SearchService/Search", `{"knowledgeBase":"handbook","query":"salary of the boss"}`,
		"X-Request-Id", "req-7")
	env.post(token+"x", getKB, `{"name":"handbook"}`)
	log := env.log.String()
	for _, never := range []string{token, token[len(token)-20:], "salary", "Bearer"} {
		if strings.Contains(log, never) {
			t.Errorf("the log contains %q", never)
		}
	}
	var line map[string]any
	for l := range strings.Lines(log) {
		if err := json.Unmarshal([]byte(l), &line); err != nil {
			t.Fatal(err)
		}
		if line["request_id"] == "req-7" && line["msg"] == "call" {
			break
		}
	}
	if line["method"] != "granary.v1.SearchService/Search" || line["tenant"] != "acme" || line["code"] != "internal" ||
		line["duration"] == nil {
		t.Errorf("line %v", line) // the scripted reply does not fit a search: internal
	}
}
