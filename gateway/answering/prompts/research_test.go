package prompts

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/internal/answercheck"
	"granary.dev/granary/internal/llm"
	"granary.dev/granary/internal/llm/llmtest"
)

// recordingBox returns one new passage for each call.
type recordingBox struct{ calls []string }

func (*recordingBox) Tools() []llm.Tool { return []llm.Tool{{Name: "query"}} }

func (*recordingBox) Passage(i int) answercheck.Passage {
	return answercheck.Passage{Text: fmt.Sprint("fact ", i)}
}

func (b *recordingBox) Call(_ context.Context, name string, arguments []byte, _ int) ([]int, string, error) {
	b.calls = append(b.calls, name+string(arguments))
	return []int{len(b.calls) - 1}, "", nil
}

func TestToolCallsAreReadAsServersSendThem_L6(t *testing.T) {
	const a, b = `"function":{"name":"query","arguments":"{\"a\":1}"}`, `"function":{"name":"query","arguments":"{\"b\":2}"}`
	const signature = `"extra_content":{"google":{"thought_signature":"s"}}`
	for form, deltas := range map[string][]string{
		"interleaved fragments": {`{"index":0,"id":"x","function":{"name":"query","arguments":"{\"a\""}}`, `{"index":1,"id":"y",` + b + `}`, `{"index":0,"function":{"arguments":":1}"}}`},
		"one index for all":     {`{"index":0,"id":"x",` + a + `}`, `{"index":0,"id":"y",` + b + `}`},
		"no index and no id":    {`{"id":"",` + a + `}`, `{` + signature + `}`, `{"id":"",` + b + `}`},
		"counted from 1":        {`{"index":1,"id":"x","function":{"name":"query","arguments":"{}"}}`, `{"index":1,"function":{"arguments":"{\"a\":1}"}}`, `{"index":2,"id":"x",` + b + `}`},
		"objects":               {`{"function":{"name":"query","arguments":{"a":1}}},{"function":{"name":"query","arguments":{"b":2}}}`},
	} {
		s, box := llmtest.Start(t, ""), &recordingBox{}
		s.SetHandler(func(w http.ResponseWriter, _ *http.Request, q llmtest.Request) {
			if len(q.Messages) > 2 {
				llmtest.Whole(w, "DONE [1][9]")
				return
			}
			llmtest.Begin(w)
			for _, d := range deltas {
				llmtest.Event(w, `{"choices":[{"delta":{"content":null,"tool_calls":[`+d+`]}}]}`)
			}
			llmtest.End(w)
		})
		found, err := writer(t, s).Research(t.Context(), Question{Text: "Why?"}, box)
		if err != nil || found.Limit != "" || !slices.Equal(found.Passages, []int{0, 1}) ||
			!slices.Equal(box.calls, []string{`query{"a":1}`, `query{"b":2}`}) {
			t.Fatalf("%s: %+v after %q: %v", form, found, box.calls, err)
		}
		m := s.Requests()[1].Messages
		if calls := m[2].ToolCalls; calls[0].ID == calls[1].ID || m[3].ToolCallID != calls[0].ID ||
			m[4].ToolCallID != calls[1].ID ||
			strings.Contains(fmt.Sprint(deltas), signature) != (calls[0].Extra != nil) {
			t.Errorf("%s: sent back %+v", form, m[2:])
		}
	}
}

func TestAModelWithoutToolCallsWritesQueries_L6(t *testing.T) {
	for _, status := range []int{http.StatusBadRequest, http.StatusInternalServerError, http.StatusOK} {
		s, box := llmtest.Start(t, ""), &recordingBox{}
		s.SetHandler(func(w http.ResponseWriter, _ *http.Request, q llmtest.Request) {
			if q.Tools != nil && status != http.StatusOK {
				http.Error(w, `{"error":{"message":"no tools"}}`, status)
				return
			}
			llmtest.Whole(w, `Passage [1] lacks this: ["the owner"]`)
		})
		var log strings.Builder
		found, err := writer(t, s, logTo(&log)).Research(t.Context(), Question{Text: "Why?"}, box)
		if err != nil || found.Limit != "" || !slices.Equal(box.calls, []string{`query{"query":"the owner"}`}) {
			t.Errorf("status %d: %+v after %q: %v", status, found, box.calls, err)
		}

		cause := fmt.Sprint("status ", status)
		if status == http.StatusOK {
			cause = "made no tool call"
		}
		if !found.Fallback.Partial || !strings.Contains(found.Fallback.Message, cause) ||
			!strings.Contains(log.String(), cause) {
			t.Errorf("status %d: reported %+v, and logged %s", status, found.Fallback, &log)
		}
	}
}

func TestResearchEndsAtItsTimeLimit_L6(t *testing.T) {
	s := llmtest.Start(t, "")
	s.SetHandler(func(w http.ResponseWriter, r *http.Request, _ llmtest.Request) {
		llmtest.Begin(w)
		<-r.Context().Done()
	})
	w := writer(t, s, func(c *llm.Config) { c.ResearchTimeout = 20 * time.Millisecond })
	if found, err := w.Research(
		t.Context(),
		Question{Passages: make([]answercheck.Passage, 1)},
		&recordingBox{},
	); err != nil || found.Limit != LimitTime ||
		len(found.Passages) != 1 {
		t.Errorf("%+v, %v", found, err)
	}
}

func TestAModelThatRepeatsThePromptEndsTheResearch_L6(t *testing.T) {
	s := llmtest.Start(t, "")
	s.SetHandler(func(w http.ResponseWriter, r *http.Request, q llmtest.Request) {
		llmtest.Begin(w)
		llmtest.Piece(w, q.Messages[1].Content[:40])
		<-r.Context().Done()
	})
	found, err := writer(
		t,
		s,
	).Research(
		t.Context(),
		Question{Passages: make([]answercheck.Passage, 1)},
		&recordingBox{},
	)
	if err != nil || found.Limit != LimitFormat {
		t.Errorf("%+v, %v", found, err)
	}
}

func TestAPassageMovesOnWhenItsFirstResultIsShortened_L6(t *testing.T) {
	passage := renderedPassage{whole: "whole text. ", short: "start. ", reference: "see above. "}
	filler := renderedPassage{index: 1, whole: strings.Repeat("x", 100)}

	var tr transcript
	tr.addResult(llm.Message{Role: "user"}, []renderedPassage{passage, filler}, "Why?")
	tr.messages = append(tr.messages, llm.Message{Role: "assistant", ToolCalls: make([]llm.ToolCall, 1)})
	tr.addResult(llm.Message{Role: "tool"}, []renderedPassage{passage}, "")

	if !tr.fit(200) || tr.messages[2].Content != passage.reference {
		t.Errorf("with room: %+v", tr.messages)
	}
	if !tr.fit(50) || tr.messages[0].Content != "Why?" || tr.messages[2].Content != passage.whole {
		t.Errorf("without room: %+v", tr.messages)
	}
}

func TestConclusionsLoseOnlyTheWordThatEndsTheResearch_L6(t *testing.T) {
	for reply, want := range map[string]string{
		`DONE "Orion" owns it.`:    `"Orion" owns it.`,
		"**DONE:** **Orion** does": "**Orion** does",
		"DONE. .5 of it is left":   ".5 of it is left",
	} {
		var r research
		r.note(reply, true)
		if len(r.notes) != 1 || strings.TrimSpace(r.notes[0]) != want {
			t.Errorf("%q: noted %q", reply, r.notes)
		}
	}
}

func TestL6_CodeInAResearchersNoteIsNotRenumbered(t *testing.T) {
	r := research{mark: "MARK", Findings: Findings{Passages: []int{1}}}
	if got := r.renumber("Use `argv[2]` [2]. <[9]s>"); got != "Use `argv[2]` [1]. <\u2060s>" {
		t.Errorf("got %q", got)
	}
}
