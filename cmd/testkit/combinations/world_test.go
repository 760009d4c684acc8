package combinations

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/gateway/auth"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// world is one sequence: a knowledge base in a tenant of its own, and the model of it.
type world struct {
	*testing.T
	model
	server *server
	random *rand.Rand
	steps  []string
	// stepsWithoutRules delays the first rule, because a knowledge base without rules allows more.
	stepsWithoutRules int

	tenant, kb    string
	bases         []base // all that the sequence has had
	readers       []*reader
	admin, editor *nodetest.Clients
	revisions     []int64 // after each step, in this knowledge base
	folder        string  // in the share
	hasConnector  bool
	archiveFile   string  // in the folder, if the connector delivers the archive
	feedback      []*text // of ada
	draft         *draft
	backup        *backup

	versionSample int64          // selects the previous version that the routes of this step ask for
	changed       []*document    // by the last step
	failingClosed bool           // a group is missing, so readers may find less than the model says
	scanned       map[*text]bool // erased texts that checkStore has looked for
}

// base identifies a knowledge base in the store.
type base struct{ tenant, id, uid string }

func newWorld(t *testing.T, s *server, seed int) *world {
	w := &world{
		T:       t,
		server:  s,
		random:  rand.New(rand.NewPCG(uint64(seed), 0)),
		readers: newReaders(),
		scanned: map[*text]bool{},
		tenant:  fmt.Sprint("t", seed),
		kb:      "kb",
	}
	w.named = &rule{id: "shared", allow: []string{"group:hr"}}
	s.CreateKB(t, w.kb) // of another tenant, whose text nobody here may get
	s.AddText(t, w.kb, "a.txt", (&text{marker: "qxstrangerk"}).content())
	w.connect()
	w.check(w.admin.KBs.CreateKnowledgeBase(w.Context(), &granaryv1.CreateKnowledgeBaseRequest{
		KnowledgeBaseId: w.kb,
		KeepVersions:    durationpb.New(24 * time.Hour),
	}))
	w.enter(w.kb)
	w.setGroup()
	if seed%3 == 0 {
		w.stepsWithoutRules = 15
	}
	return w
}

func (w *world) check(_ any, err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

// note adds a detail to the description of the current step.
func (w *world) note(format string, args ...any) {
	w.steps[len(w.steps)-1] += "; " + fmt.Sprintf(format, args...)
}

func (w *world) kbName() string { return "knowledgeBases/" + w.kb }

func (w *world) reader(user string) *reader {
	return w.readers[slices.IndexFunc(w.readers, func(r *reader) bool { return r.user == user })]
}

// connect issues access tokens for the tenant, and dials the server's current address.
func (w *world) connect() {
	for _, r := range w.readers {
		if r.role != "" {
			token, err := w.server.authority.Issue(auth.Grant{
				Tenant:  w.tenant,
				Subject: r.user,
				Roles:   []string{r.role},
			})
			w.check(nil, err)
			r.token = token.Reveal()
		}
	}
	w.admin, w.editor = nodetest.Dial(
		w,
		w.server.URL,
		w.reader("admin").token,
	), nodetest.Dial(
		w,
		w.server.URL,
		w.reader("editor").token,
	)
}

// enter continues the sequence in another knowledge base.
func (w *world) enter(kb string) {
	res, err := w.admin.KBs.GetKnowledgeBase(w.Context(), &granaryv1.GetKnowledgeBaseRequest{Name: kb})
	w.check(nil, err)
	w.kb, w.revisions, w.draft, w.backup = kb, nil, nil, nil
	w.bases = append(w.bases, base{w.tenant, kb, res.GetKnowledgeBase().GetUid()})
	for _, r := range w.readers {
		if r.user == publicUser {
			res, err := w.admin.Access.CreatePublicKey(w.Context(), &granaryv1.CreatePublicKeyRequest{
				KnowledgeBase: kb,
				Filter:        r.filter,
				Limits:        &granaryv1.PublicKeyLimits{CallsPerMinute: 1_000_000, AnswersPerDay: 1_000_000},
			})
			w.check(nil, err)
			r.token = res.GetApiKey().GetPublicKey().GetKey()
		} else if r.role == "" {
			res, err := w.admin.Access.CreateScopedToken(w.Context(), &granaryv1.CreateScopedTokenRequest{
				Ttl: durationpb.New(time.Hour),
				Scope: &granaryv1.TokenScope{
					KnowledgeBases: []string{kb},
					User:           r.user,
					Groups:         r.groups,
					Filter:         r.filter,
					Research:       true,
					CallsPerMinute: 1_000_000,
				},
			})
			w.check(nil, err)
			r.token = res.GetToken()
		}
	}
}

// newText returns a text that belongs to no document yet, and that only the admin may read.
func (w *world) newText() *text {
	marker := []byte("qx........k")
	for i := 2; i < 10; i++ {
		marker[i] = byte('a' + w.random.IntN(26))
	}
	t := &text{marker: string(marker), guard: guard{policy{nobody}, policy{unruled}}}
	w.texts = append(w.texts, t)
	return t
}

func (w *world) textOf(marker string) *text {
	i := slices.IndexFunc(w.texts, func(t *text) bool { return t.marker == marker })
	if i < 0 {
		w.Fatalf("%q is no marker of this sequence", marker)
	}
	return w.texts[i]
}

func (w *world) await(what string, done func() bool) {
	w.Helper()
	for start := time.Now(); !done(); time.Sleep(2*time.Millisecond + time.Since(start)/3) {
		if time.Since(start) > time.Minute {
			w.Fatalf("no end of waiting for %s", what)
		}
	}
}

// awaitIdle waits until nothing is being processed, reindexed or erased. A document is counted until its receipt is issued.
func (w *world) awaitIdle() (k *granaryv1.KnowledgeBase) {
	w.await("processing", func() bool {
		res, err := w.admin.KBs.GetKnowledgeBase(w.Context(), &granaryv1.GetKnowledgeBaseRequest{Name: w.kb})
		w.check(nil, err)
		k = res.GetKnowledgeBase()
		for state, n := range k.GetDocumentCounts() {
			if n > 0 && !slices.Contains([]string{"READY", "READY_EMPTY", "FAILED", "CANCELLED"}, state) {
				return false
			}
		}
		return !slices.ContainsFunc(k.GetGenerations(), func(g *granaryv1.Generation) bool {
			return g.GetState() == granaryv1.GenerationState_GENERATION_STATE_BUILDING
		})
	})
	return k
}

// settle waits for the step's work, and reads as the admin which text each document has. It fails if a document is missing.
func (w *world) settle() {
	w.revisions = append(w.revisions, w.awaitIdle().GetRevision())
	list, err := w.admin.Documents.ListDocuments(w.Context(), &granaryv1.ListDocumentsRequest{Parent: w.kbName()})
	w.check(nil, err)
	seen := map[*document]bool{}
	w.changed = nil
	for _, listed := range list.GetDocuments() {
		d := w.identify(listed)
		if d.name != listed.GetName() || d.revision != listed.GetRevision() {
			w.changed = append(w.changed, d)
		}
		d.name, d.version, d.revision, seen[d] = listed.GetName(), listed.GetVersion(), listed.GetRevision(), true
	}
	for _, d := range w.docs {
		if !seen[d] {
			w.Fatalf("the %s %s is lost", d.kind, d.key)
		}
	}
}

func pick[T any](w *world, from ...T) T { return from[w.random.IntN(len(from))] }

func (w *world) usesRules() bool { return len(w.steps) > w.stepsWithoutRules }

// pickRule returns an inline rule, or the named one, which it creates.
func (w *world) pickRule() *rule {
	if w.random.IntN(6) > 0 {
		return pick(w, inlineRules...)
	}
	w.setNamedRule()
	return w.named
}

// pickRuleOrNone returns nil in a third of the calls.
func (w *world) pickRuleOrNone() *rule {
	if !w.usesRules() || w.random.IntN(3) == 0 {
		return nil
	}
	return w.pickRule()
}

// identify returns the model's document for a listed one, by its text if it has one, and notes that text.
func (w *world) identify(listed *granaryv1.Document) *document {
	id := path.Base(listed.GetName())
	if path.Base(listed.GetDisplayName()) == archiveName {
		id = archiveID
	}
	if id == archiveID || listed.GetSearchableVersion() == 0 { // such as a failed edition after an import
		d := cmp.Or(w.find(archive, id), w.find(plain, id))
		if d == nil {
			w.Fatalf("%v was erased, or has no text", listed)
		}
		d.current = nil
		return d
	}
	res, err := w.admin.Documents.GetDocumentText(
		w.Context(),
		&granaryv1.GetDocumentTextRequest{Name: listed.GetName()},
	)
	w.check(nil, err)
	t := w.textOf(markerPattern.FindString(res.GetText()))
	if t.erased || t.doc == nil {
		w.Fatalf("%s has the text %s, which was erased or refused", listed.GetName(), t.marker)
	}
	t.doc.current = t
	return t.doc
}
