package combinations

import granaryv1 "granary.dev/granary/proto/gen/granary/v1"

// upsertRecords writes all plain documents in one call. The text of a rejected record must not be stored.
func (w *world) upsertRecords() {
	req := &granaryv1.BatchUpsertDocumentsRequest{Parent: w.kb}
	var editions []edition
	for _, id := range plainIDs {
		e := w.newEdition(id)
		editions = append(editions, e)
		req.Records = append(req.Records, &granaryv1.Record{DocumentId: id, DisplayName: id + ".txt", Text: e.text.content(), Access: e.rule.proto(), Metadata: metadata(e.public)})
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
	label := &granaryv1.MetadataValue{Value: &granaryv1.MetadataValue_Text{Text: metadata(public)["public"]}}
	res, err := w.admin.Documents.BatchUpdateDocuments(w.Context(), &granaryv1.BatchUpdateDocumentsRequest{Parent: w.kb,
		Updates: []*granaryv1.MetadataUpdate{{DocumentId: d.key, SetMetadata: map[string]*granaryv1.MetadataValue{"public": label}}}})
	w.check(nil, err)
	w.checkAccepted(res.GetResults()[0])
	w.setLabel(d, public)
}

func (w *world) checkAccepted(r *granaryv1.RecordResult) {
	if r.GetOutcome() == granaryv1.RecordOutcome_RECORD_OUTCOME_FAILED {
		w.Fatalf("the record was rejected: %v", r)
	}
}
