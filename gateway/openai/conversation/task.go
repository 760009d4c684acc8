package conversation

import (
	"net/http"
	"strings"

	"granary.dev/granary/internal/clip"
	"granary.dev/granary/internal/lazyregexp"
)

// A task is a request that a front end makes for itself, such as for a title, tags, follow-ups or search queries.

// headerTask names the task of a request, and is empty for a user's message. Open WebUI fills it in from {{TASK}}.
const headerTask = "Granary-Task"

// taskShape is the outline of one of the front ends' default prompts. It spans the whole message, so that a user can
// still quote such a prompt and ask about it.
type taskShape struct {
	system, user *lazyregexp.Regexp // system may be nil
	mayStream    bool
}

var taskShapes = []taskShape{
	{ // Open WebUI: title, tags, follow-ups, search queries, and the prompt of an image
		user: lazyregexp.New(`(?s)^### Task:\n.*"(?:title|tags|follow_ups|queries|prompt)":.*` +
			`\n### Chat History:\n<chat_history>\n.*</chat_history>\s*$`),
	},
	{ // Open WebUI: autocompletion
		user: lazyregexp.New(`(?s)^### Task:\n.*</chat_history>\s*<type>.*</text>\s*#### Output:\s*$`),
	},
	{ // Open WebUI: the summary of a long chat
		user: lazyregexp.New(`(?s)^### Task:\n.*\n### Previous Summary:\n.*\n### Messages Being Compacted:\n`),
	},
	{ // Open WebUI: the choice of tools, for a model without function calling
		system: lazyregexp.New(`(?s)Available Tools: \[.*"tool_calls":`),
		user:   lazyregexp.New(`^(?:History:\n|Query: )`),
	},
	{ // Open WebUI: what to remember of a chat
		system: lazyregexp.New(`Open WebUI`),
		user:   lazyregexp.New(`(?s)\nExisting memories:\n.*\nConversation:\n`),
	},
	{ // Open WebUI: the emoji in a voice call
		user: lazyregexp.New(`(?s)^[^\n]*😊, 😢[^\n]*\n\nMessage: ` + fence + `.*` + fence + `$`),
	},
	{ // Open WebUI: merging the answers of several models
		user:      lazyregexp.New(`(?s)^[^\n]*: ".*"\n\n.*\n\nResponses from models: """.*"""$`),
		mayStream: true,
	},
	{ // LibreChat: the title
		user:      lazyregexp.New(`(?s)^[^\n]*5-word-or-less title[^\n]*\n\nConversation:\nUser: .*\nAI: `),
		mayStream: true,
	},
}

// isTask reports whether a front end asks for itself.
func (c Chat) isTask() bool {
	// The header is certain either way, whatever an admin has made of the prompts, and whatever a user has pasted.
	if task, isSent := taskHeader(c.Header); isSent {
		return task != ""
	}

	system, dialog := c.texts()
	if len(dialog) != 1 || c.IsContinued || startsWithExcerpts(dialog[0]) {
		return false
	}

	// An outline is at the ends of a prompt, and a regular expression takes seconds for a long one.
	const maxOutlineBytes = 64 << 10
	system, user := clip.Middle(system, maxOutlineBytes, "\n"), clip.Middle(dialog[0], maxOutlineBytes, "\n")

	for _, shape := range taskShapes {
		// A front end streams what its user reads, and waits for what it parses itself.
		if c.IsStreamed && !shape.mayStream {
			continue
		}
		if shape.user.MatchString(user) && (shape.system == nil || shape.system.MatchString(system)) {
			return true
		}
	}
	return false
}

// taskHeader ignores a template variable that the front end has not filled in, because its version does not know it.
func taskHeader(h http.Header) (task string, isSent bool) {
	task = h.Get(headerTask)
	return task, len(h.Values(headerTask)) > 0 && !strings.Contains(task, "{{")
}

// texts returns the whole text of the system messages, and that of each other message.
func (c Chat) texts() (system string, dialog []string) {
	var all []string
	for _, m := range c.Messages {
		switch {
		case m.isSystem():
			all = append(all, m.Content.Text)
		case m.isDialog():
			dialog = append(dialog, m.Content.Text)
		}
	}
	return strings.Join(all, "\n"), dialog
}
