package gateway

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"granary.dev/granary/gateway/caller"
)

func TestEveryRPCHasAPermissionAndAHandler_B1_A7(t *testing.T) {
	g := &Gateway{}
	served := map[string]bool{}
	for server, operators := range map[*connect.Server]bool{g.apiServer(): false, g.operatorServer(): true} {
		if err := caller.CheckPermissions(server, operators); err != nil {
			t.Error(err)
		}
		if caller.CheckPermissions(server, !operators) == nil {
			t.Error("the methods of tenants and of operators are not told apart")
		}
		for spec := range server.Specs() {
			if served[spec.Procedure] {
				t.Errorf("%s is served twice", spec.Procedure)
			}
			served[spec.Procedure] = true
		}
	}
	protoregistry.GlobalFiles.RangeFilesByPackage("granary.v1", func(f protoreflect.FileDescriptor) bool {
		for i := range f.Services().Len() {
			s := f.Services().Get(i)
			for j := range s.Methods().Len() {
				procedure := fmt.Sprintf("/%s/%s", s.FullName(), s.Methods().Get(j).Name())
				if !served[procedure] {
					t.Errorf("%s is not served", procedure)
				}
				delete(served, procedure)
			}
		}
		return true
	})
	if len(served) > 0 {
		t.Errorf("served, and in no proto: %v", served)
	}
}

func TestConfigIsCheckedWhole(t *testing.T) {
	_, err := New(Config{TenantAPI: TenantAPI{MaxUpload: MaxUpload + 1}, HTTP: HTTP{Grace: -1}})
	for _, want := range []string{"Grains", "Blobs", "Verifier", "UploadKey", "MaxUpload", "Grace"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s is not complained of: %v", want, err)
		}
	}
}

func TestSecretsDoNotPrint(t *testing.T) {
	s := caller.Secret("hunter2")
	var log strings.Builder
	slog.New(slog.NewJSONHandler(&log, nil)).Info("x", "key", s, "config", Config{UploadKey: s})
	raw, err := json.Marshal(map[string]any{"k": s})
	if err != nil {
		t.Fatal(err)
	}
	all := fmt.Sprintf("%v %s %q %x %#v %+v %d", s, s, s, s, s, Config{UploadKey: s}, s) + log.String() + string(raw)
	for _, never := range []string{"hunter2", "68756e74657232", "104 117", "aHVudGVyMg"} {
		if strings.Contains(all, never) {
			t.Errorf("%q is in %s", never, all)
		}
	}
}

// Whoever adds a method with a new verb decides what it does on a full disk.
func TestEveryMethodKnowsWhatItDoesToAFullDisk(t *testing.T) {
	inPlace := []string{
		"Acknowledge", "Adopt", "Check", "ControlRebuild", "Drain", "Finish", "Invalidate", "Promote",
		"Rebalance", "Recount", "Relocate", "Resend", "Resume", "RollBack", "Rotate", "SetAccessRule",
		"SetFolderAccess", "SetGroup", "SetLlm", "SetRole", "Test", "Undelete", "Update",
		"AcceptInvitation", "ChangePassword", "ChangeSecondFactor", "Link", "PrepareSecondFactor", "SignIn",
		"DecideAuthorization", "Declare", "IssueAppTokens", "SetIdentityProvider", "Rename", "Begin", "Relink",
		"Announce",
		"Repair",  // it writes to Qdrant
		"PutScim", // it also deactivates
	}
	reading := []string{
		"Ask", "Describe", "Diagnose", "Download", "Estimate", "Explain", "Export", "Get", "List", "Locate",
		"Preview", "Query", "RunBackup", "Search", "StreamBackup", "Suggest", "Verify", "Watch", "WhoAmI",
	}
	g := &Gateway{}
	for _, server := range []*connect.Server{g.apiServer(), g.operatorServer()} {
		for spec := range server.Specs() {
			kinds := 0
			for _, verbs := range [][]string{adding, freeing, inPlace, reading} {
				if hasVerb(spec.Procedure, verbs) {
					kinds++
				}
			}
			if kinds != 1 {
				t.Errorf("%s is of %d kinds", spec.Procedure, kinds)
			}
		}
	}
}

func TestAMethodWithoutAPermissionIsNotServed_B1_A7(t *testing.T) {
	s := (&Gateway{}).apiServer()
	s.Register(connect.Method{Spec: connect.Spec{Procedure: "/granary.v1.TenantService/Unlisted"},
		Handler: func(context.Context, connect.Spec, connect.ServerStream) error { return nil }})
	if err := caller.CheckPermissions(s, false); err == nil || !strings.Contains(err.Error(), "Unlisted") {
		t.Errorf("the server is accepted: %v", err)
	}
}
