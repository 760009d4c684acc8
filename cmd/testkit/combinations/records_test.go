package combinations

import granaryv1 "granary.dev/granary/proto/gen/granary/v1"

// upsertRecords writes all plain documents in one call. The text of a rejected record must not be stored.
func (w *world) upsertRecords() {
	req := &granaryv1.BatchUpsertDocumentsRequest{Parent: w.kb}
	var editions []edition
	for _, id := range plainIDs {
		e := w.newEdition(id)
		editions = append(editions, e)
		r := &granaryv1.Record{
			DocumentId:  id,
			DisplayName: id + ".txt",
			Text:        e.text.content(),
			Access:      e.rule.proto(),
			Metadata:    metadata(e.public),
		}
		if pick(w, true, false, false) {
			r.Text, r.Chunks = "", &granaryv1.ChunkList{Chunks: []*granaryv1.SourceChunk{{Text: r.GetText()}}}
		}
		req.Records = append(req.Records, r)
	}
	rejected := w.newText()
	rejected.erased = true
	req.Records = append(req.Records, &granaryv1.Record{DocumentId: plainIDs[0], Text: rejected.content()})
	res, err := w.admin.Documents.BatchUpsertDocuments(w.Context(), req)
	w.check(nil, err)
	for i, e := range editions {
		w.checkAccepted(res.GetResults()[i])
		w.put(w.document(plain, e.id), e.text, e.rule, e.public)
	}
}

func (w *world) updateRecords() {
	d, public := pick(w, w.ofKind(plain)...), pick(w, true, false)
	w.note("%s: public %t", d.key, public)
	res, err := w.admin.Documents.BatchUpdateDocuments(w.Context(), &granaryv1.BatchUpdateDocumentsRequest{Parent: w.kb,
		Updates: []*granaryv1.MetadataUpdate{{DocumentId: d.key, SetMetadata: typedMetadata(public)}}})
	w.check(nil, err)
	w.checkAccepted(res.GetResults()[0])
	w.setLabel(d, public)
}

func (w *world) checkAccepted(r *granaryv1.RecordResult) {
	if r.GetOutcome() == granaryv1.RecordOutcome_RECORD_OUTCOME_FAILED {
		w.Fatalf("the record was rejected: %v", r)
	}
}

func typedMetadata(public bool) map[string]*granaryv1.MetadataValue {
	return map[string]*granaryv1.MetadataValue{
		"public": {Value: &granaryv1.MetadataValue_Text{Text: metadata(public)["public"]}},
	}
}

func (w *world) changeMetadataByFilter() {
	public := pick(w, true, false)
	w.note("public %t", public)
	w.check(w.admin.Documents.BatchChangeDocuments(w.Context(), &granaryv1.BatchChangeDocumentsRequest{Parent: w.kb,
		Filter: &granaryv1.DocumentFilter{Expression: `document IN ["a", "b"]`},
		Action: granaryv1.DocumentAction_DOCUMENT_ACTION_EDIT_METADATA, SetMetadata: typedMetadata(public)}))
	for _, d := range w.ofKind(plain) {
		w.setLabel(d, public)
	}
}

// deleteSeveral deletes up to two documents or members in one call, by either method.
func (w *world) deleteSeveral() {
	var names []string
	for len(names) < 2 && has(plain, member)(w) {
		d := pick(w, w.ofKind(plain, member)...)
		w.note("%s", d.key)
		w.erase(d)
		names = append(names, d.name)
	}
	if pick(w, true, false) {
		w.check(
			w.admin.Documents.BatchDeleteDocuments(
				w.Context(),
				&granaryv1.BatchDeleteDocumentsRequest{Parent: w.kb, Names: names},
			),
		)
		return
	}
	w.check(w.admin.Documents.BatchChangeDocuments(w.Context(), &granaryv1.BatchChangeDocumentsRequest{
		Parent: w.kb,
		Names:  names,
		Action: granaryv1.DocumentAction_DOCUMENT_ACTION_DELETE,
	}))
}
