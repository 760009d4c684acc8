package combinations

import granaryv1 "granary.dev/granary/proto/gen/granary/v1"

// upsertRecords writes plain documents in one call, and passes each version to put. The text of a rejected record must
// not be stored.
func (env *testEnv) upsertRecords(ids []string, put func(docVersion)) {
	req := &granaryv1.BatchUpsertDocumentsRequest{Parent: env.kb}
	var editions []docVersion
	for _, id := range ids {
		e := env.newVersion(id)
		editions = append(editions, e)
		r := &granaryv1.Record{
			DocumentId:  id,
			DisplayName: id + ".txt",
			Text:        e.text.content(),
			Access:      e.rule.proto(),
			Metadata:    metadata(e.public),
			Vector:      env.newVector(),
		}
		if pick(env, true, false, false) {
			r.Text, r.Vector = "", nil
			r.Chunks = env.chunksOf(e.text)
		}
		req.Records = append(req.Records, r)
	}
	rejected := env.newText()
	rejected.erased = true
	req.Records = append(req.Records, &granaryv1.Record{DocumentId: ids[0], Text: rejected.content()})
	res, err := env.admin.Documents.BatchUpsertDocuments(env.Context(), req)
	env.check(nil, err)
	for i, e := range editions {
		env.checkAccepted(res.GetResults()[i])
		put(e)
	}
}

func (env *testEnv) updateRecords() {
	d, public := pick(env, env.ofKind(plain)...), pick(env, true, false)
	env.note("%s: public %t", d.key, public)
	res, err := env.admin.Documents.BatchUpdateDocuments(
		env.Context(),
		&granaryv1.BatchUpdateDocumentsRequest{Parent: env.kb,
			Updates: []*granaryv1.MetadataUpdate{{DocumentId: d.key, SetMetadata: typedMetadata(public)}}},
	)
	env.check(nil, err)
	env.checkAccepted(res.GetResults()[0])
	env.setLabel(d, public)
}

func (env *testEnv) checkAccepted(r *granaryv1.RecordResult) {
	if r.GetOutcome() == granaryv1.RecordOutcome_RECORD_OUTCOME_FAILED {
		env.Fatalf("the record was rejected: %v", r)
	}
}

func typedMetadata(public bool) map[string]*granaryv1.MetadataValue {
	return map[string]*granaryv1.MetadataValue{
		"public": {Value: &granaryv1.MetadataValue_Text{Text: metadata(public)["public"]}},
	}
}

func (env *testEnv) changeMetadataByFilter() {
	public := pick(env, true, false)
	env.note("public %t", public)
	env.check(
		env.admin.Documents.BatchChangeDocuments(env.Context(), &granaryv1.BatchChangeDocumentsRequest{Parent: env.kb,
			Filter: &granaryv1.DocumentFilter{Expression: `document IN ["a", "b"]`},
			Action: granaryv1.DocumentAction_DOCUMENT_ACTION_EDIT_METADATA, SetMetadata: typedMetadata(public)}),
	)
	for _, d := range env.ofKind(plain) {
		env.setLabel(d, public)
	}
}

// deleteSeveral deletes up to two documents or members in one call, by either method.
func (env *testEnv) deleteSeveral() {
	var names []string
	for len(names) < 2 && has(plain, member)(env) {
		d := pick(env, env.ofKind(plain, member)...)
		env.note("%s", d.key)
		env.erase(d)
		names = append(names, d.name)
	}
	env.deleted = append(env.deleted, names...)
	if pick(env, true, false) {
		env.check(
			env.admin.Documents.BatchDeleteDocuments(
				env.Context(),
				&granaryv1.BatchDeleteDocumentsRequest{Parent: env.kb, Names: names},
			),
		)
		return
	}
	env.check(env.admin.Documents.BatchChangeDocuments(env.Context(), &granaryv1.BatchChangeDocumentsRequest{
		Parent: env.kb,
		Names:  names,
		Action: granaryv1.DocumentAction_DOCUMENT_ACTION_DELETE,
	}))
}
