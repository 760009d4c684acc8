package slackbot

import (
	"context"
	"fmt"
	"slices"

	"github.com/slack-go/slack"

	"granary.dev/granary/client"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// MaxKnowledgeBases is how many knowledge bases one question can have.
const MaxKnowledgeBases = 16

// A refusal is the text of a reply that says why there is no answer.
type refusal string

// Error implements error.
func (r refusal) Error() string { return string(r) }

const errNoKnowledgeBases = refusal("You have no role in any knowledge base that I can search. Ask a Granary admin.")

// An asker is a person in a conversation.
type asker struct {
	granary  *client.Client // with the permissions of those who read the conversation
	named    []string       // the knowledge bases of a channel; nil in a direct message
	timeZone string
}

// admit asks Slack each time, because a channel can become shared, and a colleague a guest, at any moment.
func (b *Bot) admit(ctx context.Context, channelID, userID string) (asker, error) {
	channel, err := b.readChannel(ctx, channelID)
	if err != nil {
		return asker{}, fmt.Errorf("conversations.info: %w", err)
	}
	if isExternal(channel) {
		return asker{}, refusal("I don't answer here, because this conversation is shared with another organization.")
	}

	var user *slack.User
	err = b.retry(ctx, func() (err error) {
		user, err = b.slack.GetUserInfoContext(ctx, userID)
		return err
	})
	if err != nil {
		return asker{}, fmt.Errorf("users.info: %w", err)
	}
	if err := b.checkUser(user); err != nil {
		return asker{}, err
	}

	a := asker{timeZone: user.TZ}
	if channel.IsIM && channel.User == userID {
		a.granary, err = b.newClient(client.ForMember(b.cfg.APIKey, user.Profile.Email))
		return a, err
	}

	if a.named = b.cfg.Channels[channelID]; len(a.named) == 0 {
		return asker{}, refusal("No knowledge base is set for this channel. Send me a direct message, " +
			"or ask an admin to start me with `--channel " + channelID + "=KB`.")
	}
	a.granary, err = b.newClient(client.ForPublic(b.cfg.APIKey, user.Profile.Email))
	return a, err
}

func (b *Bot) readChannel(ctx context.Context, id string) (channel *slack.Channel, err error) {
	err = b.retry(ctx, func() (err error) {
		channel, err = b.slack.GetConversationInfoContext(ctx, &slack.GetConversationInfoInput{ChannelID: id})
		return err
	})
	return channel, err
}

// isExternal includes a pending invitation, since the other organization will see the history.
func isExternal(c *slack.Channel) bool { return c.IsExtShared || c.IsPendingExtShared }

func (b *Bot) checkUser(u *slack.User) error {
	// Another organization can give its users any address. In Enterprise Grid, the accounts of all workspaces are the
	// organization's.
	isInWorkspace := u.TeamID == b.self.TeamID || slices.Contains(u.Enterprise.Teams, b.self.TeamID)
	isColleague := isInWorkspace || b.self.EnterpriseID != "" && u.Enterprise.EnterpriseID == b.self.EnterpriseID

	switch {
	case u.IsStranger || !isColleague || u.IsBot:
		return refusal("I answer only people of this organization.")
	case u.IsRestricted || u.IsUltraRestricted:
		return refusal("I don't answer guests of this Slack workspace.")
	case u.Deleted:
		return refusal("Your Slack account is deactivated.")
	case u.Profile.Email == "":
		return refusal("Slack doesn't tell me your email address. An admin must give me the scope `users:read.email`.")
	}
	return nil
}

// listKnowledgeBases returns the ids of those to search, and whether the member has more.
func (a asker) listKnowledgeBases(ctx context.Context) (ids []string, hasMore bool, err error) {
	if a.named != nil {
		return a.named, false, nil
	}

	list := granaryv1connect.NewKnowledgeBaseServiceClient(a.granary.Conn()).ListKnowledgeBases
	for request := new(v1.ListKnowledgeBasesRequest); len(ids) <= MaxKnowledgeBases; {
		page, err := client.Call(ctx, list, request)
		if err != nil {
			return nil, false, err
		}
		for _, kb := range page.GetKnowledgeBases() {
			ids = append(ids, knowledgeBaseOf(kb.GetName()))
		}
		if request.PageToken = page.GetNextPageToken(); request.GetPageToken() == "" {
			break
		}
	}

	if len(ids) == 0 {
		return nil, false, errNoKnowledgeBases
	}
	return ids[:min(len(ids), MaxKnowledgeBases)], len(ids) > MaxKnowledgeBases, nil
}

func readAssistant(ctx context.Context, c *client.Client, id string) (*v1.GetAssistantResponse, error) {
	get := granaryv1connect.NewKnowledgeBaseServiceClient(c.Conn()).GetAssistant
	return client.Call(ctx, get, &v1.GetAssistantRequest{KnowledgeBase: id})
}
