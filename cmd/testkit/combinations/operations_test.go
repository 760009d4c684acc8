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
	possible func(*testEnv) bool // nil: always
	run      func(*testEnv)
}

var operations = []operation{
	{"add", 5, func(env *testEnv) bool { return len(env.ofKind(plain)) < len(plainIDs) }, (*testEnv).add},
	{"add spare", 6, func(env *testEnv) bool { return !has(spare)(env) }, (*testEnv).addSpare},
	{"replace", 5, has(plain), (*testEnv).replace},
	{"recording: add", 4, (*testEnv).canRecord, (*testEnv).addRecording},
	{"records: upsert", 3, nil, func(env *testEnv) { env.upsertRecords(plainIDs, env.putVersion) }},
	{"records: set metadata", 1, has(plain), (*testEnv).updateRecords},
	{"bulk: set metadata", 1, has(plain), (*testEnv).changeMetadataByFilter},
	{"bulk: erase", 1, has(plain, member), (*testEnv).deleteSeveral},
	{"failed edition", 2, has(plain), (*testEnv).addFailingVersion},
	{"pending edition", 2, has(plain), (*testEnv).addPendingVersion},
	{"set rule", 3, canRestrict(plain), func(env *testEnv) { env.changeRule(plain) }},
	{"set metadata", 2, has(plain), (*testEnv).changeMetadata},
	{"erase", 3, has(plain), func(env *testEnv) { env.delete(plain) }},
	{"reprocess", 1, has(plain), func(env *testEnv) { env.reprocess(plain) }},
	{"change named rule", 1, (*testEnv).usesRules, (*testEnv).changeNamedRule},
	{"change group", 1, nil, (*testEnv).changeGroup},
	{"remove and invite a colleague", 1, nil, (*testEnv).replaceColleague},

	{"effect: as admin", 2, (*testEnv).usesRules, (*testEnv).checkEffectAsAdmin},
	{"folder: set rule", 5, (*testEnv).usesRules, (*testEnv).changeFolderRule},
	{"folder: move", 5, has(plain), (*testEnv).moveToAnyFolder},

	{"archive: add", 4, nil, (*testEnv).addArchive},
	{"archive: set rule", 1, canRestrict(archive), func(env *testEnv) { env.changeRule(archive) }},
	{"archive: set metadata", 1, (*testEnv).hasUploadedArchive, (*testEnv).changeArchiveMetadata},
	{"archive: set member's rule", 4, canRestrict(member), func(env *testEnv) { env.changeRule(member) }},
	{"archive: erase member", 1, has(member), func(env *testEnv) { env.delete(member) }},
	{"archive: erase", 1, (*testEnv).hasUploadedArchive, func(env *testEnv) { env.delete(archive) }},
	{"archive: reprocess", 1, has(archive), func(env *testEnv) { env.reprocess(archive) }},
	{"archive: editor replaces", 2, (*testEnv).hasUploadedArchive, (*testEnv).replaceArchiveAsEditor},
	{"archive: editor erases", 2, (*testEnv).hasUploadedArchive, (*testEnv).deleteArchiveAsEditor},

	{"connector: write", 2, nil, (*testEnv).writeFile},
	{"connector: set rule", 2, canRestrict(file), func(env *testEnv) { env.changeRule(file) }},
	{"connector: move", 2, has(file), (*testEnv).moveFile},
	{"connector: remove", 1, has(file), (*testEnv).removeFile},
	{"connector: archive moves", 3, (*testEnv).syncsArchive, (*testEnv).moveArchive},
	{"connector: archive is removed", 1, (*testEnv).syncsArchive, (*testEnv).removeArchive},

	{"draft: add", 2, func(env *testEnv) bool { return env.draft == nil }, (*testEnv).addToDraft},
	{"draft: commit", 2, func(env *testEnv) bool { return env.draft != nil }, (*testEnv).commitDraft},
	{"ask", 3, has(plain, member, file), (*testEnv).askAndStore},
	{"conversation: ask", 3, has(plain, member, file), (*testEnv).askInConversation},
	{"conversation: delete", 1, (*testEnv).hasConversation, (*testEnv).deleteConversation},
	{"feedback", 1, nil, (*testEnv).giveFeedback},
	{"erase end user", 2, (*testEnv).hasFeedback, (*testEnv).eraseEndUser},

	{"reindex", 2, has(plain, member, file), (*testEnv).reindex},
	{"rollback", 2, nil, (*testEnv).rollBack},
	{"restore revision", 2, has(plain, member, file), (*testEnv).restoreRevision},
	{"export and import", 1, has(plain, member), (*testEnv).moveToNewTenant},
	{
		"backup: create",
		2,
		func(env *testEnv) bool { return env.backup == nil && len(env.docs) > 0 },
		(*testEnv).createBackup,
	},
	{"backup: restore", 1, func(env *testEnv) bool { return env.backup != nil }, (*testEnv).restoreBackup},
	{"backup: full restore", 1, func(env *testEnv) bool { return env.backup != nil }, (*testEnv).restoreEverything},
	{"restart", 1, has(plain, member, file), (*testEnv).restart},
}

// canRun reports whether an operation is possible now.
func (env *testEnv) canRun(op operation) bool {
	return (op.possible == nil || op.possible(env)) && (!env.ownVectors || op.allowsOwnVectors())
}

// plainIDs are few, so that ids are reused.
var plainIDs = []string{"a", "b"}

func has(kinds ...kind) func(*testEnv) bool {
	return func(env *testEnv) bool { return len(env.ofKind(kinds...)) > 0 }
}

func canRestrict(k kind) func(*testEnv) bool {
	return func(env *testEnv) bool { return env.usesRules() && has(k)(env) }
}

// rejected reports whether the server declined an operation that it is free to decline. Other errors end the test.
func (env *testEnv) rejected(_ any, err error) bool {
	env.Helper()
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
		env.Fatal(err)
	}
	env.note("refused: %v", err)
	return true
}

func metadata(public bool) map[string]string {
	return map[string]string{"public": map[bool]string{true: "yes", false: "no"}[public]}
}

// docVersion is the next version of a plain document.
type docVersion struct {
	id     string
	text   *text
	rule   *rule
	public bool
}

func (env *testEnv) newVersion(id string) docVersion {
	e := docVersion{id, env.newText(), env.pickRuleOrNone(), pick(env, true, false)}
	env.note("%s = %s, %v, public %t", id, e.text.marker, e.rule, e.public)
	return e
}

func (env *testEnv) spec(name string, e docVersion) *granaryv1.DocumentSpec {
	return &granaryv1.DocumentSpec{
		KnowledgeBase: env.kb,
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

func (env *testEnv) add() {
	env.addVersion(
		pick(
			env,
			slices.DeleteFunc(slices.Clone(plainIDs), func(id string) bool { return env.find(plain, id) != nil })...),
	)
}

func (env *testEnv) replace() { env.addVersion(pick(env, env.ofKind(plain)...).key) }

func (env *testEnv) addVersion(id string) {
	e := env.newVersion(id)
	env.createDocument(e)
	env.putVersion(e)
}

func (env *testEnv) addSpare() { env.addDocument(spare, "spare") }

func (env *testEnv) addDocument(k kind, id string) {
	e := env.newVersion(id)
	env.createDocument(e)
	env.put(env.document(k, e.id), e.text, e.rule, e.public)
}

// tableName is the name of the one document that is uploaded as a table.
const tableName = "table.csv"

func (env *testEnv) createDocument(e docVersion) {
	req := upload(env.spec(e.id+".txt", e), e.text.content())
	switch {
	case e.id == plainIDs[1] && !env.ownVectors && e.text.isPrinted():
		req = upload(env.spec(e.id+".pdf", e), env.printed(e.text))
	case e.id == plainIDs[0] && !env.ownVectors:
		req = upload(env.spec(tableName, e), "summary\n"+e.text.content())
	case env.ownVectors:
		req.Source = &granaryv1.CreateDocumentRequest_Chunks{Chunks: env.chunksOf(e.text)}
	case e.id == plainIDs[1] && e.text.isPictured():
		req = upload(env.spec(e.id+".md", e), env.illustrated(e.text))
	}
	env.check(env.admin.Documents.CreateDocument(env.Context(), req))
}

func (env *testEnv) putVersion(e docVersion) {
	env.put(env.document(plain, e.id), e.text, e.rule, e.public)
}

// putUnfinished models a version that does not become searchable. The document may have either guard.
func (env *testEnv) putUnfinished(d *document, e docVersion) {
	before := d.guard
	env.put(d, e.text, e.rule, e.public)
	d.guard = d.or(before)
}

func (env *testEnv) addFailingVersion() {
	d := pick(env, env.ofKind(plain)...)
	e := env.newVersion(d.key)
	env.check(
		env.admin.Documents.CreateDocument(
			env.Context(),
			upload(env.spec(d.key+".docx", e), "PK\x03\x04 cut off\x00 "+e.text.content()),
		),
	)
	env.putUnfinished(d, e)
}

// addPendingVersion checks the routes while a version is being fetched, and then cancels it.
func (env *testEnv) addPendingVersion() {
	d := pick(env, env.ofKind(plain)...)
	e := env.newVersion(d.key)
	env.server.stalls.Store(true)
	defer env.server.stalls.Store(false)
	env.check(env.admin.Documents.CreateDocument(env.Context(), &granaryv1.CreateDocumentRequest{
		Spec: env.spec(
			d.key+".txt",
			e,
		),
		Source: &granaryv1.CreateDocumentRequest_Url{Url: env.server.web + "/missing"},
	}))
	env.putUnfinished(d, e)
	env.changed = []*document{d}
	env.checkRoutes()
	env.check(env.admin.Documents.CancelDocument(env.Context(), &granaryv1.CancelDocumentRequest{Name: d.name}))
}

func (env *testEnv) update(path string, d *granaryv1.Document) {
	env.check(env.admin.Documents.UpdateDocument(env.Context(), &granaryv1.UpdateDocumentRequest{
		Document:   d,
		UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{path}},
	}))
}

func (env *testEnv) changeRule(k kind) {
	d, r := pick(env, env.ofKind(k)...), env.pickRule()
	env.note("%s: %v", d.key, r)
	env.update("access", &granaryv1.Document{Name: d.name, Access: r.proto()})
	env.setRule(d, r)
	switch k {
	case member:
		env.setMemberRule(d, r)
	case archive:
		env.setArchiveRule(r)
	}
}

func (env *testEnv) changeMetadata() {
	d, public := pick(env, env.ofKind(plain)...), pick(env, true, false)
	env.note("%s: public %t", d.key, public)
	env.update("metadata", &granaryv1.Document{Name: d.name, Metadata: metadata(public)})
	env.setLabel(d, public)
}

func (env *testEnv) delete(k kind) {
	d := pick(env, env.ofKind(k)...)
	env.note("%s", d.key)
	env.check(env.admin.Documents.DeleteDocument(env.Context(), &granaryv1.DeleteDocumentRequest{Name: d.name}))
	env.deleted = append(env.deleted, d.name)
	if env.erase(d); k == archive {
		for _, m := range env.ofKind(member) {
			env.erase(m)
		}
	}
}

func (env *testEnv) reprocess(k kind) {
	d := pick(env, env.ofKind(k)...)
	env.note("%s", d.key)
	env.rejected(
		env.admin.Documents.ReprocessDocument(env.Context(), &granaryv1.ReprocessDocumentRequest{Name: d.name}),
	)
	for _, t := range env.texts {
		t.copied = t.copied || t.doc == d || k == archive && t.doc != nil && t.doc.kind == member
	}
}

func (env *testEnv) changeNamedRule() {
	r := pick(env, inlineRules...)
	env.named.allow, env.named.deny = r.allow, r.deny
	env.note("%v", env.named)
	env.setNamedRule()
}

func (env *testEnv) setNamedRule() {
	env.named.also = nil
	env.check(env.admin.Rules.SetAccessRule(env.Context(), &granaryv1.SetAccessRuleRequest{KnowledgeBase: env.kb,
		Rule: &granaryv1.AccessRule{
			Id:    env.named.id,
			Allow: []*granaryv1.AllowList{{Principals: env.named.allow}},
			Deny:  env.named.deny,
		}}))
}

func (env *testEnv) changeGroup() {
	r := env.reader(pick(env, "bob", "viewer", "editor"))
	r.inOps = !r.inOps
	env.note("%s in ops: %t", r.user, r.inOps)
	env.setGroup()
}

// setGroup writes the group ops to the directory, and waits until it applies.
func (env *testEnv) setGroup() {
	members := []string{"user:somebody"}
	for _, r := range env.readers {
		if r.inOps {
			members = append(members, "user:"+r.user)
		}
	}
	env.check(env.admin.Groups.SetGroup(env.Context(), &granaryv1.SetGroupRequest{Group: "ops", Members: members}))
	env.awaitGroup()
}

func (env *testEnv) awaitGroup() {
	for _, r := range env.readers {
		env.await("the group", func() bool {
			return r.inOps == env.send(r, rpc+"AccessService/WhoAmI", "{}").contains("group:ops")
		})
	}
}

// draft is a draft with one source.
type draft struct {
	docVersion
	name, source string
}

func (env *testEnv) addToDraft() {
	e := env.newVersion(pick(env, plainIDs...))
	if !env.usesRules() { // the first rule arrives in a draft
		e.rule = pick(env, inlineRules...)
		env.note("%v", e.rule)
	}
	created, err := env.admin.Drafts.CreateDraft(env.Context(), &granaryv1.CreateDraftRequest{Parent: env.kbName()})
	env.check(nil, err)
	added, err := env.admin.Drafts.AddDraftSource(env.Context(), &granaryv1.AddDraftSourceRequest{
		Parent: created.GetDraft().GetName(),
		Spec:   env.spec(e.id+".txt", e),
		Source: &granaryv1.AddDraftSourceRequest_Text{Text: e.text.content()},
	})
	env.check(nil, err)
	env.draft = &draft{e, created.GetDraft().GetName(), added.GetSource().GetName()}
	e.text.access = policy{cmp.Or(e.rule, unruled)}
	if d := env.find(plain, e.id); d != nil && e.rule == nil { // it will keep the document's rule
		e.text.access = d.access
	}
}

func (env *testEnv) commitDraft() {
	e := env.draft.docVersion
	env.check(env.admin.Drafts.CommitDraft(env.Context(), &granaryv1.CommitDraftRequest{Name: env.draft.name}))
	env.put(env.document(plain, e.id), e.text, e.rule, e.public)
	env.draft = nil
}

// askAndStore has each reader start a stored conversation, which the route "follow-up" continues.
func (env *testEnv) askAndStore() {
	question, research := "dossier", pick(env, true, false)
	if research {
		question = "Open " + path.Base(pick(env, env.docs...).name) + "!"
	}
	env.note("%s", question)
	for _, r := range env.readers {
		res := env.send(
			r,
			rpc+"AskService/Ask",
			fmt.Sprintf(
				`{"knowledgeBase": %q, "question": %q, "research": %t, "store": true}`,
				env.kb,
				question,
				research,
			),
		)
		env.checkResponse(r, "answer to store", res)
		for _, id := range res.values("answerId") {
			r.answer = cmp.Or(string(id), r.answer)
		}
	}
}

// askInConversation has each signed-in reader continue their saved conversation, which the routes then reopen.
func (env *testEnv) askInConversation() {
	for _, r := range env.readers {
		if r.role == "" {
			continue
		}

		// All readers choose the same id, and each must still get only their own conversation.
		r.conversation = "7b1c2f0e-5d3a-4e8b-9c46-0a1f2e3d4c5b"
		body := fmt.Sprintf(
			`{"knowledgeBase": %q, "question": "dossier", "conversationId": %q}`,
			env.kb,
			r.conversation,
		)
		res := env.send(r, rpc+"AskService/Ask", body)
		env.checkResponse(r, "answer to save", res)

		if turns := res.values("turnId"); r == env.reader("viewer") && len(turns) > 0 {
			env.shareAnswer(r, string(turns[0]))
		}
	}
}

// shareAnswer attaches the answer of a turn to feedback, which the route "shared answer" then reads.
func (env *testEnv) shareAnswer(r *reader, turnID string) {
	body := fmt.Sprintf(
		`{"knowledgeBase": %q, "feedback": {"rating": 3, "query": "dossier"}, `+
			`"shareAnswer": {"conversationId": %q, "turnId": %q}}`,
		env.kb, r.conversation, turnID,
	)
	for _, id := range env.send(r, rpc+"SearchService/GiveFeedback", body).values("id") {
		env.sharedAnswer = string(id)
	}
}

func (env *testEnv) hasConversation() bool { return env.reader("viewer").conversation != "" }

func (env *testEnv) deleteConversation() {
	r := env.reader("viewer")
	body := fmt.Sprintf(`{"conversationId": %q}`, r.conversation)
	env.send(r, rpc+"ConversationService/DeleteConversation", body)
	if res := env.send(r, rpc+"ConversationService/GetConversation", body); !res.contains("CONVERSATION_NOT_FOUND") {
		env.Fatalf("a deleted conversation opens: %s", res.body)
	}
	r.conversation = ""
}

// giveFeedback stores an end user's query, which only editors and admins may read.
func (env *testEnv) giveFeedback() {
	t := env.newText()
	t.access, env.feedback = policy{{allow: []string{"user:editor"}}}, append(env.feedback, t)
	env.note("%s", t.marker)
	body := fmt.Sprintf(`{"knowledgeBase": %q, "feedback": {"rating": 1, "query": %[2]q, "comment": %[2]q}}`,
		env.kb, t.marker)
	if res := env.send(env.reader("ada"), rpc+"SearchService/GiveFeedback", body); res.status != 200 {
		env.Fatalf("feedback: %s", res.body)
	}
}

func (env *testEnv) hasFeedback() bool { return len(env.feedback) > 0 }

func (env *testEnv) eraseEndUser() {
	env.check(env.admin.Erasures.EraseEndUser(env.Context(), &granaryv1.EraseEndUserRequest{User: "ada"}))
	for _, t := range env.feedback {
		t.erased = true
	}
	env.feedback = nil
}

// reindex rechunks the documents. A knowledge base with own vectors may also change to the server's model.
func (env *testEnv) reindex() {
	req := &granaryv1.RebuildKnowledgeBaseRequest{Name: env.kbName(), Rechunk: true}
	if env.ownVectors && pick(env, true, false) {
		req.Model = env.serverModel()
		env.note("to %s", req.GetModel())
	}
	env.rejected(env.admin.KBs.RebuildKnowledgeBase(env.Context(), req))
}

func (env *testEnv) restart() {
	env.beforeStop()
	env.server.Restart()
	env.connect()
}

func (env *testEnv) rollBack() {
	env.rejected(
		env.admin.KBs.RollBackKnowledgeBase(env.Context(), &granaryv1.RollBackKnowledgeBaseRequest{Name: env.kbName()}),
	)
}

// restoreRevision brings earlier texts and metadata back. Each text keeps its own guard, which its document may take on.
func (env *testEnv) restoreRevision() {
	revision := pick(env, env.revisions...)
	env.note("%d of %d", revision, env.revisions[len(env.revisions)-1])
	if env.rejected(
		env.admin.KBs.RestoreKnowledgeBase(
			env.Context(),
			&granaryv1.RestoreKnowledgeBaseRequest{Name: env.kbName(), Revision: revision},
		),
	) {
		return
	}
	for _, t := range env.texts {
		if t.doc != nil {
			t.doc.guard, t.copied, t.withdrawn = t.doc.or(t.guard), true, false
			t.doc.access = t.doc.access.or(t.narrowed...)
		}
	}

	// The intersection with another rule has the present lists of the named one, and gains no readers with it.
	for _, d := range env.docs {
		if len(d.access) > 1 && slices.Contains(d.access, env.named) {
			d.access = d.access.or(nobody)
		}
	}
}
