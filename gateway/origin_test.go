package gateway_test

import (
	"bytes"
	"context"
	"encoding/base64"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/gateway"
	"granary.dev/granary/gateway/archive"
	"granary.dev/granary/internal/domain/apierror"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// streamRequests returns the request messages of each streaming RPC.
func streamRequests(t *testing.T) map[string][]string {
	t.Helper()
	var b bytes.Buffer
	w, err := archive.NewWriter(&b, archive.Header{})
	if err == nil {
		err = w.Close(0)
	}
	if err != nil {
		t.Fatal(err)
	}
	var tenant bytes.Buffer
	tw, err := archive.NewTenantWriter(&tenant, time.Now(), []byte(`{"configVersion":"1"}`), archive.Access{
		Workspaces: []archive.Workspace{{ID: "legal"}},
		Bindings:   []archive.Binding{{Subject: "bob", Grant: archive.Grant{Role: "viewer"}}},
	})
	if err == nil {
		err = tw.Close()
	}
	if err != nil {
		t.Fatal(err)
	}
	return map[string][]string{
		"ImportTenant":        {`{"spec":{}}`, `{"data":"` + base64.StdEncoding.EncodeToString(tenant.Bytes()) + `"}`},
		"UploadDocument":      {`{"spec":{"knowledgeBase":"handbook"}}`, `{"data":"eA=="}`},
		"UploadFile":          {`{"spec":{"displayName":"a.txt"}}`, `{"data":"eA=="}`},
		"UploadPart":          {`{"data":"eA=="}`},
		"DownloadFile":        {`{"name":"files/f1"}`},
		"DownloadDocument":    {`{"name":"knowledgeBases/handbook/documents/d1"}`},
		"ImportRecords":       {`{"parent":"handbook","fileName":"a.csv","data":"eA=="}`},
		"WatchEvents":         {`{"knowledgeBase":"handbook"}`},
		"Ask":                 {`{"knowledgeBase":"handbook","question":"When?"}`},
		"WatchTurn":           {`{"conversationId":"7b1c2f0e-5d3a-4e8b-9c46-0a1f2e3d4c5b","turnId":"t"}`},
		"TestAnswers":         {`{"knowledgeBase":"handbook"}`},
		"ExportKnowledgeBase": {`{"name":"handbook"}`},
		"ImportKnowledgeBase": {
			`{"spec":{"knowledgeBaseId":"handbook"}}`,
			`{"data":"` + base64.StdEncoding.EncodeToString(b.Bytes()) + `"}`,
		},
		"ExportTenant":  {`{}`},
		"MoveSources":   {`{"target":"SOURCE_LOCATION_DATABASE"}`},
		"SweepBucket":   {`{}`},
		"RunBackup":     {`{}`},
		"StreamBackup":  {`{}`},
		"RestoreBackup": {`{"spec":{"sourceTenant":"acme"}}`},
	}
}

// asksNoGrain lists the RPCs that call no grain.
var asksNoGrain = []string{
	"ListConnectorTypes", "WhoAmI", "AppendUpload", "UploadPart", // of the call alone
	"GetFile", "ListFiles", "DownloadFile", "GetAnswer", "DeleteAnswer", "ListNodes", "GetView", "GetPlacement",
	"ListActivations", "GetClusterHealth", "GetClusterMap", "GetAdvice", "GetUsageReport", "GetScalingPlan",
	"GetDailyUsage",
	"InvalidateCache", "FinishUpgrade", "ResumeCluster", "AcknowledgeRewind", "DrainNode", "RelocateTenant",
	"RepairVectors",
	"Rebalance", "ListDeadLetters", "ListKeys", "RotateKey", "RotateMasterKey", "ReencryptTenant",
	"StreamBackup", "RestoreBackup", "GetBucket", "MoveSources", "SweepBucket", "AdoptBucket", "RunBackup",
	"Diagnose", "GetDiagnosticFile", "ListAuditEvents", "GetCheckpoint", "ExportAudit", "VerifyAudit",
	"ListTenantAuditEvents", "GetTenantCheckpoint", "ExportTenantAudit", "VerifyTenantAudit",
	"GetErasureReceipt", "ListErasureReceipts", "GetReceiptKey", "ListTenantErasures",
	// This gateway stores no conversations.
	"ListConversations", "GetConversation", "RenameConversation", "DeleteConversation", "WatchTurn", "CancelTurn",
	"SetLlm", "TestLlm", // if tenants' LLMs are forbidden, as they are here
	"GetIdentityProvider", "SetIdentityProvider", // likewise for their identity providers
	"BeginTestSignIn", "FinishTestSignIn",
	"DescribeAuthorization", "DecideAuthorization", // the caller here is no member
}

// I1: every RPC passes the caller, the request id and the client's address to each grain that it calls, for
// the journal.
func TestEveryRPCPassesItsOriginToGrains_I1(t *testing.T) {
	env := start(t, func(c *gateway.Config) { c.Cluster, c.Tenants = &fakeCluster{}, directory{"acme"} })
	env.grains.setScript(func(_ context.Context, a grainCall) (proto.Message, error) {
		if m, ok := a.msg.(*nodev1.TenantCall); ok {
			switch m.GetOperation().(type) {
			case *nodev1.TenantCall_Get, *nodev1.TenantCall_DescribeTenant: // the first of several calls
				return &nodev1.TenantReply{Result: &nodev1.TenantReply_Tenant{Tenant: &v1.Tenant{
					Limits: &v1.TenantLimits{DocumentsPerKnowledgeBase: 10, StorageBytes: 1 << 20}}}}, nil
			case *nodev1.TenantCall_GetReviewSettings:
				settings := &nodev1.TenantReply_ReviewSettings{ReviewSettings: &v1.ReviewSettings{}}
				return &nodev1.TenantReply{Result: settings}, nil
			case *nodev1.TenantCall_ListRoles,
				*nodev1.TenantCall_ListWorkspaces,
				*nodev1.TenantCall_ListKeys,
				*nodev1.TenantCall_GetSettings,
				*nodev1.TenantCall_ImportSettings:
				return &nodev1.TenantReply{Result: &nodev1.TenantReply_Done{Done: &nodev1.Done{}}}, nil
			}
		}
		return nil, apierror.Errorf(apierror.CodeAborted, "REACHED", "the grain was reached")
	})
	unary, streams := unaryMethods(t), streamRequests(t)
	for _, m := range publicMethods(t) {
		procedure := "/" + string(m.Parent().FullName()) + "/" + string(m.Name())
		body, content := unary[procedure], "application/json"
		if m.IsStreamingClient() || m.IsStreamingServer() {
			body, content = "", "application/connect+json"
			for _, part := range streams[string(m.Name())] {
				body += enveloped(part)
			}
		}
		token, subject := env.token("admin"), "ada"
		if isOperatorMethod(procedure) {
			token, subject = env.operatorToken(), "operator:olga"
		}
		before := len(env.grains.all())
		env.do(
			"POST",
			procedure,
			body,
			"Content-Type",
			content,
			"Authorization",
			"Bearer "+token,
			"X-Request-Id",
			"request-7",
		)
		calls := env.grains.all()[before:]
		if none := slices.Contains(asksNoGrain, string(m.Name())); none != (len(calls) == 0) {
			t.Errorf("%s asked %d grains", m.Name(), len(calls))
		}
		for _, a := range calls {
			// The gateway reads these for any caller, even a public key, and no journal records that.
			if call, _ := a.msg.(*nodev1.TenantCall); call.GetGetReviewSettings() != nil {
				continue
			}

			h := headerOf(a.msg)
			if h.GetPrincipal() != subject || h.GetRemote() != "127.0.0.1" || h.GetRequestId() != "request-7" ||
				h.GetTenant() != "acme" ||
				a.tenant != "acme" {
				t.Errorf("%s told %v", m.Name(), h)
			}
			if operators := isOperatorMethod(procedure); h.GetInternal() != operators ||
				!operators && (h.GetRequiredRole() == "" || len(h.GetGrants()) == 0) {
				t.Errorf("%s: the grain cannot tell what may be done: %v", m.Name(), h)
			}
		}
	}
}

func headerOf(m proto.Message) *nodev1.Header {
	return m.(interface{ GetHeader() *nodev1.Header }).GetHeader()
}

// directory lists tenants.
type directory []string

func (d directory) TenantIDs(_ context.Context, after string, limit int) ([]string, error) {
	ids := slices.DeleteFunc(slices.Clone([]string(d)), func(id string) bool { return id <= after })
	return ids[:min(len(ids), limit)], nil
}
