package slackbot

import "context"

// No person stands behind the message of a workflow. A guest, another organization or a webhook may have started it, so
// an answer would get around the rules on who may ask. A person can adopt its question with a bare mention.

const workflowReply = "I answer only people, and not workflows. Mention me in this thread, without any other words, " +
	"and I will answer the message above."

// isFromWorkflow includes incoming webhooks, which have no user either. It is false for an app with a bot user, which
// might reply in turn.
func isFromWorkflow(m *message) bool { return m.WorkflowID != "" || m.BotID != "" && m.User == "" }

// handleWorkflow says how to get an answer. It does so only in a thread without a reply, so that a workflow which
// reacts to replies cannot keep the bot talking.
func (b *Bot) handleWorkflow(life lifetimes, m *message) {
	ctx, cancel := context.WithTimeout(life.answering, answerTimeout)
	defer cancel()
	log := b.cfg.Log.With("channel", m.Channel, "ts", m.Timestamp)

	t, err := b.readThread(ctx, m.Channel, m.thread())
	if err != nil {
		log.Warn("failed to read the thread of a workflow", "error", err)
	}
	if err != nil || len(t.replies) > 0 {
		return
	}

	if err := b.post(life.posting, m, reply{text: escape(workflowReply)}); err != nil {
		log.Error("failed to post a reply", "error", err)
	}
}
