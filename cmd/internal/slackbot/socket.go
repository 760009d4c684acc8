package slackbot

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/slack-go/slack"
	"github.com/slack-go/slack/socketmode"
	"golang.org/x/sync/errgroup"
)

const (
	// Slack ends each connection after some hours, and the library closes it before it opens the next. Meanwhile, events
	// arrive on the other one.
	connections = 2
	// ackTimeout is how long Slack waits before it sends an event again.
	ackTimeout = 3 * time.Second
)

// listen starts a handler for each new question and click, until ctx ends.
func (b *Bot) listen(ctx context.Context, life lifetimes) error {
	group, ctx := errgroup.WithContext(ctx)
	for range connections {
		socket := socketmode.New(b.slack)
		group.Go(func() error { return fmt.Errorf("cannot connect to Slack: %w", socket.RunContext(ctx)) })
		group.Go(func() error {
			for {
				select {
				case <-ctx.Done():
					return nil
				case event := <-socket.Events:
					if envelope := b.unwrap(event); envelope != nil && envelope.EnvelopeID != "" {
						acknowledge(ctx, socket, envelope)
						b.dispatch(life, envelope)
					}
				}
			}
		})
	}
	return group.Wait()
}

// unwrap logs the state of the connection, and returns the envelope of an event that has one.
func (b *Bot) unwrap(event socketmode.Event) *socketmode.Request {
	switch data := event.Data.(type) {
	case *socketmode.ConnectedEvent:
		b.cfg.Log.Info("connected to Slack", "workspace", b.self.Team)
	case *slack.ConnectionErrorEvent:
		b.cfg.Log.Warn("failed to connect to Slack", "error", data.ErrorObj, "retry_in", data.Backoff)
	case *socketmode.ErrorBadMessage:
		// The library rejects a whole event for a block that it cannot read, and the bot reads them itself.
		var envelope socketmode.Request
		if json.Unmarshal(data.Message, &envelope) == nil {
			return &envelope
		}
	}
	return event.Request
}

func acknowledge(ctx context.Context, socket *socketmode.Client, envelope *socketmode.Request) {
	ctx, cancel := context.WithTimeout(ctx, ackTimeout)
	defer cancel()
	_ = socket.AckCtx(ctx, envelope.EnvelopeID, nil) // at worst, the event is repeated
}

// dispatch ignores repetitions. They can have new event ids, so only the channel and the timestamp identify them.
func (b *Bot) dispatch(life lifetimes, envelope *socketmode.Request) {
	var payload struct {
		click
		Event message
	}
	if err := json.Unmarshal(envelope.Payload, &payload); err != nil {
		b.cfg.Log.Warn("failed to read all of an event", "type", envelope.Type, "error", err)
	}

	m := &payload.Event
	isAddressed := m.Type == "app_mention" || m.Type == "message" && m.ChannelType == "im"
	isNew := func() bool { return b.events.add(m.Channel+"/"+m.Timestamp, struct{}{}) }
	switch {
	case isAddressed && b.isFromPerson(m) && isNew():
		b.handlers.Go(func() { b.handleQuestion(life, m) })
	case m.Type == "app_mention" && isFromWorkflow(m) && isNew():
		b.handlers.Go(func() { b.handleWorkflow(life, m) })
	case len(payload.Actions) > 0 && b.events.add(payload.User.ID+"/"+payload.Actions[0].Timestamp, struct{}{}):
		b.handlers.Go(func() { b.handleClick(life.answering, payload.click) })
	}
}

// isFromPerson is false for bots, which could keep each other talking, and for notices such as of an edit.
func (b *Bot) isFromPerson(m *message) bool {
	isWritten := slices.Contains([]string{"", "file_share", "thread_broadcast", "me_message"}, m.Subtype)
	return isWritten && m.BotID == "" && !slices.Contains([]string{"", b.self.UserID, "USLACKBOT"}, m.User)
}
