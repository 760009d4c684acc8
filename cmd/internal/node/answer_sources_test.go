package node_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/uuid"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/llm/llmtest"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestM7_DerivedTextFollowsItsSources(t *testing.T) {
	t.Parallel()
	model := llmtest.Start(t, hoursAnswer+" [1].")
	server := nodetest.Start(t, withLLM(model))

	for name, check := range map[string]func(*historyEnv){
		"uncited":   (*historyEnv).answersFollowUncitedSources,
		"versions":  (*historyEnv).answersOutlastOrdinaryVersions,
		"unrelated": (*historyEnv).unrelatedKnowledgeBasesHaveNoPart,
		"spellings": (*historyEnv).anAddressHasOneHistory,
	} {
		t.Run(name, func(t *testing.T) {
			env := &historyEnv{T: t, server: server, model: model, tenant: name}
			env.admin, env.ada = env.signIn("admin", "admin"), env.signIn("ada", "viewer")
			env.admin.CreateKB(t, "handbook")
			env.document = env.put("hours", "The office is open from 8 to 18.", "everyone")
			check(env)
		})
	}
}

func allowOnly(principal string) *v1.AccessRule {
	return &v1.AccessRule{Allow: []*v1.AllowList{{Principals: []string{principal}}}}
}

// put adds a document or a new version, and returns its name.
func (env *historyEnv) put(id, text, reader string) string {
	env.Helper()
	req := &v1.CreateDocumentRequest{
		Spec:   &v1.DocumentSpec{KnowledgeBase: "handbook", DocumentId: id, Access: allowOnly(reader)},
		Source: &v1.CreateDocumentRequest_Text{Text: text},
	}
	added := ok(env.admin.Documents.CreateDocument(env.Context(), req))(env)
	return env.admin.Settle(env, added.GetDocument().GetName()).GetName()
}

func (env *historyEnv) setReader(document, reader string) {
	env.Helper()
	req := &v1.UpdateDocumentRequest{
		Document:   &v1.Document{Name: document, Access: allowOnly(reader)},
		UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"access"}},
	}
	ok(env.admin.Documents.UpdateDocument(env.Context(), req))(env)
}

func (env *historyEnv) wantAnswer(id string, want bool, when string) {
	env.Helper()
	if shown := env.reopen(id)[0].GetAnswer() != nil; shown != want {
		env.Errorf("%s: the answer is shown: %t", when, shown)
	}
}

func (env *historyEnv) answersFollowUncitedSources() {
	uncited := env.put("safe", "The code of the safe in the director's office is 4711.", "everyone")
	id := env.start(hoursQuestion)
	cited := env.reopen(id)[0].GetAnswer().GetStatements()[0].GetCitations()[0].GetDocument()
	if cited == uncited || !strings.Contains(lastPrompt(env.model), "4711") {
		env.Fatal("the LLM must read the second document without citing it")
	}

	env.setReader(uncited, "user:director")
	env.wantAnswer(id, false, "restricted")
	env.setReader(uncited, "everyone")
	env.wantAnswer(id, true, "opened again")

	ok(env.admin.Documents.DeleteDocument(env.Context(), &v1.DeleteDocumentRequest{Name: uncited}))(env)
	env.wantAnswer(id, false, "erased")
}

func (env *historyEnv) answersOutlastOrdinaryVersions() {
	id := env.start(hoursQuestion)
	env.put("hours", "The office is open from 9 to 18.", "everyone")
	env.wantAnswer(id, true, "after a new version")

	ok(0, env.tryAsk(env.ada, id, "And is the office open on Sundays?"))(env)
	if strings.Contains(lastPrompt(env.model), hoursAnswer) {
		env.Error("the LLM read an outdated answer")
	}

	env.setReader(env.document, "user:director")
	env.put("hours", "The office has opening hours.", "everyone")
	env.wantAnswer(id, false, "after a redacted version was published")
}

func (env *historyEnv) unrelatedKnowledgeBasesHaveNoPart() {
	ctx := env.Context()
	env.put("late", "The office is open late on Fridays.", "everyone")
	canteen := &v1.CreateKnowledgeBaseRequest{KnowledgeBaseId: "canteen", Config: &v1.Config{
		Assistant: &v1.AssistantConfig{Instructions: new("Speak only of lunch.")},
		Retrieval: &v1.RetrievalConfig{TopN: new(int32(1))},
	}}
	ok(env.admin.KBs.CreateKnowledgeBase(ctx, canteen))(env)
	env.admin.Settle(env, env.admin.AddText(env, "canteen", "menu.md", "Soup daily.").GetName())

	askBoth := func(question string) *v1.SearchResponse {
		req := &v1.AskRequest{
			KnowledgeBases: []*v1.SearchTarget{{KnowledgeBase: "canteen"}, {KnowledgeBase: "handbook"}},
			Question:       question,
			Retrieval:      &v1.RetrievalConfig{Mode: v1.SearchMode_SEARCH_MODE_KEYWORD.Enum()},
		}
		return ok(ask(ctx, env.ada, req))(env).found
	}
	isInstructed := func() bool { return strings.Contains(lastPrompt(env.model), "only of lunch") }

	if hits := askBoth(hoursQuestion).GetHits(); len(hits) != 2 || isInstructed() {
		env.Errorf("an answer from the handbook has %d hits; the canteen instructed it: %t", len(hits), isInstructed())
	}
	if askBoth("Soup?"); !isInstructed() {
		env.Error("an answer from the canteen lacks its instructions")
	}
	askBoth("Surgery?")

	queriesOf := func(c *nodetest.Clients) string {
		return fmt.Sprint(
			ok(c.Quality.ListFrequentQueries(ctx, &v1.ListFrequentQueriesRequest{KnowledgeBase: "canteen"}))(env),
		)
	}
	cook, admin := queriesOf(env.signIn("cook", "editor")), queriesOf(env.admin)
	if !strings.Contains(cook, "Soup") || strings.Contains(cook, "office") || strings.Contains(cook, "Surgery") {
		env.Errorf("the canteen's editor reads %s", cook)
	}
	if !strings.Contains(admin, "Surgery") {
		env.Errorf("the admin misses the question that nothing answered: %s", admin)
	}
}

func (env *historyEnv) anAddressHasOneHistory() {
	ok(0, env.tryAsk(env.signIn("Cara@Example.com", "viewer"), uuid.NewString(), hoursQuestion))(env)

	for _, want := range []int64{1, 0} {
		request := &v1.EraseEndUserRequest{User: "CARA@example.com"}
		erased := ok(env.admin.Erasures.EraseEndUser(env.Context(), request))(env)
		if erased.GetReceipt().GetCounts().GetConversations() != want ||
			(len(erased.GetWarnings()) > 0) != (want == 0) {
			env.Errorf("want %d conversations, and a warning only for none: %v", want, erased)
		}
	}
	env.wantStored(0, 0)
}
