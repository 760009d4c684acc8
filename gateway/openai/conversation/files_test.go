package conversation

import (
	"fmt"
	"strings"
	"testing"

	"granary.dev/granary/gateway/openai/wire"
)

func TestL11_OnlyTheFilesOfTheQuestionCanFailIt(t *testing.T) {
	const bad = `{"role":"user","content":[{"type":"text","text":"Why?"},{"type":"file","file":{"file_data":"%%"}}]}`
	const good = `{"role":"user","content":[{"type":"text","text":"Why?"},{"type":"input_file","file_data":"aGk="}]}`

	if _, err := parse("[" + good + "," + bad + "]"); err == nil || wire.ErrorOf(err).Param != "file_data" {
		t.Errorf("a bad file in the question: %v", err)
	}

	got, err := parse("[" + bad + "," + good + "]")
	files := got.GetAttachments()
	if len(files) != 2 || !files[0].GetBestEffort() || files[1].GetBestEffort() ||
		string(files[1].GetContent()) != "hi" {
		t.Errorf("a bad file before the question: %v, %v", got, err)
	}
}

func TestL12_APictureBecomesAnAttachment(t *testing.T) {
	for _, part := range []string{
		`{"type":"image_url","image_url":{"url":"data:image/png;base64,aGk="}}`,
		`{"type":"input_image","image_url":"data:image/png;base64,aGk="}`,
	} {
		got, err := parse(`[{"role":"user","content":[` + part + `]}]`)
		files := got.GetAttachments()
		if len(files) != 1 || string(files[0].GetContent()) != "hi" || files[0].GetMediaType() != "image/png" {
			t.Errorf("%s: %v, %v", part, got, err)
		}
	}
}

func TestL11_OpenWebUIsContextBecomesAttachments(t *testing.T) {
	const sources = "<context>\n" +
		`<source id="1" name="a.pdf">one</source>` + "\n" +
		`<source id="2" name="b.xml"><source>x</source> two</source>` + "\n" +
		`<source id="1" name="a.pdf">three</source>` + "\n</context>\n"
	const files = "|a.pdf: one\n\nthree|b.xml: <source>x</source> two"

	for message, want := range map[string]string{
		"### Task:\nCite each <source id=\"1\">.\n" + sources + "Why?": "Why?" + files,
		"Nutze dies: " + sources + "Why?":                              "Nutze dies: \nWhy?" + files,
		"### Task:\n<context>plain</context>Why?":                      "Why?|attachment: plain",
		"### Task:\n<context>\n</context>Why?":                         "Why?",
		"Is <context>x</context> valid XML?":                           "Is <context>x</context> valid XML?",
	} {
		req, err := parse(fmt.Sprintf(`[{"role":"user","content":%q}]`, message))
		got := []string{req.GetQuestion()}
		for _, a := range req.GetAttachments() {
			got = append(got, a.GetName()+": "+a.GetText())
		}
		if strings.Join(got, "|") != want {
			t.Errorf("%q becomes %q, %v", message, got, err)
		}
	}
}
