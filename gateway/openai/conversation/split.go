package conversation

import (
	"strings"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// parts is a message, split into what its author wrote and what the front end has put around that.
type parts struct {
	role  string
	words string

	// files belong to this message. The front end repeats them with it in every later request.
	files []*file
	// excerpts are from all files of the chat, and were chosen for the request that had this message last.
	excerpts excerpts
	// unsupported is the type of a part that is neither text nor a file.
	unsupported string
}

// split is the only step that looks for a front end's text in a message. Everything after it sees only the parts.
func split(m Message) parts {
	p := parts{role: m.Role, words: m.Content.Text, files: m.Content.files, unsupported: m.Content.unsupported}
	if m.Role == "assistant" {
		p.words, _, _ = strings.Cut(p.words, SourcesHeading)
		return p
	}

	// The outer wrapper goes first, because a file may quote the other front end's.
	if !strings.HasPrefix(p.words, inlinedStart) {
		p.words, p.excerpts = cutExcerpts(p.words)
	}
	words, inlined := cutInlinedFiles(p.words)
	p.words, p.files = words, append(inlined, p.files...)
	return p
}

// splitChat splits the system messages, and those of the user and the assistant. It drops others, such as tool calls.
func splitChat(messages []Message) (system, dialog []parts) {
	for _, m := range messages {
		switch {
		case m.isSystem():
			system = append(system, split(m))
		case m.isDialog():
			dialog = append(dialog, split(m))
		}
	}
	return system, dialog
}

// attachmentsOf returns the files of a chat whose last message is the question. Only those of the question can fail it.
func attachmentsOf(system, dialog []parts) (out []*v1.Attachment, _ error) {
	for _, p := range system {
		out = append(out, p.attachments(true)...)
		out = append(out, p.excerpts.attachments...)
	}

	question := dialog[len(dialog)-1]
	for _, p := range dialog[:len(dialog)-1] {
		out = append(out, p.attachments(true)...)
	}
	for _, f := range question.files {
		if f.err != nil {
			return nil, f.err
		}
	}
	out = append(out, question.attachments(false)...)
	return append(out, question.excerpts.attachments...), nil
}

func (p parts) attachments(isBestEffort bool) (out []*v1.Attachment) {
	for _, f := range p.files {
		out = append(out, f.attachment(isBestEffort))
	}
	return out
}
