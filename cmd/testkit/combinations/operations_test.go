package combinations

import (
	"cmp"
	"fmt"
	"path"
	"slices"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// operation is one kind of step. It changes the server and the model alike.
type operation struct {
	name     string
	weight   int
	possible func(*world) bool // nil: always
	run      func(*world)
}

var operations = []operation{
	{"add", 5, func(w *world) bool { return len(w.ofKind(plain)) < len(plainIDs) }, (*world).add},
	{"replace", 5, has(plain), (*world).replace},
	{"records: upsert", 3, nil, (*world).upsertRecords},
	{"records: set metadata", 1, has(plain), (*world).updateRecords},
	{"bulk: set metadata", 1, has(plain), (*world).changeMetadataByFilter},
	{"bulk: erase", 1, has(plain, member), (*world).deleteSeveral},
	{"failed edition", 2, has(plain), (*world).addFailingEdition},
	{"pending edition", 2, has(plain), (*world).addPendingEdition},
	{"set rule", 3, canRestrict(plain), func(w *world) { w.changeRule(plain) }},
	{"set metadata", 2, has(plain), (*world).changeMetadata},
	{"erase", 3, has(plain), func(w *world) { w.delete(plain) }},
	{"reprocess", 1, has(plain), func(w *world) { w.reprocess(plain) }},
	{"change named rule", 1, (*world).usesRules, (*world).changeNamedRule},
	{"change group", 1, nil, (*world).changeGroup},

	{"archive: add", 4, nil, (*world).addArchive},
	{"archive: set rule", 1, canRestrict(archive), func(w *world) { w.changeRule(archive) }},
	{"archive: set metadata", 1, (*world).hasUploadedArchive, (*world).changeArchiveMetadata},
	{"archive: set member's rule", 4, canRestrict(member), func(w *world) { w.changeRule(member) }},
	{"archive: erase member", 1, has(member), func(w *world) { w.delete(member) }},
	{"archive: erase", 1, (*world).hasUploadedArchive, func(w *world) { w.delete(archive) }},
	{"archive: reprocess", 1, has(archive), func(w *world) { w.reprocess(archive) }},
	{"archive: editor replaces", 2, (*world).hasUploadedArchive, (*world).replaceArchiveAsEditor},
	{"archive: editor erases", 2, (*world).hasUploadedArchive, (*world).deleteArchiveAsEditor},

	{"connector: write", 2, nil, (*world).writeFile},
	{"connector: set rule", 2, canRestrict(file), func(w *world) { w.changeRule(file) }},
	{"connector: move", 2, has(file), (*world).moveFile},
	{"connector: remove", 1, has(file), (*world).removeFile},
	{"connector: archive moves", 3, (*world).syncsArchive, (*world).moveArchive},
	{"connector: archive is removed", 1, (*world).syncsArchive, (*world).removeArchive},

	{"draft: add", 2, func(w *world) bool { return w.draft == nil }, (*world).addToDraft},
	{"draft: commit", 2, func(w *world) bool { return w.draft != nil }, (*world).commitDraft},
	{"ask", 3, has(plain, member, file), (*world).askAndStore},
	{"feedback", 1, nil, (*world).giveFeedback},
	{"erase end user", 2, (*world).hasFeedback, (*world).eraseEndUser},

	{"reindex", 1, has(plain, member, file), (*world).reindex},
	{"rollback", 1, nil, (*world).rollBack},
	{"restore revision", 2, has(plain, member, file), (*world).restoreRevision},
	{"export and import", 1, has(plain, member), (*world).moveToNewTenant},
	{"backup: create", 2, func(w *world) bool { return w.backup == nil && len(w.docs) > 0 }, (*world).createBackup},
	{"backup: restore", 1, func(w *world) bool { return w.backup != nil }, (*world).restoreBackup},
	{"backup: full restore", 1, func(w *world) bool { return w.backup != nil }, (*world).restoreEverything},
	{"restart", 1, has(plain, member, file), func(w *world) { w.server.Restart(); w.connect() }},
}

// plainIDs are few, so that ids are reused.
var plainIDs = []string{"a", "b"}

func has(kinds ...kind) func(*world) bool {
	return func(w *world) bool { return len(w.ofKind(kinds...)) > 0 }
}

func canRestrict(k kind) func(*world) bool {
	return func(w *world) bool { return w.usesRules() && has(k)(w) }
}

// refused reports whether the server declined an operation that it is free to decline. Other errors end the test.
func (w *world) refused(_ any, err error) bool {
	w.Helper()
	if err == nil {
		return false
	}
	if !slices.Contains(
		[]connect.Code{
			connect.CodeFailedPrecondition,
			connect.CodePermissionDenied,
			connect.CodeNotFound,
			connect.CodeAlreadyExists,
		},
		connect.CodeOf(err),
	) {
		w.Fatal(err)
	}
	w.note("refused: %v", err)
	return true
}

func metadata(public bool) map[string]string {
	return map[string]string{"public": map[bool]string{true: "yes", false: "no"}[public]}
}

// edition is the next version of a plain document.
type edition struct {
	id     string
	text   *text
	rule   *rule
	public bool
}

func (w *world) newEdition(id string) edition {
	e := edition{id, w.newText(), w.pickRuleOrNone(), pick(w, true, false)}
	w.note("%s = %s, %v, public %t", id, e.text.marker, e.rule, e.public)
	return e
}

func (w *world) spec(name string, e edition) *granaryv1.DocumentSpec {
	return &granaryv1.DocumentSpec{
		KnowledgeBase: w.kb,
		DocumentId:    e.id,
		DisplayName:   name,
		Access:        e.rule.proto(),
		Metadata:      metadata(e.public),
	}
}

func upload(spec *granaryv1.DocumentSpec, data string) *granaryv1.CreateDocumentRequest {
	return &granaryv1.CreateDocumentRequest{
		Spec:   spec,
		Source: &granaryv1.CreateDocumentRequest_Data{Data: []byte(data)},
	}
}

func (w *world) add() {
	w.addEdition(
		pick(w, slices.DeleteFunc(slices.Clone(plainIDs), func(id string) bool { return w.find(plain, id) != nil })...),
	)
}

func (w *world) replace() { w.addEdition(pick(w, w.ofKind(plain)...).key) }

func (w *world) addEdition(id string) {
	e := w.newEdition(id)
	w.check(w.admin.Documents.CreateDocument(w.Context(), upload(w.spec(id+".txt", e), e.text.content())))
	w.put(w.document(plain, id), e.text, e.rule, e.public)
}

// putUnfinished models an edition that does not become searchable. The document may have either guard.
func (w *world) putUnfinished(d *document, e edition) {
	before := d.guard
	w.put(d, e.text, e.rule, e.public)
	d.guard = d.or(before)
}

func (w *world) addFailingEdition() {
	d := pick(w, w.ofKind(plain)...)
	e := w.newEdition(d.key)
	w.check(
		w.admin.Documents.CreateDocument(
			w.Context(),
			upload(w.spec(d.key+".docx", e), "PK\x03\x04 cut off\x00 "+e.text.content()),
		),
	)
	w.putUnfinished(d, e)
}

// addPendingEdition checks the routes while an edition is being fetched, and then cancels it.
func (w *world) addPendingEdition() {
	d := pick(w, w.ofKind(plain)...)
	e := w.newEdition(d.key)
	w.server.stalls.Store(true)
	defer w.server.stalls.Store(false)
	w.check(w.admin.Documents.CreateDocument(w.Context(), &granaryv1.CreateDocumentRequest{
		Spec: w.spec(d.key+".txt", e), Source: &granaryv1.CreateDocumentRequest_Url{Url: w.server.web + "/missing"}}))
	w.putUnfinished(d, e)
	w.changed = []*document{d}
	w.checkRoutes()
	w.check(w.admin.Documents.CancelDocument(w.Context(), &granaryv1.CancelDocumentRequest{Name: d.name}))
}

func (w *world) update(path string, d *granaryv1.Document) {
	w.check(w.admin.Documents.UpdateDocument(w.Context(), &granaryv1.UpdateDocumentRequest{
		Document:   d,
		UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{path}},
	}))
}

func (w *world) changeRule(k kind) {
	d, r := pick(w, w.ofKind(k)...), w.pickRule()
	w.note("%s: %v", d.key, r)
	w.update("access", &granaryv1.Document{Name: d.name, Access: r.proto()})
	w.setRule(d, r)
	switch k {
	case member:
		w.setMemberRule(d, r)
	case archive:
		w.setArchiveRule(r)
	}
}

func (w *world) changeMetadata() {
	d, public := pick(w, w.ofKind(plain)...), pick(w, true, false)
	w.note("%s: public %t", d.key, public)
	w.update("metadata", &granaryv1.Document{Name: d.name, Metadata: metadata(public)})
	w.setLabel(d, public)
}

func (w *world) delete(k kind) {
	d := pick(w, w.ofKind(k)...)
	w.note("%s", d.key)
	w.check(w.admin.Documents.DeleteDocument(w.Context(), &granaryv1.DeleteDocumentRequest{Name: d.name}))
	if w.erase(d); k == archive {
		for _, m := range w.ofKind(member) {
			w.erase(m)
		}
	}
}

func (w *world) reprocess(k kind) {
	d := pick(w, w.ofKind(k)...)
	w.note("%s", d.key)
	w.refused(w.admin.Documents.ReprocessDocument(w.Context(), &granaryv1.ReprocessDocumentRequest{Name: d.name}))
	for _, t := range w.texts {
		t.copied = t.copied || t.doc == d || k == archive && t.doc != nil && t.doc.kind == member
	}
}

func (w *world) changeNamedRule() {
	r := pick(w, inlineRules...)
	w.named.allow, w.named.deny = r.allow, r.deny
	w.note("%v", w.named)
	w.setNamedRule()
}

func (w *world) setNamedRule() {
	w.check(w.admin.Rules.SetAccessRule(w.Context(), &granaryv1.SetAccessRuleRequest{KnowledgeBase: w.kb,
		Rule: &granaryv1.AccessRule{
			Id:    w.named.id,
			Allow: []*granaryv1.AllowList{{Principals: w.named.allow}},
			Deny:  w.named.deny,
		}}))
}

func (w *world) changeGroup() {
	r := w.reader(pick(w, "bob", "viewer", "editor"))
	r.inOps = !r.inOps
	w.note("%s in ops: %t", r.user, r.inOps)
	w.setGroup()
}

// setGroup writes the group ops to the directory, and waits until it applies.
func (w *world) setGroup() {
	members := []string{"user:somebody"}
	for _, r := range w.readers {
		if r.inOps {
			members = append(members, "user:"+r.user)
		}
	}
	w.check(w.admin.Groups.SetGroup(w.Context(), &granaryv1.SetGroupRequest{Group: "ops", Members: members}))
	w.awaitGroup()
}

func (w *world) awaitGroup() {
	for _, r := range w.readers {
		w.await("the group", func() bool {
			return r.inOps == w.send(r, rpc+"AccessService/WhoAmI", "{}").contains("group:ops")
		})
	}
}

// draft is a draft with one source.
type draft struct {
	edition
	name, source string
}

func (w *world) addToDraft() {
	e := w.newEdition(pick(w, plainIDs...))
	if !w.usesRules() { // the first rule arrives in a draft
		e.rule = pick(w, inlineRules...)
		w.note("%v", e.rule)
	}
	created, err := w.admin.Drafts.CreateDraft(w.Context(), &granaryv1.CreateDraftRequest{Parent: w.kbName()})
	w.check(nil, err)
	added, err := w.admin.Drafts.AddDraftSource(w.Context(), &granaryv1.AddDraftSourceRequest{
		Parent: created.GetDraft().GetName(),
		Spec:   w.spec(e.id+".txt", e),
		Source: &granaryv1.AddDraftSourceRequest_Text{Text: e.text.content()},
	})
	w.check(nil, err)
	w.draft = &draft{e, created.GetDraft().GetName(), added.GetSource().GetName()}
	e.text.access = policy{cmp.Or(e.rule, unruled)}
	if d := w.find(plain, e.id); d != nil && e.rule == nil { // it will keep the document's rule
		e.text.access = d.access
	}
}

func (w *world) commitDraft() {
	e := w.draft.edition
	w.check(w.admin.Drafts.CommitDraft(w.Context(), &granaryv1.CommitDraftRequest{Name: w.draft.name}))
	w.put(w.document(plain, e.id), e.text, e.rule, e.public)
	w.draft = nil
}

// askAndStore has each reader start a stored conversation, which the route "follow-up" continues.
func (w *world) askAndStore() {
	question, research := "dossier", pick(w, true, false)
	if research {
		question = "Open " + path.Base(pick(w, w.docs...).name) + "!"
	}
	w.note("%s", question)
	for _, r := range w.readers {
		res := w.send(
			r,
			rpc+"AskService/Ask",
			fmt.Sprintf(
				`{"knowledgeBase": %q, "question": %q, "research": %t, "store": true}`,
				w.kb,
				question,
				research,
			),
		)
		w.checkResponse(r, "answer to store", res)
		for _, id := range res.values("answerId") {
			r.answer = cmp.Or(string(id), r.answer)
		}
	}
}

// giveFeedback stores an end user's query, which only editors and admins may read.
func (w *world) giveFeedback() {
	t := w.newText()
	t.access, w.feedback = policy{{allow: []string{"user:editor"}}}, append(w.feedback, t)
	w.note("%s", t.marker)
	body := fmt.Sprintf(`{"knowledgeBase": %q, "feedback": {"rating": 1, "query": %[2]q, "comment": %[2]q}}`,
		w.kb, t.marker)
	if res := w.send(w.reader("ada"), rpc+"SearchService/GiveFeedback", body); res.status != 200 {
		w.Fatalf("feedback: %s", res.body)
	}
}

func (w *world) hasFeedback() bool { return len(w.feedback) > 0 }

func (w *world) eraseEndUser() {
	w.check(w.admin.Erasures.EraseEndUser(w.Context(), &granaryv1.EraseEndUserRequest{User: "ada"}))
	for _, t := range w.feedback {
		t.erased = true
	}
	w.feedback = nil
}

func (w *world) reindex() {
	w.refused(w.admin.KBs.RebuildKnowledgeBase(w.Context(), &granaryv1.RebuildKnowledgeBaseRequest{
		Name:    w.kbName(),
		Rechunk: true,
	}))
}

func (w *world) rollBack() {
	w.refused(w.admin.KBs.RollBackKnowledgeBase(w.Context(), &granaryv1.RollBackKnowledgeBaseRequest{Name: w.kbName()}))
}

// restoreRevision brings earlier texts and metadata back. Each text keeps its own guard, which its document may take on.
func (w *world) restoreRevision() {
	revision := pick(w, w.revisions...)
	w.note("%d of %d", revision, w.revisions[len(w.revisions)-1])
	if w.refused(
		w.admin.KBs.RestoreKnowledgeBase(
			w.Context(),
			&granaryv1.RestoreKnowledgeBaseRequest{Name: w.kbName(), Revision: revision},
		),
	) {
		return
	}
	for _, t := range w.texts {
		if t.doc != nil {
			t.doc.guard, t.copied, t.withdrawn = t.doc.or(t.guard), true, false
		}
	}
}
