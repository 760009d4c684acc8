package conversation

import (
	"slices"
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
	// unsupported is the type of a part that is neither text, a file, nor a picture with its content.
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
	earlier, question := dialog[:len(dialog)-1], dialog[len(dialog)-1]
	for _, f := range question.files {
		if f.err != nil {
			return nil, f.err
		}
	}

	for _, p := range slices.Concat(system, earlier) {
		out = append(out, p.attachments(true)...)
	}
	return slices.Concat(out, question.attachments(false), excerptsFor(question, system)), nil
}

// excerptsFor returns the excerpts of a request, and marks those whose files came with the question.
func excerptsFor(question parts, system []parts) (out []*v1.Attachment) {
	for _, p := range system {
		out = append(out, p.excerpts.attachments...)
	}
	out = append(out, question.excerpts.attachments...)

	// Without words, the message is about its files, so it needs some. The answer names those that have no text.
	listed, hasWords := question.excerpts.listed, strings.TrimSpace(question.words) != ""
	for _, name := range listed {
		hasText := slices.ContainsFunc(out, func(a *v1.Attachment) bool { return a.GetName() == name })
		if !hasWords && !hasText {
			out = append(out, &v1.Attachment{Name: name, BestEffort: true})
		}
	}

	for _, a := range out {
		a.Current = slices.Contains(listed, a.GetName()) || !hasWords && len(listed) == 0
	}
	return out
}

func (p parts) attachments(isBestEffort bool) (out []*v1.Attachment) {
	for _, f := range p.files {
		out = append(out, f.attachment(isBestEffort))
	}
	return out
}
