package combinations

import (
	"fmt"
	"slices"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// An import continues in a copy of the knowledge base, and deletes the original.

const partSize = 512 << 10

// moveToNewTenant imports an export into a tenant that has no groups yet. Until it has, rules that deny a
// group must fail closed, or the import must be refused.
func (env *testEnv) moveToNewTenant() {
	exported := env.send(env.reader("admin"), rpc+"ArchiveService/ExportKnowledgeBase", fmt.Sprintf(`{"name": %q}`,
		env.kbName()))
	env.deleteKB()
	env.forgetConnector()
	env.tenant += "x"
	env.connect()
	if env.rejected(env.importKB(exported.data())) {
		env.check(env.admin.Groups.SetGroup(env.Context(), &granaryv1.SetGroupRequest{
			Group:   "ops",
			Members: []string{"user:bob", "user:viewer", "user:editor"},
		}))
		env.check(env.importKB(exported.data()))
		env.switchToImported()
	} else {
		env.switchToImported()
		env.failingClosed = true
		env.settle()
		env.checkRoutes()
		env.failingClosed = false
	}
	env.setGroup()
}

// switchToImported continues in the imported knowledge base. An export may omit an archive that had the text of an erased
// or replaced member. The model has no members without an archive, so they are then deleted.
func (env *testEnv) switchToImported() {
	env.switchKB(env.kb)
	a := env.find(archive, archiveID)
	isGone := func(t *text) bool { return t.doc != nil && t.doc.kind == member && (t.erased || t.doc.version > 1) }
	if a == nil || !slices.ContainsFunc(env.texts, isGone) ||
		!env.rejected(env.admin.Documents.GetDocument(env.Context(), &granaryv1.GetDocumentRequest{Name: a.name})) {
		return
	}
	env.erase(a)
	for env.settle(); has(member)(env); {
		env.delete(member)
	}
}

func (env *testEnv) importKB(archive []byte) (*granaryv1.ImportKnowledgeBaseResponse, error) {
	stream, err := env.admin.Archives.ImportKnowledgeBase(env.Context())
	env.check(nil, err)
	_ = stream.Send(
		&granaryv1.ImportKnowledgeBaseRequest{
			Part: &granaryv1.ImportKnowledgeBaseRequest_Spec{Spec: &granaryv1.ImportSpec{KnowledgeBaseId: env.kb}},
		},
	)
	for part := range slices.Chunk(archive, partSize) {
		// the response has the error
		_ = stream.Send(
			&granaryv1.ImportKnowledgeBaseRequest{Part: &granaryv1.ImportKnowledgeBaseRequest_Data{Data: part}},
		)
	}
	return stream.CloseAndReceive()
}

// deleteKB deletes the knowledge base, and waits for its erasure.
func (env *testEnv) deleteKB() {
	env.requestKBDeletion()
	env.awaitKBErasure()
}

func (env *testEnv) requestKBDeletion() {
	env.check(
		env.admin.KBs.DeleteKnowledgeBase(env.Context(), &granaryv1.DeleteKnowledgeBaseRequest{Name: env.kbName()}),
	)
}

// awaitKBErasure waits for the receipt of the knowledge base. Each document that was deleted before must have one too.
func (env *testEnv) awaitKBErasure() {
	uid, erased := env.bases[len(env.bases)-1].uid, map[string]bool{}
	env.await("the receipt", func() bool {
		res, err := env.admin.Erasures.ListErasureReceipts(env.Context(), &granaryv1.ListErasureReceiptsRequest{
			KnowledgeBase: env.kbName(),
			PageSize:      1000,
		})
		env.check(nil, err)
		for _, r := range res.GetReceipts() {
			if r.GetUid() == uid {
				erased[r.GetTarget()] = true
			}
		}
		return erased[env.kbName()]
	})

	for _, name := range env.deleted {
		if !erased[name] && !isLeftOut("route receipts") {
			env.Fatalf("%s was deleted, and has no receipt", name)
		}
	}
}
