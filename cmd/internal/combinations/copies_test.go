package combinations

import (
	"bytes"
	"fmt"
	"slices"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	backupfile "granary.dev/granary/storage/backup"
)

// The operations that continue in a copy of the knowledge base. Each deletes the original.

const partSize = 512 << 10

// moveToNewTenant imports an export into a tenant that has no groups yet. Until it has, rules that deny a
// group must fail closed, or the import must be refused.
func (w *world) moveToNewTenant() {
	exported := w.send(w.reader("admin"), rpc+"ArchiveService/ExportKnowledgeBase", fmt.Sprintf(`{"name": %q}`, w.kbName()))
	w.deleteKB()
	w.forgetConnector()
	w.tenant += "x"
	w.connect()
	if w.refused(w.importKB(exported.data())) {
		w.check(w.admin.Groups.SetGroup(w.Context(), &granaryv1.SetGroupRequest{Group: "ops", Members: []string{"user:bob", "user:viewer", "user:editor"}}))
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

// enterImported continues in the imported knowledge base. An archive that was erased with a member is not
// exported. The model has no members without an archive, so they are then deleted.
func (w *world) enterImported() {
	w.enter(w.kb)
	a := w.find(archive, archiveID)
	if a == nil || !slices.ContainsFunc(w.texts, func(t *text) bool { return t.erased && t.doc != nil && t.doc.kind == member }) ||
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
	_ = stream.Send(&granaryv1.ImportKnowledgeBaseRequest{Part: &granaryv1.ImportKnowledgeBaseRequest_Spec{Spec: &granaryv1.ImportSpec{KnowledgeBaseId: w.kb}}})
	for part := range slices.Chunk(archive, partSize) {
		_ = stream.Send(&granaryv1.ImportKnowledgeBaseRequest{Part: &granaryv1.ImportKnowledgeBaseRequest_Data{Data: part}}) // the response has the error
	}
	return stream.CloseAndReceive()
}

// deleteKB deletes the knowledge base, and waits for the receipt.
func (w *world) deleteKB() {
	w.check(w.admin.KBs.DeleteKnowledgeBase(w.Context(), &granaryv1.DeleteKnowledgeBaseRequest{Name: w.kbName()}))
	w.await("the receipt", func() bool {
		res, err := w.admin.Erasures.ListErasureReceipts(w.Context(), &granaryv1.ListErasureReceiptsRequest{KnowledgeBase: w.kbName(), PageSize: 1000})
		w.check(nil, err)
		return slices.ContainsFunc(res.GetReceipts(), func(r *granaryv1.ErasureReceipt) bool { return r.GetTarget() == w.kbName() })
	})
}

// backup is the tenant's part of a backup, and the way back to the model of that time.
type backup struct {
	data   []byte
	rewind func(keepRevoked bool)
	moved  []*document // a move erases the document at the old path, so a restore withholds it
}

func (w *world) createBackup() {
	all := w.send(&reader{token: w.server.Operator.Token}, rpc+"BackupService/StreamBackup", "{}")
	r, err := backupfile.NewReader(bytes.NewReader(all.data()))
	w.check(nil, err)
	var part bytes.Buffer
	w.check(nil, backupfile.ExtractTenant(&part, r, w.tenant, nil))
	w.backup = &backup{data: part.Bytes(), rewind: w.snapshot()}
}

// restoreBackup restores the knowledge base under a new name. What was erased since the backup stays erased.
// If the original still exists, nobody gets back a text that was taken from them.
func (w *world) restoreBackup() {
	exists := pick(w, true, false)
	if w.note("the original exists: %t", exists); !exists {
		w.deleteKB()
	}
	spec := &granaryv1.RestoreBackupSpec{SourceTenant: w.tenant, SourceKnowledgeBase: w.kb, KnowledgeBase: w.kb + "x"}
	stream, err := w.server.Operator.Backups.RestoreBackup(w.Context())
	w.check(nil, err)
	_ = stream.Send(&granaryv1.RestoreBackupRequest{Part: &granaryv1.RestoreBackupRequest_Spec{Spec: spec}})
	for part := range slices.Chunk(w.backup.data, partSize) {
		_ = stream.Send(&granaryv1.RestoreBackupRequest{Part: &granaryv1.RestoreBackupRequest_Data{Data: part}}) // the response has the error
	}
	w.check(stream.CloseAndReceive())
	if w.backup.rewind(exists); exists {
		w.deleteKB()
	}
	for _, d := range w.backup.moved {
		w.erase(d)
	}
	w.enter(spec.GetKnowledgeBase())
	// A connector that the backup had would sync a folder that has changed since.
	w.refused(w.admin.Connectors.DeleteConnector(w.Context(), &granaryv1.DeleteConnectorRequest{Name: w.kbName() + "/connectors/" + spec.GetSourceKnowledgeBase()}))
	w.forgetConnector()
}
