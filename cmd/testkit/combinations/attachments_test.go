package combinations

import (
	"encoding/base64"
	"fmt"
	"testing"
)

func TestAnAttachmentLeavesNothingInTheStore_L11(t *testing.T) {
	env := newScenario(t, false)
	viewer := env.reader("viewer")

	// The marker is also the file's name.
	ask := func() *text {
		file := env.newText()
		body := fmt.Sprintf(
			`{"knowledgeBase": %q, "question": "dossier", "conversationId": %q, "attachments": [{"name": %q, "content": %q}]}`,
			env.kb,
			viewer.conversation,
			file.marker+".txt",
			base64.StdEncoding.EncodeToString([]byte(file.content())),
		)
		if res := env.send(viewer, rpc+"AskService/Ask", body); !res.contains(file.content()) {
			t.Fatalf("the answer lacks the file: %s", res.body)
		}
		env.server.takePrompts() // these may have it, but no later ones
		return file
	}

	ask().erased = true // without a conversation, at once
	env.checkStore()

	env.prepare("conversation: ask", env.askInConversation)
	saved := ask()
	env.deleteConversation()
	saved.erased = true
	env.checkStore()
	env.checkRoutes()
}
