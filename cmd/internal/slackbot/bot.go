// Package slackbot answers mentions and direct messages in Slack. It is a client of the public API, and of Slack in
// Socket Mode.
//
// Authority: who asks, and whether others will read the reply. The server decides what that person or audience may see.
//
// Invariants:
//
//   - No question is sent with the API key's own permissions.
//   - A question gets one reply, which says why if it is no answer. Slack's thread is the only durable state.
//   - All text in a reply is escaped, so it mentions nobody, and no link is unfurled.
package slackbot

import (
	"context"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/slack-go/slack"

	"granary.dev/granary/client"
)

const (
	// maxAnswering bounds the questions in progress, each of which may hold its files in memory.
	maxAnswering = 8
	// shutdownGrace is how long questions in progress may take after a stop, and then again their replies. Both fit
	// into the 30 seconds that Kubernetes allows.
	shutdownGrace = 12 * time.Second
	slackTimeout  = time.Minute

	rememberedEvents  = 10_000
	rememberedAnswers = 500 // a token has up to 128 KiB
)

// Config is what a [Bot] needs.
type Config struct {
	Server    string // of Granary's API
	PublicURL string // at which users open the console
	APIKey    string
	HTTP      *http.Client // for Granary

	SlackURL string // of the Web API
	BotToken string
	AppToken string

	Channels map[string][]string // the ids of knowledge bases, by the id of a channel

	Log   *slog.Logger
	Sleep func(context.Context, time.Duration) error // between attempts
}

// Bot serves one Slack workspace, or one organization of Enterprise Grid, from one tenant.
type Bot struct {
	cfg       Config
	slack     *slack.Client
	slackHTTP *http.Client
	self      *slack.AuthTestResponse

	events  *recent[struct{}]
	answers *recent[givenAnswer]

	slots    chan struct{}
	handlers sync.WaitGroup
}

// New returns a bot whose Slack token is valid.
func New(ctx context.Context, cfg Config) (*Bot, error) {
	slackHTTP := &http.Client{Timeout: slackTimeout}
	b := &Bot{
		cfg:       cfg,
		slackHTTP: slackHTTP,
		slack: slack.New(cfg.BotToken,
			slack.OptionAppLevelToken(cfg.AppToken),
			slack.OptionAPIURL(strings.TrimRight(cfg.SlackURL, "/")+"/"),
			slack.OptionHTTPClient(slackHTTP),
		),
		events:  newRecent[struct{}](rememberedEvents),
		answers: newRecent[givenAnswer](rememberedAnswers),
		slots:   make(chan struct{}, maxAnswering),
	}

	err := b.retry(ctx, func() (err error) {
		b.self, err = b.slack.AuthTestContext(ctx)
		return err
	})
	return b, err
}

// lifetimes end one after the other at a shutdown, so that a question that is cut off still gets a reply.
type lifetimes struct{ answering, posting context.Context }

// Run answers until ctx ends or Slack rejects the app token.
func (b *Bot) Run(ctx context.Context) error {
	posting, stopPosting := context.WithCancel(context.WithoutCancel(ctx))
	defer stopPosting()
	answering, stopAnswering := context.WithCancel(posting)
	defer stopAnswering()

	err := b.listen(ctx, lifetimes{answering: answering, posting: posting})

	defer time.AfterFunc(shutdownGrace, stopAnswering).Stop()
	defer time.AfterFunc(2*shutdownGrace, stopPosting).Stop()
	b.handlers.Wait()

	if ctx.Err() != nil {
		return nil
	}
	return err
}

func (b *Bot) newClient(token string) (*client.Client, error) {
	return client.New(b.cfg.Server, client.Token(token), client.HTTP(b.cfg.HTTP))
}
