package combinations

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/gateway/auth"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// testEnv is one sequence: a knowledge base in a tenant of its own, and the model of it.
type testEnv struct {
	*testing.T
	model
	server *server
	random *rand.Rand
	steps  []string
	// stepsWithoutRules delays the first rule, because a knowledge base without rules allows more.
	stepsWithoutRules int

	tenant, kb    string
	bases         []kbRef // all that the sequence has had
	readers       []*reader
	admin, editor *nodetest.Clients
	revisions     []int64 // after each step, in this knowledge base
	folder        string  // in the share
	hasConnector  bool
	archiveFile   string  // in the folder, if the connector delivers the archive
	feedback      []*text // of ada
	sharedAnswer  string  // the id of the feedback with which the viewer last shared an answer
	draft         *draft
	backup        *backup
	deleted       []string  // documents of this knowledge base whose deletion was acknowledged
	endedSessions []string  // tokens of removed members
	ownVectors    bool      // the serving generation has an external model
	held          *heldWork // nil unless the step overlaps background work

	versionSample int64          // selects the previous version that the routes of this step ask for
	changed       []*document    // by the last step
	failingClosed bool           // a group is missing, so readers may find less than the model says
	scanned       map[*text]bool // erased texts that checkStore has looked for
}

// kbRef identifies a knowledge base in the store.
type kbRef struct{ tenant, id, uid string }

func newTestEnv(t *testing.T, s *server, seed int, ownVectors bool) *testEnv {
	env := &testEnv{
		T:       t,
		server:  s,
		random:  rand.New(rand.NewPCG(uint64(seed), 0)),
		readers: newReaders(),
		scanned: map[*text]bool{},
		tenant:  fmt.Sprint("t", seed),
		kb:      "kb",
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("steps:\n%s", strings.Join(env.steps, "\n"))
		}
	})

	config := &granaryv1.Config{Figures: &granaryv1.FiguresConfig{Describe: new(true)}}
	if env.ownVectors = ownVectors; ownVectors {
		config.Embedding = &granaryv1.EmbeddingConfig{Model: new(externalModel)}
	}
	env.named = &rule{id: "shared", allow: []string{"group:hr"}}
	env.folderRules = folderRules{}
	s.CreateKB(t, env.kb) // of another tenant, whose text nobody here may get
	s.AddText(t, env.kb, "a.txt", (&text{marker: "qxstrangerk"}).content())
	env.connect()
	env.check(env.admin.Quality.UpdateReviewSettings(env.Context(), &granaryv1.UpdateReviewSettingsRequest{
		Settings: &granaryv1.ReviewSettings{AnswerLog: granaryv1.AnswerLog_ANSWER_LOG_NAMED, RestrictedEditors: true},
	}))
	env.check(env.admin.KBs.CreateKnowledgeBase(env.Context(), &granaryv1.CreateKnowledgeBaseRequest{
		KnowledgeBaseId: env.kb,
		Config:          config,
		KeepVersions:    durationpb.New(24 * time.Hour),
	}))
	env.switchKB(env.kb)
	env.setGroup()
	if seed%3 == 0 {
		env.stepsWithoutRules = 15
	}
	return env
}

func (env *testEnv) check(_ any, err error) {
	env.Helper()
	if err != nil {
		env.Fatal(err)
	}
}

// note adds a detail to the description of the current step.
func (env *testEnv) note(format string, args ...any) {
	env.steps[len(env.steps)-1] += "; " + fmt.Sprintf(format, args...)
}

func (env *testEnv) kbName() string { return "knowledgeBases/" + env.kb }

func (env *testEnv) reader(user string) *reader {
	return env.readers[slices.IndexFunc(env.readers, func(r *reader) bool { return r.user == user })]
}

// connect issues access tokens for the tenant, and dials the server's current address.
func (env *testEnv) connect() {
	for _, r := range env.readers {
		if r.role != "" && r.user != colleague {
			token, err := env.server.authority.Issue(auth.Grant{
				Tenant:  env.tenant,
				Subject: r.user,
				Roles:   []string{r.role},
			})
			env.check(nil, err)
			r.token = token.Reveal()
		}
	}
	env.admin, env.editor = nodetest.Dial(
		env,
		env.server.URL,
		env.reader("admin").token,
	), nodetest.Dial(
		env,
		env.server.URL,
		env.reader("editor").token,
	)
	env.signInColleague()
}

// switchKB continues the sequence in another knowledge base.
func (env *testEnv) switchKB(kb string) {
	res, err := env.admin.KBs.GetKnowledgeBase(env.Context(), &granaryv1.GetKnowledgeBaseRequest{Name: kb})
	env.check(nil, err)
	env.kb, env.revisions, env.draft, env.backup = kb, nil, nil, nil
	env.deleted = nil
	env.bases = append(env.bases, kbRef{env.tenant, kb, res.GetKnowledgeBase().GetUid()})
	for _, r := range env.readers {
		if r.user == publicUser {
			res, err := env.admin.Access.CreatePublicKey(env.Context(), &granaryv1.CreatePublicKeyRequest{
				KnowledgeBase: kb,
				Filter:        r.filter,
				Limits:        &granaryv1.PublicKeyLimits{CallsPerMinute: 1_000_000, AnswersPerDay: 1_000_000},
			})
			env.check(nil, err)
			r.token = res.GetApiKey().GetPublicKey().GetKey()
		} else if r.role == "" {
			res, err := env.admin.Access.CreateScopedToken(env.Context(), &granaryv1.CreateScopedTokenRequest{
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
			env.check(nil, err)
			r.token = res.GetToken()
		}
	}
}

// newText returns a text that belongs to no document yet, and that only the admin may read.
func (env *testEnv) newText() *text {
	marker := []byte("qx........k")
	for i := 2; i < 10; i++ {
		marker[i] = byte('a' + env.random.IntN(26))
	}
	t := &text{marker: string(marker), guard: guard{policy{nobody}, policy{unruled}}}
	env.texts = append(env.texts, t)
	return t
}

func (env *testEnv) textOf(marker string) *text {
	i := slices.IndexFunc(env.texts, func(t *text) bool { return t.marker == marker })
	if i < 0 {
		env.Fatalf("%q is no marker of this sequence", marker)
	}
	return env.texts[i]
}

func (env *testEnv) await(what string, done func() bool) {
	env.Helper()
	for start := time.Now(); !done(); time.Sleep(2*time.Millisecond + time.Since(start)/3) {
		if time.Since(start) > time.Minute {
			env.Fatalf("no end of waiting for %s", what)
		}
	}
}

// awaitIdle waits until nothing is being processed, reindexed or erased, apart from the work that is held. A document
// is counted until its receipt is issued.
func (env *testEnv) awaitIdle() (k *granaryv1.KnowledgeBase) {
	idle, mayBuild := []string{"READY", "READY_EMPTY", "FAILED", "CANCELLED"}, false
	if env.held != nil {
		switch env.held.blocks {
		case blocksErasures:
			idle = append(idle, "DELETING")
		case blocksBuilds:
			// The erasure of a document can wait for a build.
			idle, mayBuild = append(idle, "DELETING"), true
		case blocksProcessing:
			env.held.release() // its documents cannot be told from those of the step
		}
	}

	env.await("processing", func() bool {
		res, err := env.admin.KBs.GetKnowledgeBase(env.Context(), &granaryv1.GetKnowledgeBaseRequest{Name: env.kb})
		env.check(nil, err)
		k = res.GetKnowledgeBase()
		for state, n := range k.GetDocumentCounts() {
			if n > 0 && !slices.Contains(idle, state) {
				return false
			}
		}
		return mayBuild || !slices.ContainsFunc(k.GetGenerations(), func(g *granaryv1.Generation) bool {
			return g.GetState() == granaryv1.GenerationState_GENERATION_STATE_BUILDING
		})
	})
	return k
}

// settle waits for the step's work, and reads as the admin which text each document has. It fails if a document is missing.
func (env *testEnv) settle() {
	k := env.awaitIdle()
	env.revisions = append(env.revisions, k.GetRevision())
	env.ownVectors = k.GetGenerations()[0].GetModel() == externalModel

	list, err := env.admin.Documents.ListDocuments(env.Context(), &granaryv1.ListDocumentsRequest{Parent: env.kbName()})
	env.check(nil, err)
	seen := map[*document]bool{}
	env.changed = nil
	for _, listed := range list.GetDocuments() {
		if listed.GetState() == granaryv1.DocumentState_DOCUMENT_STATE_DELETING {
			continue
		}
		d := env.identify(listed)
		env.place(d, listed.GetFolder())
		if d.name != listed.GetName() || d.revision != listed.GetRevision() {
			env.changed = append(env.changed, d)
		}
		d.name, d.version, d.revision, seen[d] = listed.GetName(), listed.GetVersion(), listed.GetRevision(), true
	}
	for _, d := range env.docs {
		if !seen[d] {
			env.Fatalf("the %s %s is lost", d.kind, d.key)
		}
	}
}

func pick[T any](env *testEnv, from ...T) T { return from[env.random.IntN(len(from))] }

func (env *testEnv) usesRules() bool { return len(env.steps) > env.stepsWithoutRules }

// pickRule returns an inline rule, or the named one, which it creates.
func (env *testEnv) pickRule() *rule {
	if env.random.IntN(6) > 0 {
		return pick(env, inlineRules...)
	}
	env.setNamedRule()
	return env.named
}

// pickRuleOrNone returns nil in a third of the calls.
func (env *testEnv) pickRuleOrNone() *rule {
	if !env.usesRules() || env.random.IntN(3) == 0 {
		return nil
	}
	return env.pickRule()
}

// identify returns the model's document for a listed one, by its text if it has one, and notes that text.
func (env *testEnv) identify(listed *granaryv1.Document) *document {
	id := path.Base(listed.GetName())
	if path.Base(listed.GetDisplayName()) == archiveName {
		id = archiveID
	}
	if id == archiveID || listed.GetSearchableVersion() == 0 { // such as a failed version after an import
		d := cmp.Or(env.find(archive, id), env.find(plain, id))
		if d == nil {
			env.Fatalf("%v was erased, or has no text", listed)
		}
		d.current = nil
		return d
	}
	res, err := env.admin.Documents.GetDocumentText(
		env.Context(),
		&granaryv1.GetDocumentTextRequest{Name: listed.GetName()},
	)
	env.check(nil, err)
	t := env.textOf(markerPattern.FindString(res.GetText()))
	if t.erased || t.doc == nil {
		env.Fatalf("%s has the text %s, which was erased or refused", listed.GetName(), t.marker)
	}
	t.doc.current = t
	return t.doc
}
