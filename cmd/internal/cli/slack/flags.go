package slack

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/resource"
	"granary.dev/granary/cmd/internal/slackbot"
)

type botFlags struct {
	botTokenFile, appTokenFile string
	channels                   []string
	publicURL, slackURL        string
}

func addBotFlags(cmd *cobra.Command) *botFlags {
	f, flags := &botFlags{}, cmd.Flags()
	flags.StringVar(&f.botTokenFile, "bot-token-file", "", "file with the bot token (default: $SLACK_BOT_TOKEN)")
	flags.StringVar(&f.appTokenFile, "app-token-file", "", "file with the app-level token (default: $SLACK_APP_TOKEN)")
	flags.StringArrayVar(&f.channels, "channel", nil,
		"a channel's knowledge bases, as ID=KB[,KB] (repeatable; default: $SLACK_CHANNELS, separated by spaces)")
	flags.StringVar(&f.publicURL, "public-url", "", "address of the server in links to sources (default: --server)")
	flags.StringVar(&f.slackURL, "slack-url", "https://slack.com/api", "address of Slack's Web API")
	return f
}

func (f *botFlags) newBot(
	ctx context.Context,
	env cmdutil.Env,
	s *cmdutil.Session,
	log *slog.Logger,
) (bot *slackbot.Bot, err error) {
	cfg := slackbot.Config{
		Server:    s.Server,
		PublicURL: cmp.Or(f.publicURL, s.Server),
		APIKey:    string(s.Token.Text),
		HTTP: &http.Client{
			Transport:     s.Transport,
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
		SlackURL: f.slackURL,
		Log:      log,
		Sleep:    env.Sleep,
	}
	for _, address := range []string{cfg.PublicURL, cfg.SlackURL} {
		if !strings.HasPrefix(address, "https://") && !strings.HasPrefix(address, "http://") {
			return nil, cmdutil.Usagef("the address %q must start with https:// or http://", address)
		}
	}

	channels := f.channels
	if len(channels) == 0 {
		channels = strings.Fields(env.Getenv("SLACK_CHANNELS"))
	}
	if cfg.Channels, err = parseChannels(channels); err != nil {
		return nil, err
	}
	if cfg.BotToken, err = readToken(env, f.botTokenFile, "bot", "xoxb-"); err != nil {
		return nil, err
	}
	if cfg.AppToken, err = readToken(env, f.appTokenFile, "app", "xapp-"); err != nil {
		return nil, err
	}

	if bot, err = slackbot.New(ctx, cfg); err != nil {
		// Without %w, because a failure to connect would be explained as one of Granary's server.
		return nil, fmt.Errorf("cannot sign in to Slack with the bot token: %s", err.Error())
	}
	return bot, nil
}

// readToken checks the prefix, so that a mix-up sends no other secret to Slack.
func readToken(env cmdutil.Env, file, kind, prefix string) (token string, err error) {
	variable := "SLACK_" + strings.ToUpper(kind) + "_TOKEN"
	token = env.Getenv(variable)
	if file != "" {
		token, err = cmdutil.ReadSecret(file, env.Stdin)
	}

	token = strings.TrimSpace(token)
	if err == nil && !strings.HasPrefix(token, prefix) {
		err = cmdutil.Usagef("pass Slack's %s token (%s…) in --%s-token-file or $%s", kind, prefix, kind, variable)
	}
	return token, err
}

// channelValue needs an id, because anybody can give a channel a name that has become free.
var channelValue = regexp.MustCompile(`^([CG][A-Z0-9]+)=([^,\s]+(?:,[^,\s]+)*)$`)

func parseChannels(values []string) (map[string][]string, error) {
	channels := make(map[string][]string)
	for _, value := range values {
		match := channelValue.FindStringSubmatch(value)
		if match == nil {
			return nil, cmdutil.Usagef(
				"--channel %q must look like C024BE91L=handbook,faq; Slack shows the id in a channel's details", value)
		}

		id := match[1]
		for name := range strings.SplitSeq(match[2], ",") {
			if kb := resource.KBID(name); !slices.Contains(channels[id], kb) {
				channels[id] = append(channels[id], kb)
			}
		}
		if len(channels[id]) > slackbot.MaxKnowledgeBases {
			return nil, cmdutil.Usagef("a channel can have at most %d knowledge bases", slackbot.MaxKnowledgeBases)
		}
	}
	return channels, nil
}
