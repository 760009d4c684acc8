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
func (w *world) moveToNewTenant() {
	exported := w.send(w.reader("admin"), rpc+"ArchiveService/ExportKnowledgeBase", fmt.Sprintf(`{"name": %q}`,
		w.kbName()))
	w.deleteKB()
	w.forgetConnector()
	w.tenant += "x"
	w.connect()
	if w.refused(w.importKB(exported.data())) {
		w.check(w.admin.Groups.SetGroup(w.Context(), &granaryv1.SetGroupRequest{
			Group:   "ops",
			Members: []string{"user:bob", "user:viewer", "user:editor"},
		}))
		w.check(w.importKB(exported.data()))
		w.enterImported()
	} else {
		w.enterImported()
		w.failingClosed = true
		w.settle()
		w.checkRoutes()
		w.failingClosed = false
	}
	w.setGroup()
}

// enterImported continues in the imported knowledge base. An export may omit an archive that had the text of an erased
// or replaced member. The model has no members without an archive, so they are then deleted.
func (w *world) enterImported() {
	w.enter(w.kb)
	a := w.find(archive, archiveID)
	isGone := func(t *text) bool { return t.doc != nil && t.doc.kind == member && (t.erased || t.doc.version > 1) }
	if a == nil || !slices.ContainsFunc(w.texts, isGone) ||
		!w.refused(w.admin.Documents.GetDocument(w.Context(), &granaryv1.GetDocumentRequest{Name: a.name})) {
		return
	}
	w.erase(a)
	for w.settle(); has(member)(w); {
		w.delete(member)
	}
}

func (w *world) importKB(archive []byte) (*granaryv1.ImportKnowledgeBaseResponse, error) {
	stream, err := w.admin.Archives.ImportKnowledgeBase(w.Context())
	w.check(nil, err)
	_ = stream.Send(
		&granaryv1.ImportKnowledgeBaseRequest{
			Part: &granaryv1.ImportKnowledgeBaseRequest_Spec{Spec: &granaryv1.ImportSpec{KnowledgeBaseId: w.kb}},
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

// deleteKB deletes the knowledge base, and waits for the receipt.
func (w *world) deleteKB() {
	w.check(w.admin.KBs.DeleteKnowledgeBase(w.Context(), &granaryv1.DeleteKnowledgeBaseRequest{Name: w.kbName()}))
	w.await("the receipt", func() bool {
		res, err := w.admin.Erasures.ListErasureReceipts(w.Context(), &granaryv1.ListErasureReceiptsRequest{
			KnowledgeBase: w.kbName(),
			PageSize:      1000,
		})
		w.check(nil, err)
		return slices.ContainsFunc(res.GetReceipts(), func(r *granaryv1.ErasureReceipt) bool {
			return r.GetTarget() == w.kbName()
		})
	})
}
