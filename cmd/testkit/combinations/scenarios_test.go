package combinations

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"testing"

	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/gateway/auth"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// These sequences need more than one hold, or more than the model has: other tenants, and the tenant's files.

// newScenario returns a knowledge base with a plain and a spare document.
func newScenario(t *testing.T, ownVectors bool) *testEnv {
	if testing.Short() {
		t.Skip("starts whole nodes")
	}
	t.Parallel()
	env := newTestEnv(t, startServer(t, false, new(sync.Map)), 1, ownVectors)
	env.prepare("add", env.add)
	env.prepare("add spare", env.addSpare)
	return env
}

// holdKBErasure deletes the spare document and then its knowledge base. Neither has a receipt until the release.
func (env *testEnv) holdKBErasure() *hold {
	env.holdAt(countingChunks, func() { env.delete(spare) })
	return env.holdAt(deletingKBData, env.requestKBDeletion)
}

func TestARestoreKeepsTheDeletionsOfAKnowledgeBaseThatIsBeingErased_M4(t *testing.T) {
	env := newScenario(t, false)
	env.prepare("backup: create", env.createBackup)
	env.holdKBErasure()

	env.runAsOperator(env.restoreCommand("copy")...)

	env.backup.rewind(false)
	env.switchToRestored("copy")
	env.settle()
	env.checkRoutes()
}

func TestARestoreThatWaitsForItsNameKeepsTheDeletions_M4(t *testing.T) {
	env := newScenario(t, false)
	env.prepare("backup: create", env.createBackup)
	erasure := env.holdKBErasure()

	var wait func() string
	restore := env.holdAt(readingTenant, func() { wait = env.startAsOperator(env.restoreCommand(env.kb)...) })
	erasure.release()
	env.awaitKBErasure()
	restore.release()
	wait()

	env.backup.rewind(false)
	env.switchToRestored(env.kb)
	env.checkStep()
}

func TestAReplayKeepsTheDeletionsOfAnErasedKnowledgeBase_M4(t *testing.T) {
	for _, wanted := range []string{"by the replay", "by a later restore"} {
		t.Run("brought back "+wanted, func(t *testing.T) {
			env := newScenario(t, false)
			env.prepare("backup: create", env.createBackup)
			env.delete(spare)
			env.deleteKB()

			if wanted == "by the replay" {
				env.replaceStore("--bring-back", "tenants/"+env.tenant+"/"+env.kbName())
			} else {
				env.replaceStore()
				env.runAsOperator(env.restoreCommand(env.kb)...)
			}

			env.backup.rewind(false)
			env.switchToRestored(env.kb)
			env.checkStep()
		})
	}
}

func TestATenantsRestoreKeepsWhatIsDeletedBeforeItEnds_M4(t *testing.T) {
	for _, point := range []holdPoint{"", creatingKB, publishingKB} {
		t.Run(
			cmp.Or(string(point), "beforehand"),
			func(t *testing.T) { testTenantRestore(newScenario(t, false), point) },
		)
	}
}

// testTenantRestore deletes a document, a file and a knowledge base while the restore is held at a point. Without a
// point, it deletes them before the restore, and holds their erasures instead.
func testTenantRestore(env *testEnv, point holdPoint) {
	const copyTenant = "copy"
	ctx := env.Context()
	file := env.addFileDocument()
	env.admin.CreateKB(env, "other")
	env.createBackup()
	spareName, keptName := env.ofKind(spare)[0].name, env.ofKind(plain)[0].name

	var wait func() string
	start := func() {
		wait = env.startAsOperator("backup", "restore", env.backup.path, "--tenant", env.tenant, "--as", copyTenant,
			"--master-key-file", env.server.masterKey)
	}
	deleteFile := func() { env.check(env.admin.Files.DeleteFile(ctx, &granaryv1.DeleteFileRequest{Name: file})) }
	deleteOther := func() {
		env.check(env.admin.KBs.DeleteKnowledgeBase(ctx, &granaryv1.DeleteKnowledgeBaseRequest{Name: "other"}))
	}
	if point == "" {
		env.holdAt(countingChunks, func() { env.delete(spare) })
		deleteFile()
		env.holdAt(deletingKBData, deleteOther)
		start()
	} else {
		restore := env.holdTenantAt(copyTenant, point, start)
		env.delete(spare)
		deleteFile()
		deleteOther()
		env.awaitIdle()
		restore.release()
	}

	out := wait()
	for _, item := range []string{spareName, file, "knowledgeBases/other"} {
		if !strings.Contains(out, item) {
			env.Errorf("the restore does not list %s: %s", item, out)
		}
	}

	token, err := env.server.authority.Issue(auth.Grant{Tenant: copyTenant, Subject: "admin", Roles: []string{"admin"}})
	env.check(nil, err)
	copied := nodetest.Dial(env, env.server.URL, token.Reveal())
	list, err := copied.Documents.ListDocuments(ctx, &granaryv1.ListDocumentsRequest{Parent: env.kbName()})
	env.check(nil, err)
	docs := slices.DeleteFunc(list.GetDocuments(), func(d *granaryv1.Document) bool {
		return d.GetState() == granaryv1.DocumentState_DOCUMENT_STATE_DELETING
	})
	if len(docs) != 1 || docs[0].GetName() != keptName {
		env.Errorf("the copy has %v, want only %s", docs, keptName)
	}
	if !env.rejected(copied.Files.GetFile(ctx, &granaryv1.GetFileRequest{Name: file})) {
		env.Error("the copy has the deleted file")
	}
	if !env.rejected(copied.KBs.GetKnowledgeBase(ctx, &granaryv1.GetKnowledgeBaseRequest{Name: "other"})) {
		env.Error("the copy has the deleted knowledge base")
	}
}

// addFileDocument uploads a file of the tenant, adds it to the knowledge base, and returns the file's name.
func (env *testEnv) addFileDocument() string {
	stream, err := env.admin.Files.UploadFile(env.Context())
	env.check(nil, err)
	spec := &granaryv1.FileSpec{DisplayName: "file.txt"}
	env.check(nil, stream.Send(&granaryv1.UploadFileRequest{Part: &granaryv1.UploadFileRequest_Spec{Spec: spec}}))
	data := []byte("The text of a file.")
	env.check(nil, stream.Send(&granaryv1.UploadFileRequest{Part: &granaryv1.UploadFileRequest_Data{Data: data}}))
	uploaded, err := stream.CloseAndReceive()
	env.check(nil, err)

	name := uploaded.GetFile().GetName()
	env.check(env.admin.Documents.CreateDocument(env.Context(), &granaryv1.CreateDocumentRequest{
		Spec:   &granaryv1.DocumentSpec{KnowledgeBase: env.kb},
		Source: &granaryv1.CreateDocumentRequest_File{File: name},
	}))
	env.awaitIdle()
	return name
}

func TestARollbackToOwnVectorsFindsAllDocumentsOrIsRefused_N6(t *testing.T) {
	env := newScenario(t, true)
	env.prepare("reindex to the server's model", func() {
		req := &granaryv1.RebuildKnowledgeBaseRequest{Name: env.kbName(), Model: env.serverModel()}
		env.check(env.admin.KBs.RebuildKnowledgeBase(env.Context(), req))
	})
	env.prepare("replace", env.replace)

	rollBack := &granaryv1.RollBackKnowledgeBaseRequest{Name: env.kbName()}
	_, err := env.admin.KBs.RollBackKnowledgeBase(env.Context(), rollBack)
	env.checkStep()
	if err == nil || !strings.Contains(err.Error(), "no vectors of "+externalModel+": 1.") {
		t.Fatalf("a rollback with a document that has no own vectors: %v", err)
	}

	env.prepare("erase", func() { env.delete(plain) })
	env.check(env.admin.KBs.RollBackKnowledgeBase(env.Context(), rollBack))
	if env.checkStep(); !env.ownVectors {
		t.Error("the rollback did not return to the external model")
	}
}
