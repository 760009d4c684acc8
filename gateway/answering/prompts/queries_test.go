package prompts

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/gateway/evidence"
	"granary.dev/granary/internal/llm"
	"granary.dev/granary/internal/llm/llmtest"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// conversation returns the last question, with the others as its history.
func conversation(questions ...string) Question {
	q := Question{Text: questions[len(questions)-1]}
	for _, earlier := range questions[:len(questions)-1] {
		q.History = append(q.History, &v1.Turn{Question: earlier, Answer: "It is so."})
	}
	return q
}

func TestL3_RulesDeriveQueries(t *testing.T) {
	for _, c := range []struct{ questions, want string }{
		{"When is the office open?", ""},
		{"Thanks!", ""},
		{"Is salt and pepper free?", ""},
		{"Is it open between 8 and 9?", ""},
		{"Hello, sorry for the noise. Could you please tell me where visitors park? Thank you very much!", "where visitors park?"},
		{"When does the canteen open?|And on Sundays?", "When does the canteen open? And on Sundays?"},
		{"Who runs it?|Where can visitors park cars?", "Who runs it? Where can visitors park cars? Where can visitors park cars?"},
		{"Who runs the old gym?|When does the canteen open?|On Monday?|And Friday?|And Sunday?",
			"When does the canteen open? And Friday? And Sunday?|When does the canteen open? And Sunday?"},
		{"食堂は何時に開きますか？|月曜日は？|日曜日は？", "食堂は何時に開きますか？ 月曜日は？ 日曜日は？|食堂は何時に開きますか？ 日曜日は？"},
		{"Who runs the Bonn depot?|What is the rent there?|How many gates?",
			"Who runs the Bonn depot? What is the rent there? How many gates?|Who runs the Bonn depot? How many gates?"},
		{"Who runs the Bonn depot?|Is there a canteen in Ulm?|Since when?", "Is there a canteen in Ulm? Since when?"},
		{"Where do I park? Who has the key?", "Where do I park|Who has the key?"},
		{"Where do I park, and who has the key?", "Where do I park|who has the key?"},
		{"What is the difference between sick leave and parental leave?", "sick leave|parental leave?"},
		{"Where do I park, and can I charge there?", "Where do I park|can I charge there?"},
		{"Who has a car, and can drive?", ""},
		{"A? B? C? D? E?", "A|B|C"},
	} {
		if got := strings.Join(ruleQueries(conversation(strings.Split(c.questions, "|")...)), "|"); got != c.want {
			t.Errorf("%s: %q, want %q", c.questions, got, c.want)
		}
	}
}

func TestL3_TheModelRewritesFollowUpsAndRulesTakeOver(t *testing.T) {
	const byRules = "When does the canteen open? And on Sundays?"
	q := conversation("When does the canteen open?", "And on Sundays?")
	s := llmtest.Start(t, "")
	w := writer(t, s, func(c *llm.Config) { c.RewriteTimeout, c.MaxTokens = time.Hour, llm.DefaultMaxTokens })
	for output, want := range map[string][]string{
		`["canteen hours on Sundays"]`:                     {"canteen hours on Sundays", byRules},
		"```json\n{\"queries\": [\"a\", \"\", \"A!\"]}```": {"a", byRules},
		`Perhaps ["x"].</think>["a", "b", "c", "d"]`:       {"a", "b", "c"},
		`<think>Perhaps ["x"]`:                             {byRules},
		"It opens at nine [1].":                            {byRules},
		`["a", `:                                           {byRules},
	} {
		s.Say(output)
		q.Usage = &llm.Usage{}
		if plan := w.Plan(t.Context(), q); !slices.Equal(plan.Queries, want) || q.Usage.Output != 12 {
			t.Errorf("%s: %+v, want %q", output, plan, want)
		}
	}
	if prompt := s.Requests()[0].Prompt(); !strings.Contains(prompt,
		"Question: When does the canteen open?") || !strings.Contains(prompt, "Last question: And on Sundays?") {
		t.Errorf("the prompt is %s", prompt)
	}

	calls := len(s.Requests())
	w.Plan(t.Context(), conversation("When does the canteen open?"))
	writer(t, s, func(c *llm.Config) { c.RulesOnly = true }).Plan(t.Context(), q)
	if len(s.Requests()) != calls {
		t.Error("the model was called for a plain question, or with RulesOnly")
	}

	// Rewriting is suspended for a model that keeps running out of tokens.
	s.SetHandler(func(w http.ResponseWriter, _ *http.Request, _ llmtest.Request) {
		llmtest.Begin(w)
		llmtest.Event(w, `{"choices":[{"delta":{},"finish_reason":"length"}]}`)
	})
	for range maxSlowCalls + 2 {
		if plan := w.Plan(t.Context(), q); !slices.Equal(plan.Queries, []string{byRules}) {
			t.Errorf("out of tokens: %q", plan.Queries)
		}
	}
	if got := len(s.Requests()) - calls; got != maxSlowCalls {
		t.Errorf("%d calls of a model that runs out of tokens", got)
	}

	s.SetHandler(func(_ http.ResponseWriter, r *http.Request, _ llmtest.Request) { <-r.Context().Done() })
	if plan := writer(
		t,
		s,
		func(c *llm.Config) { c.RewriteTimeout = time.Millisecond },
	).Plan(
		t.Context(),
		q,
	); !slices.Equal(
		plan.Queries,
		[]string{byRules},
	) {
		t.Errorf("a model that stalls: %q", plan.Queries)
	}
}

func FuzzQueries(f *testing.F) {
	f.Add("Hi! Compare a with b? And how？c", "And d?", `</think>["e"]`)
	f.Fuzz(func(t *testing.T, question, earlier, output string) {
		queries := distinctQueries(
			question,
			append(ruleQueries(conversation(earlier, question)), parseQueries(output)...),
		)
		if len(queries) > MaxQueries ||
			slices.ContainsFunc(queries, func(q string) bool { return q == "" || len(q) > 4*maxQueryBytes }) {
			t.Errorf("%q", queries)
		}
	})
}

func TestTheModelNamesTheIntentThatRulesMayMiss_L6(t *testing.T) {
	day := func(d int) time.Time { return time.Date(2026, 12, d, 0, 0, 0, 0, time.UTC) }
	s := llmtest.Start(t, "")
	w := writer(t, s, func(c *llm.Config) { c.RewriteTimeout = time.Hour })

	for _, c := range []struct {
		question, reply string
		want            evidence.Intent
	}{
		{"总结一下员工手册", `{"task": "Summary", "subject": "员工手册"}`, evidence.Intent{Summary: true, Subject: "员工手册"}},
		{"Was steht auf Seite 14?", `{"queries": ["a"], "page": "14", "from": "gestern"}`, evidence.Intent{Page: 14}},
		{"What happened last week?", `{"from": "2026-12-21", "to": "2026-12-27"}`, evidence.Intent{From: day(21), To: day(27)}},
		{"What is new since Monday?", `{"from": "2026-12-28"}`, evidence.Intent{From: day(28), To: day(30)}},
		{"Wo kann ich parken?", `{"queries": ["parken"]}`, evidence.Intent{}},
		{"Wo kann ich parken?", `["parken"]`, evidence.Intent{Unknown: true}},
		{"Where can I park?", `{"task": "count"}`, evidence.Intent{}}, // the model is not asked
	} {
		s.Say(c.reply)
		plan := w.Plan(t.Context(), Question{Text: c.question, Today: day(30)})
		if plan.Intent != c.want || plan.Fallback.Message != "" {
			t.Errorf("%s: %+v, want %+v", c.question, plan, c.want)
		}
	}
}
