package combinations

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/testkit/testsize"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// The reported effect of a change of a rule must be what then happens to the readers of the model (M11).

// directoryUsers are the readers whose groups the server knows without their tokens.
var directoryUsers = []string{"bob", "viewer", "editor", colleague}

// reportedChange is a change of one rule, which is previewed and then made.
type reportedChange struct {
	preview *granaryv1.PreviewAccessChangeRequest
	send    func(*nodetest.Clients) (*granaryv1.AccessEffect, error)
	record  func() // in the model
	// covers reports whether the rule applies to a document. It is nil if the model leaves that open.
	covers func(*granaryv1.Document) bool
}

// readings has who can read each document, by its name and then by user.
type readings map[string]map[string]bool

func TestEachReportedEffectIsTheModels_M11_INV17(t *testing.T) {
	if testing.Short() {
		t.Skip("starts whole nodes")
	}

	for seed := 1; seed <= max(*seeds, testsize.Of(20, 2)); seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			env := newTestEnv(t, startServer(t, false, new(sync.Map)), seed, false)
			env.stepsWithoutRules = 0
			env.prepare("add", env.add)
			env.prepare("add spare", env.addSpare)

			// The other test checks all routes after each step. This one spends its time on more changes.
			for range 25 {
				if op := pickOperation(env.random, operations); env.canRun(op) {
					env.prepare(op.name, func() { op.run(env) })
				}
				env.prepare("effect: as admin", env.checkEffectAsAdmin)
				env.prepare("effect: as editor", env.checkEffectAsEditor)
			}
		})
	}
}

func (env *testEnv) checkEffectAsAdmin() {
	change := env.pickChange()
	before, docs := env.readAll()
	effect := env.previewAndSend(env.admin, change)
	if env.held != nil { // the background work may change readers too
		return
	}
	after, _ := env.readAll()

	for _, user := range directoryUsers {
		who := env.reader(user)
		gained, lost := before.compare(after, user)
		if g, l := reportedFor(who, effect.GetGains()), reportedFor(who, effect.GetLosses()); g != gained || l != lost {
			env.Fatalf("%s gains %d and loses %d, but the effect is %v", user, gained, lost, effect)
		}
	}
	env.checkPublicKey(effect, before, after)

	if change.covers != nil {
		want := make(map[string]int64)
		for _, d := range slices.DeleteFunc(docs, negate(change.covers)) {
			want[folderOf(d)]++
		}
		env.checkCoveredFolders(effect, want)
	}
}

func negate[T any](f func(T) bool) func(T) bool { return func(v T) bool { return !f(v) } }

func folderOf(d *granaryv1.Document) string {
	if d.GetFolder() == "" {
		return wholeKB
	}
	return d.GetFolder()
}

func (env *testEnv) checkEffectAsEditor() {
	if len(env.ofKind(plain)) == 0 || env.held != nil {
		return
	}
	d := pick(env, env.ofKind(plain)...)
	r := &rule{allow: []string{"user:editor", pick(env, "user:bob", "user:viewer", "group:ops")}}
	change := env.documentChange(d, r)

	before, docs := env.readAll()
	if !before[d.name]["editor"] {
		_, err := env.editor.Rules.PreviewAccessChange(env.Context(), change.preview)
		if connect.CodeOf(err) != connect.CodeNotFound {
			env.Fatalf("the preview for a hidden document gives %v", err)
		}
		return
	}

	effect := env.previewAndSend(env.editor, change)
	after, _ := env.readAll()
	env.checkPublicKey(effect, before, after)
	listed := docs[slices.IndexFunc(docs, func(o *granaryv1.Document) bool { return o.GetName() == d.name })]
	env.checkCoveredFolders(effect, map[string]int64{folderOf(listed): 1})

	// It may say too much about who could be affected, but never too little.
	for _, user := range directoryUsers {
		gained, lost := before.compare(after, user)
		if gained > 0 && len(effect.GetGains()) == 0 || lost > 0 && len(effect.GetLosses()) == 0 {
			env.Fatalf("%s gains %d and loses %d, but the effect is %v", user, gained, lost, effect)
		}
	}

	if user, isUser := strings.CutPrefix(r.allow[1], "user:"); isUser {
		isReported := len(effect.GetExclusions()) > 0
		if isExcluded := !d.folders.must(
			env.reader(user),
		); isExcluded && !isReported ||
			isReported && after[d.name][user] {
			env.Fatalf("%s is excluded: %t, but the effect is %v", user, isExcluded, effect)
		}
	}

	text := effect.String()
	for _, secret := range []string{"group:hr", "group:ops", "user:ada", "somebody", colleague, "apiKeys/"} {
		if strings.Contains(text, secret) && !slices.Contains(r.allow, secret) {
			env.Fatalf("the editor learns of %s: %s", secret, text)
		}
	}
}

func (env *testEnv) pickChange() reportedChange {
	switch kind := env.random.IntN(4); {
	case kind == 0 && len(env.ofKind(plain)) > 0:
		return env.documentChange(pick(env, env.ofKind(plain)...), env.pickRule())
	case kind == 1:
		return env.namedRuleChange(pick(env, inlineRules...))
	case kind == 2 && len(env.folderRules) > 0:
		return env.folderChange(pick(env, slices.Sorted(maps.Keys(env.folderRules))...), nil)
	}
	return env.folderChange(pick(env, wholeKB, "hr", "hr/pay", "open"), pick(env, inlineRules...))
}

func (env *testEnv) previewOf(r *rule) *granaryv1.PreviewAccessChangeRequest {
	req := &granaryv1.PreviewAccessChangeRequest{KnowledgeBase: env.kb}
	if req.Change = (&granaryv1.PreviewAccessChangeRequest_Access{Access: r.proto()}); r == nil {
		req.Change = &granaryv1.PreviewAccessChangeRequest_Remove{Remove: true}
	}
	return req
}

func (env *testEnv) documentChange(d *document, r *rule) reportedChange {
	env.note("%s: %v", d.key, r)
	preview := env.previewOf(r)
	preview.Subject = &granaryv1.PreviewAccessChangeRequest_DocumentId{DocumentId: path.Base(d.name)}

	return reportedChange{
		preview: preview,
		send: func(c *nodetest.Clients) (*granaryv1.AccessEffect, error) {
			res, err := c.Documents.UpdateDocument(env.Context(), &granaryv1.UpdateDocumentRequest{
				Document:   &granaryv1.Document{Name: d.name, Access: r.proto()},
				UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"access"}},
			})
			return res.GetEffect(), err
		},
		record: func() { env.setRule(d, r) },
		covers: func(o *granaryv1.Document) bool { return o.GetName() == d.name },
	}
}

func (env *testEnv) folderChange(folder string, r *rule) reportedChange {
	preview := env.previewOf(r)
	preview.Subject = &granaryv1.PreviewAccessChangeRequest_Folder{Folder: folder}

	req := &granaryv1.SetFolderAccessRequest{KnowledgeBase: env.kb, Folder: folder}
	if req.Change = (&granaryv1.SetFolderAccessRequest_Access{Access: r.proto()}); r == nil {
		req.Change = &granaryv1.SetFolderAccessRequest_Remove{Remove: true}
	}

	paths := []string{folder}
	return reportedChange{
		preview: preview,
		send: func(c *nodetest.Clients) (*granaryv1.AccessEffect, error) {
			res, err := c.Rules.SetFolderAccess(env.Context(), req)
			paths = append(paths, res.GetFolder().GetSharedWith()...)
			return res.GetEffect(), err
		},
		record: func() { env.setFolderRule(folder, r) },
		covers: func(d *granaryv1.Document) bool {
			return slices.ContainsFunc(paths, func(restricted string) bool {
				return len(folderRules{restricted: policy{everyone}}.covering(d.GetFolder())) > 0
			})
		},
	}
}

func (env *testEnv) namedRuleChange(lists *rule) reportedChange {
	env.note("%s: %v", env.named.id, lists)
	preview := env.previewOf(lists)
	preview.Subject = &granaryv1.PreviewAccessChangeRequest_RuleId{RuleId: env.named.id}

	named := lists.proto()
	named.Id = env.named.id
	return reportedChange{
		preview: preview,
		send: func(c *nodetest.Clients) (*granaryv1.AccessEffect, error) {
			res, err := c.Rules.SetAccessRule(
				env.Context(),
				&granaryv1.SetAccessRuleRequest{KnowledgeBase: env.kb, Rule: named},
			)
			return res.GetEffect(), err
		},
		record: func() { env.named.allow, env.named.deny, env.named.also = lists.allow, lists.deny, nil },
	}
}

// previewAndSend returns the effect of a change. A preview that was applied would leave the change with none.
func (env *testEnv) previewAndSend(caller *nodetest.Clients, change reportedChange) *granaryv1.AccessEffect {
	previewed, err := caller.Rules.PreviewAccessChange(env.Context(), change.preview)
	env.check(nil, err)
	effect, err := change.send(caller)
	env.check(nil, err)
	change.record()

	if env.held == nil && !proto.Equal(previewed.GetEffect(), effect) {
		env.Fatalf("the preview was %v, and the effect is %v", previewed.GetEffect(), effect)
	}
	return effect
}

// readAll returns who reads the documents according to the model. Where that leaves the server a choice, it asks.
func (env *testEnv) readAll() (readings, []*granaryv1.Document) {
	list, err := env.admin.Documents.ListDocuments(env.Context(), &granaryv1.ListDocumentsRequest{Parent: env.kbName()})
	env.check(nil, err)
	docs := slices.DeleteFunc(list.GetDocuments(), func(d *granaryv1.Document) bool {
		return d.GetState() == granaryv1.DocumentState_DOCUMENT_STATE_DELETING
	})

	all := make(readings)
	for _, listed := range docs {
		var current *text
		if at := slices.IndexFunc(env.docs, func(d *document) bool { return d.name == listed.GetName() }); at >= 0 {
			env.place(env.docs[at], listed.GetFolder())
			current = env.docs[at].current
		}

		reads := make(map[string]bool)
		for _, user := range directoryUsers {
			if who := env.reader(user); current != nil && current.must(who) == current.may(who) && !env.failingClosed {
				reads[user] = current.may(who)
			} else {
				reads[user] = env.explain(listed, user).GetVisible()
			}
		}
		reads[publicUser] = listed.GetMetadata()["public"] == "yes" && env.explain(listed, "").GetRule() == nil
		all[listed.GetName()] = reads
	}
	return all, docs
}

func (env *testEnv) explain(d *granaryv1.Document, user string) *granaryv1.ExplainAccessResponse {
	req := &granaryv1.ExplainAccessRequest{Document: d.GetName(), AsUser: &granaryv1.EndUser{User: user}}
	res, err := env.admin.Rules.ExplainAccess(env.Context(), req)
	env.check(nil, err)
	return res
}

func (before readings) compare(after readings, user string) (gained, lost int64) {
	for name, reads := range before {
		switch could, can := reads[user], after[name][user]; {
		case can && !could:
			gained++
		case could && !can:
			lost++
		}
	}
	return gained, lost
}

// reportedFor returns the number of documents in the most specific entry or exception that a reader matches.
func reportedFor(who *reader, entries []*granaryv1.ReaderEffect) (documents int64) {
	best := -1
	for _, entry := range entries {
		for _, e := range append([]*granaryv1.ReaderEffect{entry}, entry.GetExceptions()...) {
			specificity := len(e.GetPrincipals())
			switch first := e.GetPrincipals()[0]; {
			case first == "everyone":
				specificity = 0
			case strings.HasPrefix(first, "user:"):
				specificity = 100
			}

			if specificity > best && !slices.ContainsFunc(e.GetPrincipals(), negate(who.matches)) {
				best, documents = specificity, e.GetDocumentCount()
			}
		}
	}
	return documents
}

func (env *testEnv) checkPublicKey(effect *granaryv1.AccessEffect, before, after readings) {
	var key *granaryv1.PublicKeyEffect
	if keys := effect.GetPublicKeys(); len(keys) > 0 {
		key = keys[0] // all have the same filter
	}
	if gained, lost := before.compare(after, publicUser); key.GetGainedCount() != gained || key.GetLostCount() != lost {
		env.Fatalf("the public key gains %d and loses %d, but the effect is %v", gained, lost, effect)
	}
}

func (env *testEnv) checkCoveredFolders(effect *granaryv1.AccessEffect, want map[string]int64) {
	got, total := make(map[string]int64), int64(0)
	for _, f := range effect.GetFolders() {
		got[f.GetFolder()] = f.GetDocumentCount()
		total += f.GetDocumentCount()
	}
	if !maps.Equal(got, want) || total != effect.GetDocumentCount() {
		env.Fatalf("the rule covers %v, but the effect is %v", want, effect)
	}
}
