package slackbot

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"granary.dev/granary/client"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// scopes include those of the Slack connector, so that one app can serve both.
const scopes = "app_mentions:read channels:history channels:read chat:write files:read groups:history groups:read " +
	"im:history im:read mpim:history mpim:read reactions:write users:read users:read.email"

// Manifest returns the app's manifest, in YAML.
func Manifest() string {
	return `display_information:
  name: Granary
  description: Answers questions from your knowledge bases. If the answer log is on, editors can review them.
features:
  app_home:
    messages_tab_enabled: true
    messages_tab_read_only_enabled: false
  bot_user:
    display_name: granary
    always_online: true
oauth_config:
  scopes:
    bot:
      - ` + strings.ReplaceAll(scopes, " ", "\n      - ") + `
settings:
  event_subscriptions:
    bot_events:
      - app_mention
      - message.im
  interactivity:
    is_enabled: true
  socket_mode_enabled: true
  token_rotation_enabled: false
`
}

// A Finding is the result of one check of the set-up.
type Finding struct {
	Subject string
	Problem error  // nil if the check has passed
	IsFatal bool   // with a problem, the bot could answer nobody
	Note    string // what a passed check has found
}

// Check tests the tokens, the API key and each channel. It posts nothing, and does not call the LLM.
func (b *Bot) Check(ctx context.Context) []Finding {
	findings := []Finding{
		{Subject: "bot token", Problem: b.checkScopes(), Note: "@" + b.self.User + " in " + b.self.Team},
		{Subject: "app token", Problem: b.checkAppToken(ctx), IsFatal: true},
	}

	public, who, err := b.checkKey(ctx)
	findings = append(findings, Finding{Subject: "API key", Problem: err, IsFatal: true, Note: describeKey(who)})
	if err != nil {
		return findings
	}

	llm := Finding{Subject: "LLM", Note: "configured"}
	if !who.GetAnswersConfigured() {
		llm.Problem = errors.New("neither the server nor the tenant has one")
	}
	findings = append(findings, llm)

	for _, id := range slices.Sorted(maps.Keys(b.cfg.Channels)) {
		note, err := b.checkChannel(ctx, public, id)
		findings = append(findings, Finding{Subject: "channel " + id, Problem: err, Note: note})
	}
	return findings
}

// hasScope assumes that the token has it if Slack has listed none.
func (b *Bot) hasScope(scope string) bool {
	granted := strings.Fields(strings.ReplaceAll(b.self.Header.Get("X-OAuth-Scopes"), ",", " "))
	return len(granted) == 0 || slices.Contains(granted, scope)
}

func (b *Bot) checkScopes() error {
	if missing := slices.DeleteFunc(strings.Fields(scopes), b.hasScope); len(missing) > 0 {
		return fmt.Errorf("it lacks %s; update the app's manifest, and reinstall it", strings.Join(missing, ", "))
	}
	return nil
}

// checkAppToken does not connect, which would take events from a running bot.
func (b *Bot) checkAppToken(ctx context.Context) error {
	err := b.retry(ctx, func() error {
		_, _, err := b.slack.StartSocketModeContext(ctx)
		return err
	})
	if err != nil {
		return fmt.Errorf("%w; it must be an app-level token with the scope connections:write", err)
	}
	return nil
}

// checkKey returns a client with the permissions of a channel, and the key's own identity.
func (b *Bot) checkKey(ctx context.Context) (*client.Client, *v1.WhoAmIResponse, error) {
	_, who, err := b.identify(ctx, b.cfg.APIKey)
	if err != nil {
		return nil, nil, err
	}

	public, _, err := b.identify(ctx, client.ForPublic(b.cfg.APIKey, "slack-check@granary.invalid"))
	if client.Reason(err) == "UNAUTHENTICATED" {
		err = errors.New("the credential is no API key, or the server is too old for keys that act for members")
	}
	return public, who, err
}

func (b *Bot) identify(ctx context.Context, token string) (*client.Client, *v1.WhoAmIResponse, error) {
	c, err := b.newClient(token)
	if err != nil {
		return nil, nil, err
	}
	who, err := client.Call(ctx, granaryv1connect.NewAccessServiceClient(c.Conn()).WhoAmI, &v1.WhoAmIRequest{})
	return c, who, err
}

func describeKey(who *v1.WhoAmIResponse) string {
	isLimited := func(g *v1.AccessGrant) bool { return !g.GetAllDocuments() && g.GetRole() != "admin" }
	if slices.ContainsFunc(who.GetGrants(), isLimited) {
		return "without --all-documents, so direct messages get no restricted documents"
	}
	return "acts for the members of " + who.GetTenant()
}

func (b *Bot) checkChannel(ctx context.Context, public *client.Client, id string) (note string, err error) {
	channel, err := b.readChannel(ctx, id)
	switch {
	case err != nil:
		return "", fmt.Errorf("%w; check the id, and invite the bot if the channel is private", err)
	case isExternal(channel):
		return "", fmt.Errorf("#%s is shared with another organization, so it gets no answers", channel.Name)
	case !channel.IsMember:
		return "", fmt.Errorf("the bot is not in #%s; send there: /invite @%s", channel.Name, b.self.User)
	}

	for _, kb := range b.cfg.Channels[id] {
		if _, err := readAssistant(ctx, public, kb); err != nil {
			return "", err
		}
	}

	note = "#" + channel.Name + " gets " + strings.Join(b.cfg.Channels[id], ", ")
	if channel.IsOrgShared {
		note += "; other workspaces of your organization share it, and read the replies"
	}
	return note, nil
}
