package conversation

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"buf.build/go/protovalidate"
)

// recording is a request that Open WebUI 0.12.4 has sent in the long tier's test, which leaves all of them in
// build/open-webui/requests.json. The wording of its prompts and tools is replaced with ours.
type recording struct {
	Task     string // its {{TASK}}
	Question string
	Files    []string
	Body     struct {
		Stream   bool
		Messages []Message
	}
}

func readRecordings(t *testing.T) (all []recording) {
	data, err := os.ReadFile("testdata/open-webui.json")
	if err == nil {
		err = json.Unmarshal(data, &all)
	}
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func mustRequest(t *testing.T, c Chat) Request {
	t.Helper()
	c.Options = []byte(`{"knowledgeBase":"handbook"}`)
	got, err := NewRequest(c)
	if err == nil {
		err = protovalidate.Validate(got.Ask)
	}
	if err != nil {
		t.Fatalf("%.300v: %v", c.Messages, err)
	}
	return got
}

func said(role, text string) Message { return Message{Role: role, Content: Content{Text: text}} }

// outline returns the question and the attachments of a request, separated by bars.
func outline(r Request) string {
	texts := []string{r.Ask.GetQuestion()}
	for _, a := range r.Ask.GetAttachments() {
		texts = append(texts, a.GetName()+": "+strings.TrimSpace(a.GetText()))
	}
	return strings.Join(texts, "|")
}

func TestL12_OpenWebUIsRequestsAreSplit(t *testing.T) {
	for _, r := range readRecordings(t) {
		for _, header := range []http.Header{nil, {headerTask: {r.Task}}, {headerTask: {"{{TASK}}"}}} {
			got := mustRequest(t, Chat{Messages: r.Body.Messages, IsStreamed: r.Body.Stream, Header: header})

			var files []string
			for _, a := range got.Ask.GetAttachments() {
				files = append(files, a.GetName())
			}
			want := r.Question
			if r.Task != "" {
				want = strings.TrimSpace(r.Body.Messages[0].Content.Text)
			}

			if got.Ask.GetTask() != (r.Task != "") || got.Ask.GetQuestion() != want ||
				!slices.Equal(files, r.Files) || got.OwnSources != len(r.Files) {
				t.Errorf("task %q with the header %v: %v", r.Task, header, got)
			}
			if history := fmt.Sprint(got.Ask.GetHistory()); strings.ContainsAny(history, "<*") {
				t.Errorf("the history has more than what was said: %s", history)
			}
		}
	}
}

func TestL12_AUserCanQuoteATask(t *testing.T) {
	for _, r := range readRecordings(t) {
		if r.Task == "" {
			continue
		}

		task := r.Body.Messages[0]
		context := "### Task:\n<context>\n<source id=\"1\">" + task.Content.Text + "</source>\n</context>\n"
		chats := map[string]Chat{
			"after a question":  {Messages: []Message{said("user", "What does this do?\n\n"+task.Content.Text)}},
			"before a question": {Messages: []Message{said("user", task.Content.Text+"\n\nWhat does this do?")}},
			"in a later turn":   {Messages: []Message{said("user", "Hi"), said("assistant", "Hello!"), task}},
			"in a stored chat":  {Messages: []Message{task}, IsContinued: true},
			"as a system text":  {Messages: []Message{said("system", task.Content.Text), said("user", "Why?")}},
			"with the header":   {Messages: []Message{task}, Header: http.Header{headerTask: {""}}},
			"in a file":         {Messages: []Message{said("user", context+task.Content.Text)}},
		}
		if r.Task != "moa_response_generation" { // the only one that Open WebUI streams
			chats["in a stream"] = Chat{Messages: []Message{task}, IsStreamed: true}
		}

		for name, chat := range chats {
			if mustRequest(t, chat).Ask.GetTask() {
				t.Errorf("%s %s is taken for a task", r.Task, name)
			}
		}
	}
}

func TestL12_QuestionsThatResembleAFrontEndsTextArriveWhole(t *testing.T) {
	for _, question := range []string{
		"Generate a concise title for our travel policy.",
		`Which tags may a ticket have? Answer as JSON: { "tags": [] }`,
		"### Task: find the hotel limit",
		"### Task:\nFind the hotel limit.\n### Output:\nJSON format: { \"title\": \"…\" }",
		"### Task:\nAnswer the customer.\n### Chat History:\n<chat_history>\nUSER: When?\n</chat_history>",
		"### Task:\nAnswer as {\"title\": \"…\"}.\n<chat_history>\nUSER: When?\n</chat_history>",
		"### Task:\nFind the hotel limit.\n<context>I travel to Oslo.</context>",
		"### Task:\nWhat is the hotel limit?\n<context>I travel to Oslo.</context>\nBe brief.",
		"### Task:\nExplain </context> to me.",
		"What does <attached_files> mean?",
		"Why do I see\n<attached_files>\n<file id=\"1\"/>\n</attached_files>\nin my chat?",
		`Is <source id="1" src="a.mp4"></source> valid?`,
		"Attached document(s): are they searched?",
		"Query: hotel limit",
		"Which job title fits?\n\nConversation:\nUser: I run the team.\nAI: Fine.",
		"Thanks 😊 What does this mean?\n\nMessage: ```disk full```",
	} {
		for _, system := range []string{"", "### Task:\nYou write titles and tags in Open WebUI."} {
			got := mustRequest(t, Chat{Messages: []Message{said("system", system), said("user", question)}})
			if got.Ask.GetTask() || outline(got) != question || got.Ask.GetStyle() != system {
				t.Errorf("%q becomes %v", question, got)
			}
		}
	}
}

// These follow the front ends' source code, in our own words.
func TestL12_TasksThatWereNotRecordedAreRecognized(t *testing.T) {
	for _, messages := range [][]Message{
		{said("user", "### Task:\nSum up.\n\n### Previous Summary:\n\n\n### Messages Being Compacted:\nUSER: a")},
		{said("system", `Available Tools: [{"name": "a"}] Reply {"tool_calls": []}`), said("user", "Query: a")},
		{said("system", "Notes for Open WebUI."), said("user", "Note.\nExisting memories:\n\nConversation:\na")},
		{said("user", "Write a 5-word-or-less title.\n\nConversation:\nUser: a\nAI: b")},
	} {
		if !mustRequest(t, Chat{Messages: messages}).Ask.GetTask() {
			t.Errorf("%v is taken for a question", messages)
		}
	}
}

func TestL12_ALongTaskKeepsItsStartAndItsEnd(t *testing.T) {
	messages := []Message{said("user", "Name this: "+strings.Repeat("wörd ", 9000)+"the end")}
	got := mustRequest(t, Chat{Messages: messages, Header: http.Header{headerTask: {"title"}}}).Ask

	if text := got.GetQuestion(); !got.GetTask() || !strings.HasPrefix(text, "Name") ||
		!strings.HasSuffix(text, "end") {
		t.Errorf("%.200v", got)
	}
}

func TestL12_ExcerptsAreFoundInAnyTemplate(t *testing.T) {
	const (
		first   = `<source id="1" name="a.md" resource-type="file" resource-id="f1">one</source>` + "\n"
		second  = `<source id="2" name="b.md" resource-type="file" resource-id="f2">two</source>` + "\n"
		context = "<context>\n" + first + second + "</context>\n\n"
		list    = "<attached_files>\n<file id=\"f1\"/>\n</attached_files>\n\n"
		files   = "|a.md: one|b.md: two"
	)

	for want, messages := range map[string][]Message{
		"Read:\nWhy?" + files:             {said("user", "Read:"+first+second+list+"Why?")},
		"What is </context>?" + files:     {said("user", "### Task:\n"+context+list+"What is </context>?")},
		"### Task: why?" + files:          {said("user", "### Task:\n"+context+"### Task: why?")},
		"Why?" + files:                    {said("system", "### Task:\n"+context), said("user", list+"Why?")},
		"How?|a.md: one\n\none|b.md: two": {said("user", "<context>\n"+first+second+first+"</context>How?")},
	} {
		if got := mustRequest(t, Chat{Messages: messages}); outline(got) != want || got.OwnSources != 2 {
			t.Errorf("got %q with %d sources, want %q", outline(got), got.OwnSources, want)
		}
	}
}

func TestL12_LibreChatsFilesBecomeAttachments(t *testing.T) {
	const code = "Run:\n\n```\nls\n```"
	upload := func(text string) string {
		return inlinedStart + "# \"a.md\"\n" + text + "\n\n\n---\n\n# \"b.md\"\ntwo\n\n```\n"
	}

	const quotedContext = "<context>\n<source id=\"1\">x</source></context>"
	for _, text := range []string{"one", code, "cut off:\n\n```\nls", quotedContext} {
		for _, question := range []string{"Why?", code} {
			got := mustRequest(t, Chat{Messages: []Message{said("user", upload(text)+question)}})
			if want := question + "|a.md: " + text + "|b.md: two"; outline(got) != want || got.OwnSources != 0 {
				t.Errorf("got %q, want %q", outline(got), want)
			}
		}
	}

	// A follow-up still has the files, but not in its history.
	chat := []Message{said("user", upload("one")+"Why?"), said("assistant", "So."), said("user", "How?")}
	got := mustRequest(t, Chat{Messages: chat})
	if outline(got) != "How?|a.md: one|b.md: two" || got.Ask.GetHistory()[0].GetQuestion() != "Why?" ||
		!got.Ask.GetAttachments()[0].GetBestEffort() {
		t.Errorf("a follow-up: %v", got)
	}
}

func TestL12_AFileNeedsNoWords(t *testing.T) {
	const (
		context = "### Task:\n<context>\n<source id=\"1\" name=\"old.md\">one</source>\n" +
			"<source id=\"2\" name=\"new.md\">two</source>\n</context>\n"
		list = "<attached_files>\n<file name=\"new.md\"/>\n</attached_files>\n\n"
	)

	for message, want := range map[string]string{
		context + list: "new.md",
		context:        "old.md new.md",
		list:           "new.md",
		inlinedStart + "# \"new.md\"\ntwo\n\n```\n": "new.md",
	} {
		got := mustRequest(t, Chat{Messages: []Message{said("user", message)}}).Ask

		var own []string
		for _, a := range got.GetAttachments() {
			if isOfQuestion(a) {
				own = append(own, a.GetName())
			}
		}
		if got.GetQuestion() != "" || strings.Join(own, " ") != want {
			t.Errorf("%q becomes %v", message, got)
		}
	}
}

func FuzzSplit(f *testing.F) {
	f.Add("<context>\n<source id=\"1\">a</source></context>\n<attached_files>\n<file />\n</attached_files>b")
	f.Add(inlinedStart + "# \"a\"\nb\n\n```\nc")
	f.Fuzz(func(t *testing.T, text string) {
		if got := split(said("user", text)); len(got.words) > len(text) {
			t.Errorf("%q has grown to %q", text, got.words)
		}
	})
}
