package conversation

import (
	"encoding/json"
	"strings"
	"testing"

	"buf.build/go/protovalidate"

	"granary.dev/granary/gateway/openai/wire"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

func parse(chat string) (*v1.AskRequest, error) {
	var messages []Message
	if err := json.Unmarshal([]byte(chat), &messages); err != nil {
		return nil, err
	}
	got, err := NewRequest(Chat{Messages: messages, Param: "messages", Options: []byte(`{"knowledgeBase":"handbook"}`)})
	return got.Ask, err
}

const picture = `{"type":"image_url","image_url":{"url":"https://example.com/a.png"}}`

func TestL3_WhatFrontEndsSendBecomesAValidRequest(t *testing.T) {
	long := strings.Repeat("wörd ", 15000)
	for name, c := range map[string]struct {
		chat, question, style string
		turns                 int
	}{
		"a long system prompt":      {`[{"role":"system","content":"Be brief. ` + long + `"},{"role":"user","content":"When?"}]`, "When?", "Be brief. ", 0},
		"a system prompt last":      {`[{"role":"user","content":"When?"},{"role":"developer","content":"Be brief."}]`, "When?", "Be brief.", 0},
		"an earlier picture":        {`[{"role":"user","content":[` + picture + `]},{"role":"assistant","content":null},{"role":"user","content":"When?"}]`, "When?", "", 1},
		"a rejected picture":        {`[{"role":"user","content":[` + picture + `]},{"role":"user","content":"When?"}]`, "\nWhen?", "", 0},
		"long earlier turns":        {`[{"role":"user","content":"` + long + `"},{"role":"assistant","content":"` + long + `"},{"role":"user","content":"When?"}]`, "When?", "", 1},
		"many turns":                {`[` + strings.Repeat(`{"role":"user","content":"a"},{"role":"assistant","content":"b"},`, 300) + `{"role":"user","content":"When?"}]`, "When?", "", 199},
		"tool calls":                {`[{"type":"file_search_call"},{"role":"tool","content":"x"},{"role":"user","content":[{"type":"input_text","text":"When?"}]}]`, "When?", "", 0},
		"attached files":            {`[{"role":"user","content":"### Task:\nUse this.\n<context>` + long + `</context>\n\nWhen?"}]`, "When?", "", 0},
		"attached files, old style": {`[{"role":"user","content":"### Task:\n<context>x</context>\n<user_query>\nWhen?\n</user_query>\nWhen?"}]`, "When?", "", 0},
		"a question about the tag":  {`[{"role":"user","content":"What does </context> mean?"}]`, "What does </context> mean?", "", 0},
	} {
		got, err := parse(c.chat)
		if err == nil {
			err = protovalidate.Validate(got)
		}
		if err != nil || got.GetQuestion() != c.question || !strings.HasPrefix(got.GetStyle(), c.style) ||
			len(got.GetHistory()) != c.turns {
			t.Errorf("%s: %.200v, %v", name, got, err)
		}
	}
	got, err := parse(`[{"role":"user","content":"First ` + long + ` last?"}]`)
	if q := got.GetQuestion(); err != nil || len(q) > maxTextBytes || !strings.HasPrefix(q,
		"First ") || !strings.HasSuffix(q, " last?") {
		t.Errorf("a long question has %d bytes, %v", len(q), err)
	}
	for _, chat := range []string{`[]`, `[{"role":"user","content":" "}]`, `[{"role":"user","content":"a"},{"role":"assistant","content":"b"}]`,
		`[{"role":"user","content":[{"type":"text","text":"What is this?"},` + picture + `]}]`} {
		if _, err := parse(chat); err == nil || wire.ErrorOf(err).Param != "messages" {
			t.Errorf("%s: %v", chat, err)
		}
	}
}
