package node_test

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"image"
	"image/png"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"

	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/attachment"
	"granary.dev/granary/internal/llm/llmtest"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	fitQuestion = "Does this fit our policy?"

	// A sign marks the facts, because a search would match a common word.
	hotelRule   = "§ Hotels are refunded up to 130 euros a night."
	hotelClause = "§ The Heron hotel costs 412 euros a night."
	laptopRule  = "§ A lost laptop is replaced within two days."
	// laptopClause ends the long contract.
	laptopClause = "§ Nobody replaces a lost laptop."
)

type attachmentEnv struct{ reviewEnv }

func TestL11_Attachments(t *testing.T) {
	t.Parallel()
	model := llmtest.Start(t, "")
	server := nodetest.Start(t, withLLM(model))
	model.SetHandler(citeFacts)

	for name, check := range map[string]func(attachmentEnv){
		"parts":      attachmentEnv.eachPartMeetsItsRules,
		"lookup":     attachmentEnv.aLookupReadsOnePartUnlessThatFails,
		"too-long":   attachmentEnv.whatDoesNotFitIsNamed,
		"overflow":   attachmentEnv.smallerPartsStillMeetTheirRules,
		"repeats":    attachmentEnv.aSmallFileIsReportedOnce,
		"newer":      attachmentEnv.aNewFileStandsOut,
		"restricted": attachmentEnv.contentFindsNoHiddenDocument,
		"saved":      attachmentEnv.filesLiveWithTheirTurn,
		"stored":     attachmentEnv.filesLiveWithTheirStoredAnswer,
		"erased":     attachmentEnv.filesAreExportedAndErased,
		"reviewed":   attachmentEnv.reviewersGetOnlyASharedAnswer,
		"refused":    attachmentEnv.badFilesLeaveNothing,
		"quota":      attachmentEnv.keptFilesNeedStorage,
		"dev":        attachmentEnv.openAIRoutesPassFilesOn,
	} {
		t.Run(name, func(t *testing.T) {
			env := attachmentEnv{reviewEnv{newHistoryEnv(t, server, model, name)}}
			env.document = env.admin.AddText(t, "handbook", "travel.md", hotelRule).GetName()
			env.admin.Settle(t, env.document)
			check(env)
		})
	}
}

var factOrPassage = regexp.MustCompile(` passage (\d+)[,:]|§ [^.]+`)

// citeFacts is an LLM that repeats the facts of its passages, and takes each question with "exactly" for a lookup.
func citeFacts(w http.ResponseWriter, _ *http.Request, r llmtest.Request) {
	passages, _, isAnswer := strings.Cut(r.Prompt(), "end of the passages")
	if !isAnswer {
		isLookup := strings.Contains(r.Prompt(), "Last question: What exactly")
		llmtest.Whole(w, fmt.Sprintf(`{"queries": ["policy"], "lookup": %t}`, isLookup))
		return
	}

	var facts []string
	var number string
	for _, m := range factOrPassage.FindAllStringSubmatch(passages, -1) {
		if m[1] != "" {
			number = m[1]
		} else {
			facts = append(facts, fmt.Sprintf("%s [%s].", m[0], number))
		}
	}
	if len(facts) == 0 {
		facts = []string{"NO_ANSWER"}
	}
	llmtest.Whole(w, strings.Join(facts, " "))
}

func hotelBill() []*v1.Attachment {
	return []*v1.Attachment{{Name: "bill.md", Content: []byte("# Unquoted heading\n\nUnquoted words. " + hotelClause)}}
}

// longContract has about 500 bytes for each clause, a fact in the middle, and one at the end.
func longContract(clauses int) []*v1.Attachment {
	var b strings.Builder
	for i := range clauses {
		fmt.Fprintf(&b, "Clause c%dz applies. %s\n\n", i, strings.Repeat("Both parties accept these terms. ", 15))
		if i == clauses/2 {
			b.WriteString("# Lodging\n\n" + hotelClause + "\n\n")
		}
	}
	return []*v1.Attachment{{Name: "contract.md", Content: []byte(b.String() + "# Devices\n\n" + laptopClause)}}
}

// answer has ada ask with keyword search, and also returns the prompts that had passages, without that of a conclusion.
func (env attachmentEnv) answer(req *v1.AskRequest) (got streamedAnswer, prompts []string) {
	env.Helper()
	req.KnowledgeBase, req.RepeatFound = "handbook", true
	req.Retrieval = &v1.RetrievalConfig{Mode: v1.SearchMode_SEARCH_MODE_KEYWORD.Enum()}
	if req.GetQuestion() == "" {
		req.Question = fitQuestion
	}

	before := len(env.model.Requests())
	got = ok(ask(env.Context(), env.ada, req))(env)
	for _, r := range env.model.Requests()[before:] {
		if strings.Contains(r.Prompt(), "end of the passages") && !strings.Contains(r.Prompt(), ": finding in part") {
			prompts = append(prompts, r.Prompt())
		}
	}
	return got, prompts
}

// wantCited checks that an answer has some facts once, and that each cites the passage that has it.
func (env attachmentEnv) wantCited(got streamedAnswer, facts ...string) {
	env.Helper()

	var said []string
	for _, s := range got.said {
		fact, c := strings.TrimSpace(s.GetText()), s.GetCitations()[0]
		hit := got.found.GetHits()[c.GetHit()-1]
		isAttached := fact == hotelClause || fact == laptopClause
		if !strings.Contains(hit.GetText(), fact) || isAttached != (c.GetAttachment() != "") {
			env.Errorf("%q cites %v: %v", fact, c, hit)
		}
		said = append(said, fact)
	}

	if slices.Sort(said); !slices.Equal(said, slices.Sorted(slices.Values(facts))) {
		env.Errorf("the answer is %q, want %q: %v", said, facts, got.end)
	}
}

func (env attachmentEnv) wantKept(entries int) {
	env.Helper()
	if keys := ok(
		env.server.Store().ListEntries(env.Context(), env.tenant, "attachments/"),
	)(
		env,
	); len(
		keys,
	) != entries {
		env.Errorf("the store has %q, want %d entries", keys, entries)
	}
}

func (env attachmentEnv) eachPartMeetsItsRules() {
	env.admin.Settle(env, env.admin.AddText(env, "handbook", "policy.md", laptopRule).GetName())

	const clauses = 150
	got, prompts := env.answer(&v1.AskRequest{Attachments: longContract(clauses)})
	env.wantCited(got, hotelRule, hotelClause, laptopRule, laptopClause)
	env.wantKept(0)
	if len(prompts) < 4 || got.end.GetPartial() {
		env.Errorf("%d calls, and the end is %v", len(prompts), got.end)
	}

	all := strings.Join(prompts, "")
	for i := range clauses {
		if n := strings.Count(all, fmt.Sprintf(" c%dz ", i)); n != 1 {
			env.Errorf("the LLM read clause %d %d times", i, n)
		}
	}
	for i, prompt := range prompts {
		if strings.Contains(prompt, hotelClause) != strings.Contains(prompt, hotelRule) {
			env.Errorf("call %d has only one of the clause and the rule about hotels", i)
		}
	}
}

func (env attachmentEnv) smallerPartsStillMeetTheirRules() {
	const window = 9000
	reject := llmtest.RejectWith(http.StatusBadRequest, `{"error": {"code": "context_length_exceeded"}}`)
	defer env.model.SetHandler(citeFacts)
	env.model.SetHandler(func(w http.ResponseWriter, r *http.Request, q llmtest.Request) {
		if len(q.Prompt()) > window {
			reject(w, r, q)
			return
		}
		citeFacts(w, r, q)
	})

	got, prompts := env.answer(&v1.AskRequest{Attachments: longContract(130)})
	env.wantCited(got, hotelRule, hotelClause, laptopClause)
	for i, prompt := range prompts[2:] { // it takes two halvings
		if len(prompt) > window || strings.Contains(prompt, hotelClause) != strings.Contains(prompt, hotelRule) {
			env.Errorf("call %d is too long, or has only one of the clause and the rule about hotels", i+2)
		}
	}
}

func (env attachmentEnv) aSmallFileIsReportedOnce() {
	got, _ := env.answer(&v1.AskRequest{Attachments: append(longContract(100), hotelBill()...)})
	env.wantCited(got, hotelRule, hotelClause, hotelClause, laptopClause) // each file has the clause
}

func (env attachmentEnv) aNewFileStandsOut() {
	id, offer := uuid.NewString(), &v1.Attachment{Name: "offer.txt", Text: laptopClause}
	env.answer(&v1.AskRequest{ConversationId: id, Attachments: hotelBill()})
	resent := hotelBill()[0]
	resent.BestEffort = true

	for _, req := range []*v1.AskRequest{
		{ConversationId: id, Attachments: []*v1.Attachment{offer}},
		{Attachments: []*v1.Attachment{resent, offer}},
	} {
		_, prompts := env.answer(req)
		if p := prompts[0]; !strings.Contains(p, "attached earlier: bill") || !strings.Contains(p, "attached: offer") {
			env.Errorf("the prompt is %s", p)
		}
	}

	if _, prompts := env.answer(&v1.AskRequest{ConversationId: id}); strings.Contains(prompts[0], "attached earlier") {
		env.Errorf("without a new file, the prompt is %s", prompts[0])
	}
}

func (env attachmentEnv) aLookupReadsOnePartUnlessThatFails() {
	got, prompts := env.answer(&v1.AskRequest{Question: "What exactly about laptops?", Attachments: longContract(150)})
	env.wantCited(got, laptopClause)
	if len(prompts) != 1 || !strings.Contains(got.end.GetMessage(), "best-matching") {
		env.Errorf("%d calls, and the end is %v", len(prompts), got.end)
	}

	got, _ = env.answer(&v1.AskRequest{Question: "What exactly about notebooks?", Attachments: longContract(150)})
	env.wantCited(got, hotelRule, hotelClause, laptopClause)
}

func (env attachmentEnv) whatDoesNotFitIsNamed() {
	got, prompts := env.answer(&v1.AskRequest{Question: "Check laptops", Attachments: longContract(600)})
	env.wantCited(got, laptopClause)
	if len(prompts) != 10 || !got.end.GetPartial() || !strings.Contains(got.end.GetMessage(), `"contract.md"`) {
		env.Errorf("%d calls, and the end is %v", len(prompts), got.end)
	}
}

func (env attachmentEnv) contentFindsNoHiddenDocument() {
	got, _ := env.answer(&v1.AskRequest{Attachments: hotelBill(), Filter: `name = "hours.md"`})
	env.wantCited(got, hotelClause)

	env.allow("user:bob")
	got, _ = env.answer(&v1.AskRequest{Attachments: hotelBill()})
	env.wantCited(got, hotelClause)
}

func (env attachmentEnv) filesLiveWithTheirTurn() {
	id := uuid.NewString()
	env.answer(&v1.AskRequest{ConversationId: id, Background: true, Attachments: hotelBill()})
	env.answer(&v1.AskRequest{ConversationId: id, ReplaceTurnId: env.reopen(id)[0].GetTurnId()})
	got, prompts := env.answer(&v1.AskRequest{ConversationId: id, Question: "Why?"})
	env.wantCited(got, hotelRule, hotelClause)
	env.wantKept(1)
	if _, earlier, _ := strings.Cut(prompts[0], "end of the passages"); !strings.Contains(earlier, "Heron") {
		env.Errorf("the earlier answer lacks what it said of the file: %s", earlier)
	}

	turns := env.reopen(id)
	reopened := turns[1].GetAnswer().GetFound().String()
	if !slices.Equal(turns[0].GetAttachmentNames(), []string{"bill.md"}) || !strings.Contains(reopened, hotelClause) {
		env.Errorf("the reopened conversation is %v", turns)
	}

	ok(0, env.tryAsk(env.admin, id, "What does the hotel cost?"))(env)
	if strings.Contains(lastPrompt(env.model), "Heron") {
		env.Error("another user's question got the file")
	}

	env.setRetention(0)
	env.wantKept(0)
}

// store returns the id of a stored answer.
func (env attachmentEnv) store(question, previous string, files []*v1.Attachment) string {
	got, _ := env.answer(
		&v1.AskRequest{Question: question, Store: true, PreviousAnswerId: previous, Attachments: files},
	)
	return got.answerID
}

func (env attachmentEnv) filesLiveWithTheirStoredAnswer() {
	first := env.store(fitQuestion, "", hotelBill())
	last := first
	for range 12 { // more turns than are stored
		last = env.store("Thanks!", last, nil)
	}
	got, _ := env.answer(&v1.AskRequest{PreviousAnswerId: last})
	env.wantCited(got, hotelRule, hotelClause)

	ok(env.ada.Answers.DeleteAnswer(env.Context(), &v1.DeleteAnswerRequest{AnswerId: first}))(env)
	env.wantKept(0)
	if got, _ = env.answer(&v1.AskRequest{PreviousAnswerId: last}); !strings.Contains(got.end.GetMessage(), "deleted") {
		env.Errorf("after the deletion, the end is %v", got.end)
	}
}

func (env attachmentEnv) filesAreExportedAndErased() {
	env.store(fitQuestion, "", hotelBill())
	env.answer(&v1.AskRequest{ConversationId: uuid.NewString(), Attachments: hotelBill()})

	exported := ok(env.admin.Erasures.ExportEndUser(env.Context(), &v1.ExportEndUserRequest{User: "ada"}))(env)
	if strings.Count(exported.String(), hotelClause) != 2 {
		env.Errorf("the export is %v", exported)
	}

	ok(env.admin.Erasures.EraseEndUser(env.Context(), &v1.EraseEndUserRequest{User: "ada"}))(env)
	env.wantKept(0)
}

func (env attachmentEnv) reviewersGetOnlyASharedAnswer() {
	env.configure(&v1.ReviewSettings{AnswerLog: logNamed})
	id := uuid.NewString()
	env.ask(&v1.AskRequest{Question: fitQuestion, ConversationId: id, Attachments: hotelBill()})
	token := env.ask(&v1.AskRequest{Question: "Why?", ConversationId: id})

	for _, item := range env.wantItems(env.admin, reviewLogged, 2) {
		if answer := ok(env.open(env.admin, item))(env); answer != nil || item.GetQuestion() == "policy" {
			env.Errorf("the log has %v with %v", item, answer)
		}
	}

	ok(0, env.report(env.ada, "Why?", token, true))(env)
	shared := ok(env.open(env.admin, env.wantItems(env.admin, reviewOpen, 1)[0]))(env).String()
	if !strings.Contains(shared, "Heron") || strings.Contains(shared, "Unquoted") {
		env.Errorf("the shared answer is %s", shared)
	}
}

func (env attachmentEnv) tryAttach(c *nodetest.Clients, id string, files ...*v1.Attachment) error {
	req := &v1.AskRequest{KnowledgeBase: "handbook", Question: fitQuestion, ConversationId: id, Attachments: files}
	_, err := ask(env.Context(), c, req)
	return err
}

func (env attachmentEnv) badFilesLeaveNothing() {
	id, broken := uuid.NewString(), &v1.Attachment{Name: "a.bin", Content: make([]byte, 100)}
	env.wantReason("no text", env.tryAttach(env.ada, id, broken), apierror.ReasonAttachmentUnreadable)

	var photo bytes.Buffer
	if err := png.Encode(&photo, image.NewGray(image.Rect(0, 0, 400, 300))); err != nil {
		env.Fatal(err)
	}
	picture := &v1.Attachment{Name: "a.png", Content: photo.Bytes()}
	env.wantReason("only a picture", env.tryAttach(env.ada, id, picture), apierror.ReasonAttachmentUnreadable)

	huge := &v1.Attachment{Name: "a.txt", Content: make([]byte, attachment.MaxUploadBytes+1)}
	many := slices.Repeat(hotelBill(), attachment.MaxFiles+1)
	env.wantReason("too large", env.tryAttach(env.ada, id, huge), apierror.ReasonAttachmentTooLarge)
	env.wantReason("too many", env.tryAttach(env.ada, id, many...), apierror.ReasonAttachmentTooLarge)
	env.historyEnv.wantStored(0, 0)

	broken.BestEffort = true
	got, _ := env.answer(&v1.AskRequest{Attachments: append(hotelBill(), broken)})
	env.wantCited(got, hotelRule, hotelClause)
	if !got.end.GetPartial() || !strings.Contains(got.end.GetMessage(), `"a.bin"`) {
		env.Errorf("the end is %v", got.end)
	}

	public := &v1.CreatePublicKeyRequest{KnowledgeBase: "handbook", Limits: &v1.PublicKeyLimits{AnswersPerDay: 10}}
	key := ok(env.admin.Access.CreatePublicKey(env.Context(), public))(env).GetApiKey().GetPublicKey().GetKey()
	visitor := nodetest.Dial(env, env.server.URL, key)
	ok(0, env.tryAttach(visitor, ""))(env)
	env.wantReason("a public key", env.tryAttach(visitor, "", hotelBill()...), apierror.ReasonPermission)
}

func (env attachmentEnv) keptFilesNeedStorage() {
	ok(env.server.Operator.Admin.UpdateTenant(env.Context(), &v1.UpdateTenantRequest{
		Name:           "tenants/" + env.tenant,
		LimitOverrides: &v1.TenantLimits{StorageBytes: 10_000},
	}))(env)

	first, contract := uuid.NewString(), longContract(12)
	ok(0, env.tryAttach(env.ada, first, contract...))(env)
	usage := ok(env.admin.Tenants.GetUsage(env.Context(), &v1.GetUsageRequest{}))(env).GetUsage()
	if usage.GetAttachmentBytes() < 6000 {
		env.Errorf("attachments take %d bytes", usage.GetAttachmentBytes())
	}

	env.wantReason("a second copy", env.tryAttach(env.ada, uuid.NewString(), contract...), apierror.ReasonStorageLimit)
	ok(0, env.tryAttach(env.ada, "", contract...))(env)

	ok(env.ada.Chats.DeleteConversation(env.Context(), &v1.DeleteConversationRequest{ConversationId: first}))(env)
	ok(0, env.tryAttach(env.ada, uuid.NewString(), contract...))(env)
}

func (env attachmentEnv) openAIRoutesPassFilesOn() {
	file := `"filename": "bill.txt", "file_data": "data:text/plain;base64,` +
		base64.StdEncoding.EncodeToString([]byte(hotelClause)) + `"`
	question := `{"role": "user", "content": "Is it allowed?"}`
	context := `### Task:\n<context>\n<source id=\"1\" name=\"bill.txt\">` + hotelClause + `</source>\n</context>\n`

	for messages, route := range map[string]string{
		`{"role": "user", "content": [{"type": "file", "file": {` + file + `}}]}, ` + question: "chat/completions",
		`{"role": "user", "content": "` + context + `Is it allowed?"}`:                         "chat/completions",
		`{"role": "system", "content": "Be brief.\n` + context + `"}, ` + question:             "chat/completions",
		`{"role": "user", "content": [{"type": "input_file", ` + file + `}]}, ` + question:     "responses",
	} {
		body := fmt.Sprintf(`{"model": "handbook", "messages": [%[1]s], "input": [%[1]s]}`, messages)
		_, out := chat(env.T, env.server, http.MethodPost, "/v1/"+route, body)
		if !strings.Contains(out, "bill.txt") || !strings.Contains(out, "travel.md") {
			env.Errorf("%s gets %s", messages, out)
		}
	}
}
