package node_test

import (
	"bytes"
	"fmt"
	"image"
	"image/png"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/google/uuid"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/llm/llmtest"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	sumQuestion = "What is the total amount?"
	sumSQL      = `SELECT SUM("amount") AS total FROM "year.csv"`
)

func TestL12_AnAttachmentNeverCostsTheAnswerOrMakesAFalseOne(t *testing.T) {
	t.Parallel()
	model := llmtest.Start(t, "")
	server := nodetest.Start(t, withLLM(model), func(c *node.Config) { c.Answers.MaxImages = 2 })

	for name, check := range map[string]func(attachmentEnv){
		"sum":        attachmentEnv.aSheetIsCalculated,
		"workbook":   attachmentEnv.aWorkbookIsCalculated,
		"no-sql":     attachmentEnv.aTotalFromPartsIsMarked,
		"private":    attachmentEnv.aCalculationIsAsPrivateAsItsFile,
		"no-room":    attachmentEnv.aSheetWithoutRoomKeepsItsText,
		"pictures":   attachmentEnv.picturesShareTheBudgetOfImages,
		"unreadable": attachmentEnv.anUnreadableFileIsNamed,
		"limit":      attachmentEnv.searchesOfAFileMayReachALimit,
		"wordless":   attachmentEnv.aFileWithoutWordsIsAnswered,
		"conclusion": attachmentEnv.partsEndWithOneConclusion,
	} {
		t.Run(name, func(t *testing.T) {
			model.SetHandler(citeFacts)
			env := attachmentEnv{reviewEnv{newHistoryEnv(t, server, model, name)}}
			env.document = env.admin.AddText(t, "handbook", "travel.md", hotelRule).GetName()
			env.admin.Settle(t, env.document)
			check(env)
		})
	}
}

// expenses has the amounts from 1 to rows.
func expenses(rows int) []*v1.Attachment {
	var b strings.Builder
	b.WriteString("date,category,amount\n")
	for i := range rows {
		fmt.Fprintf(&b, "2026-03-%02d,%s,%d\n", i%28+1, []string{"hotel", "taxi"}[i%2], i+1)
	}
	return []*v1.Attachment{{Name: "year.csv", Content: []byte(b.String())}}
}

var resultOfQuery = regexp.MustCompile(`(?s)passage (\d+), attached: [^\n]*Calculation.*?\ntotal\n(\d+)`)

// writeSQL sets an LLM that replies with some queries in turn, and repeats the result that it gets.
func (env attachmentEnv) writeSQL(replies ...string) {
	var queries []llmtest.Handler
	for _, reply := range replies {
		queries = append(queries, llmtest.ReplyWith(reply))
	}
	nextQuery := llmtest.InTurn(queries...)

	env.model.SetHandler(func(w http.ResponseWriter, r *http.Request, q llmtest.Request) {
		switch result := resultOfQuery.FindStringSubmatch(q.Prompt()); {
		case strings.Contains(q.Messages[0].Content, "one SQL query"):
			nextQuery(w, r, q)
		case result != nil:
			llmtest.Whole(w, fmt.Sprintf("The total is %s [%s].", result[2], result[1]))
		case strings.Contains(q.Prompt(), "end of the passages"):
			llmtest.Whole(w, "It has expenses [1].")
		default:
			citeFacts(w, r, q)
		}
	})
}

// wantTotal checks that an answer is one complete statement, which cites a calculation over an attachment.
func (env attachmentEnv) wantTotal(got streamedAnswer, total string) {
	env.Helper()
	if len(got.said) != 1 || got.end.GetPartial() {
		env.Fatalf("the answer is %v, and its end %v", got.said, got.end)
	}

	s := got.said[0]
	cited := got.found.GetHits()[s.GetCitations()[0].GetHit()-1]
	isCalculation := cited.GetAttachment() != "" && strings.Contains(cited.GetText(), "Query: SELECT")
	if !strings.Contains(s.GetText(), total) || len(s.GetUnsupportedFigures()) > 0 || !isCalculation {
		env.Errorf("%v cites %v, want %s", s, cited, total)
	}
}

func (env attachmentEnv) aSheetIsCalculated() {
	// No list of words would take this for a calculation. The first query is corrected.
	id := uuid.NewString()
	env.writeSQL(`SELECT SUM(price) FROM "year.csv"`, sumSQL)
	first := &v1.AskRequest{Question: "What did we spend?", ConversationId: id, Attachments: expenses(400)}
	got, prompts := env.answer(first)
	if env.wantTotal(got, "80200"); len(prompts) != 1 {
		env.Errorf("the sheet was read in %d calls", len(prompts))
	}

	env.writeSQL(sumSQL + ` WHERE "category" = 'taxi'`)
	got, _ = env.answer(&v1.AskRequest{Question: "And on taxis?", ConversationId: id})
	env.wantTotal(got, "40200")

	// A query reads the rows that the text has no room for.
	env.writeSQL(sumSQL)
	got, _ = env.answer(&v1.AskRequest{Question: sumQuestion, Attachments: expenses(100_000)})
	env.wantTotal(got, "5000050000")

	tables := ok(env.admin.Search.ListTables(env.Context(), &v1.ListTablesRequest{KnowledgeBase: "handbook"}))(env)
	if strings.Contains(tables.String(), "year.csv") {
		env.Errorf("the knowledge base has the tables %v", tables)
	}
}

func (env attachmentEnv) aWorkbookIsCalculated() {
	workbook := ok(os.ReadFile("../../granary/testdata/format7/sacks.xlsx"))(env)
	files := []*v1.Attachment{{Name: "sacks.xlsx", Content: workbook}}

	env.writeSQL(`SELECT SUM("rebate") AS total FROM "sacks.xlsx"`)
	got, _ := env.answer(&v1.AskRequest{Question: "What do the rebates add up to?", Attachments: files})
	env.wantTotal(got, "40")
}

func (env attachmentEnv) aTotalFromPartsIsMarked() {
	const warning = "so a count or total may cover only some"
	excerpts := []*v1.Attachment{{Name: "year.csv", Text: string(expenses(20)[0].GetContent()), Excerpts: true}}
	statement := []*v1.Attachment{{Name: "bank.txt", Text: strings.Repeat("2026-03-01 Heron Inn 412,00\n", 1500)}}

	for name, c := range map[string]struct {
		question, sql string
		files         []*v1.Attachment
		isMarked      bool
	}{
		"a failed query":           {"What did we spend?", "SELECT nothing FROM nowhere", expenses(400), true},
		"a table of the documents": {sumQuestion, `SELECT COUNT(*) FROM "documents"`, expenses(400), true},
		"a query without a table":  {sumQuestion, "SELECT 5 AS total", expenses(400), true},
		"a query that is declined": {sumQuestion, "NONE", expenses(400), true},
		"rows in a text":           {sumQuestion, "", statement, true},
		"excerpts of a sheet":      {"What did we spend?", sumSQL, excerpts, true},

		"a sheet in one prompt":        {sumQuestion, "UNKNOWN", expenses(20), false},
		"a question about single rows": {"Which of these break our rules?", "NONE", expenses(400), false},
		"prose":                        {"What is the total fee?", "", longContract(100), false},
	} {
		env.writeSQL(c.sql)
		got, _ := env.answer(&v1.AskRequest{Question: c.question, Attachments: c.files})
		if strings.Contains(got.end.GetMessage(), warning) != c.isMarked || c.isMarked && !got.end.GetPartial() {
			env.Errorf("%s: the end is %v", name, got.end)
		}
	}
}

func (env attachmentEnv) aCalculationIsAsPrivateAsItsFile() {
	env.writeSQL(sumSQL + ` WHERE "category" <> 'Unquoted'`)
	files := expenses(400)
	token := env.ask(&v1.AskRequest{Question: sumQuestion, ConversationId: uuid.NewString(), Attachments: files})

	ok(0, env.report(env.ada, sumQuestion, token, true))(env)
	shared := ok(env.open(env.admin, env.wantItems(env.admin, reviewOpen, 1)[0]))(env).String()
	if !strings.Contains(shared, "80200") || strings.Contains(shared, "Unquoted") {
		env.Errorf("the shared answer is %s", shared)
	}

	exported := ok(env.admin.Erasures.ExportEndUser(env.Context(), &v1.ExportEndUserRequest{User: "ada"}))(env)
	kept := exported.GetConversations()[0].GetAttachments()[0]
	if !bytes.Equal(kept.GetContent(), files[0].GetContent()) {
		env.Errorf("the export has %d bytes of the sheet", len(kept.GetContent()))
	}
	ok(env.admin.Erasures.EraseEndUser(env.Context(), &v1.EraseEndUserRequest{User: "ada"}))(env)
	env.wantKept(0)
}

func (env attachmentEnv) aSheetWithoutRoomKeepsItsText() {
	ok(env.server.Operator.Admin.UpdateTenant(env.Context(), &v1.UpdateTenantRequest{
		Name:           "tenants/" + env.tenant,
		LimitOverrides: &v1.TenantLimits{StorageBytes: 60_000},
	}))(env)

	// The empty lines are no part of the text.
	id, files := uuid.NewString(), expenses(400)
	files[0].Content = append(files[0].Content, bytes.Repeat([]byte("\n"), 60_000)...)
	env.writeSQL(sumSQL)
	got, _ := env.answer(&v1.AskRequest{Question: sumQuestion, ConversationId: id, Attachments: files})
	env.wantTotal(got, "80200")

	got, _ = env.answer(&v1.AskRequest{Question: "And the total for taxis?", ConversationId: id})
	if !got.end.GetPartial() || !strings.Contains(got.end.GetMessage(), "No query was run") {
		env.Errorf("the end of the follow-up is %v", got.end)
	}
}

func screenshot(t testing.TB, name string, width int) *v1.Attachment {
	var content bytes.Buffer
	if err := png.Encode(&content, image.NewGray(image.Rect(0, 0, width, 300))); err != nil {
		t.Fatal(err)
	}
	return &v1.Attachment{Name: name, Content: content.Bytes()}
}

func (env attachmentEnv) picturesShareTheBudgetOfImages() {
	var widths []int
	see := func(w http.ResponseWriter, r *http.Request, q llmtest.Request) {
		for _, each := range q.Images() {
			config, _, _ := image.DecodeConfig(bytes.NewReader(each.Data))
			widths = append(widths, config.Width)
		}
		citeFacts(w, r, q)
	}
	ask := func(req *v1.AskRequest, wantWidths, wantLeftOut string) {
		env.Helper()
		widths, req.Question = nil, "Are hotels refunded?"
		got, _ := env.answer(req)
		env.wantCited(got, hotelRule)

		leftOut := strings.Join(regexp.MustCompile(`\w+\.png`).FindAllString(got.end.GetMessage(), -1), " ")
		if fmt.Sprint(widths) != wantWidths || leftOut != wantLeftOut || got.end.GetPartial() != (leftOut != "") {
			env.Errorf("the LLM got images of the widths %v, and the end is %v", widths, got.end)
		}
	}
	env.model.SetHandler(see)

	id := uuid.NewString()
	ask(&v1.AskRequest{ConversationId: id, Attachments: []*v1.Attachment{screenshot(env, "a.png", 3000)}}, "[1280]", "")
	ask(&v1.AskRequest{ConversationId: id}, "[1280]", "")
	newer := []*v1.Attachment{screenshot(env, "b.png", 400), screenshot(env, "c.png", 500)}
	ask(&v1.AskRequest{ConversationId: id, Attachments: newer}, "[400 500]", "a.png")

	env.model.SetHandler(func(w http.ResponseWriter, r *http.Request, q llmtest.Request) {
		if len(q.Images()) > 0 {
			llmtest.RejectImages(w, http.StatusBadRequest)
			return
		}
		citeFacts(w, r, q)
	})
	ask(&v1.AskRequest{Attachments: newer[:1]}, "[]", "b.png")
}

func (env attachmentEnv) anUnreadableFileIsNamed() {
	files := []*v1.Attachment{
		{Name: "earlier.txt", Text: laptopClause, BestEffort: true},
		{Name: "broken.pdf", Content: []byte("%PDF-1.7 and no more"), BestEffort: true, Current: true},
		{Name: "huge.txt", Content: make([]byte, 21<<20), BestEffort: true, Current: true},
		{Name: "bill.txt", Text: hotelClause, BestEffort: true, Current: true},
	}

	got, prompts := env.answer(&v1.AskRequest{Attachments: files})
	env.wantCited(got, hotelRule, hotelClause, laptopClause)
	message := got.end.GetMessage()
	if !got.end.GetPartial() || !strings.Contains(message, `"broken.pdf"`) || !strings.Contains(message, `"huge.txt"`) {
		env.Errorf("the end is %v", got.end)
	}
	if p := prompts[0]; !strings.Contains(p, "attached earlier: earlier") || !strings.Contains(p, "attached: bill") {
		env.Errorf("the prompt is %s", p)
	}
}

func (env attachmentEnv) searchesOfAFileMayReachALimit() {
	ok(env.server.Operator.Admin.UpdateTenant(env.Context(), &v1.UpdateTenantRequest{
		Name:           "tenants/" + env.tenant,
		LimitOverrides: &v1.TenantLimits{VectorOperationsPerMinute: 8},
	}))(env)

	req := &v1.AskRequest{KnowledgeBase: "handbook", Question: fitQuestion, Attachments: longContract(150)}
	req.Retrieval = &v1.RetrievalConfig{Mode: v1.SearchMode_SEARCH_MODE_VECTOR.Enum()} // it has no fallback
	got := ok(ask(env.Context(), env.ada, req))(env)
	if len(got.said) == 0 || !strings.Contains(got.end.GetMessage(), "could not be searched for all") {
		env.Errorf("the answer is %v, and its end %v", got.said, got.end)
	}
}

func (env attachmentEnv) aFileWithoutWordsIsAnswered() {
	env.configure(&v1.ReviewSettings{AnswerLog: logNamed})
	send := func(files ...*v1.Attachment) (streamedAnswer, error) {
		return ask(env.Context(), env.ada, &v1.AskRequest{KnowledgeBase: "handbook", Attachments: files})
	}

	env.wantCited(ok(send(hotelBill()...))(env), hotelRule, hotelClause)
	env.wantItems(env.admin, reviewLogged, 0)

	env.writeSQL("NONE")
	got := ok(send(expenses(400)...))(env)
	if got.end.GetPartial() || !strings.Contains(lastPrompt(env.model), "sum 80200") {
		env.Errorf("the end is %v after the prompt %s", got.end, lastPrompt(env.model))
	}

	broken := &v1.Attachment{Name: "a.bin", Content: make([]byte, 100), BestEffort: true, Current: true}
	got = ok(send(broken))(env)
	if !strings.Contains(got.said[0].GetText(), "could not read") || !strings.Contains(got.end.GetMessage(), "a.bin") {
		env.Errorf("the answer is %v, and its end %v", got.said, got.end)
	}

	_, err := send()
	env.wantReason("neither words nor a file", err, apierror.ReasonRequestInvalid)
	_, err = send(&v1.Attachment{Name: "earlier.txt", Text: hotelClause, BestEffort: true})
	env.wantReason("only an earlier file", err, apierror.ReasonRequestInvalid)
}

func (env attachmentEnv) partsEndWithOneConclusion() {
	const verdict = "So the contract does not fit."
	finding := regexp.MustCompile(`passage (\d+): finding in part \d+\n` + laptopClause)
	conclude := func(then llmtest.Handler) {
		env.model.SetHandler(func(w http.ResponseWriter, r *http.Request, q llmtest.Request) {
			if finding.MatchString(q.Prompt()) {
				then(w, r, q)
				return
			}
			citeFacts(w, r, q)
		})
	}

	conclude(func(w http.ResponseWriter, _ *http.Request, q llmtest.Request) {
		llmtest.Whole(w, fmt.Sprintf("%s [%s]", verdict, finding.FindStringSubmatch(q.Prompt())[1]))
	})
	got, _ := env.answer(&v1.AskRequest{Attachments: longContract(100)})
	last := got.said[len(got.said)-1]
	cited := got.found.GetHits()[last.GetCitations()[0].GetHit()-1]
	if last.GetText() != "\n\n"+verdict || !strings.Contains(cited.GetText(), laptopClause) || got.end.GetPartial() {
		env.Errorf("the answer ends with %v, which cites %v: %v", last, cited, got.end)
	}

	conclude(llmtest.RejectWith(http.StatusBadRequest, "{}"))
	got, _ = env.answer(&v1.AskRequest{Attachments: longContract(100)})
	env.wantCited(got, hotelRule, hotelClause, laptopClause)
	if !got.end.GetPartial() || !strings.Contains(got.end.GetMessage(), "no conclusion") {
		env.Errorf("without a conclusion, the end is %v", got.end)
	}

	if _, prompts := env.answer(&v1.AskRequest{Attachments: hotelBill()}); len(prompts) != 1 {
		env.Errorf("a short file takes %d calls", len(prompts))
	}
}
