package cli

import (
	"context"
	"fmt"
	"sort"
	"strings"
	"time"

	"github.com/spf13/cobra"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// watchHeartbeat is how often an idle server is asked to say that it is there.
const watchHeartbeat = 15 * time.Second

func (a *app) watchCommand() *cobra.Command {
	cmd := a.client(&cobra.Command{
		Use:   "watch KB",
		Short: "Stream a knowledge base's events and processing progress",
		Long: `Prints every event in order, and processing progress, until you press Ctrl-C. After a lost
connection it resumes without missing events. With --json, each message is one object, and its
resumeToken can be passed to --resume.`,
		Example: `  granary watch handbook
  granary watch handbook --from-start --no-progress
  granary watch handbook --json --resume "$TOKEN" | jq .event.type`,
		Args: exactArgs("KB"),
	})
	fromStart := cmd.Flags().Bool("from-start", false, "replay all events from the beginning")
	resume := cmd.Flags().String("resume", "", "resume after the message with this `token`")
	noProgress := cmd.Flags().Bool("no-progress", false, "print events only, without progress")
	cmd.RunE = a.run(func(ctx context.Context, s *session, out *output, args []string) error {
		if *fromStart && *resume != "" {
			return usagef("--from-start and --resume are mutually exclusive")
		}
		f := &follower{
			session: s,
			request: &granaryv1.WatchEventsRequest{
				KnowledgeBase: kbName(args[0]), FromStart: *fromStart, ResumeToken: *resume, IncludeProgress: !*noProgress,
			},
			heartbeat: watchHeartbeat,
			handle:    out.watched,
			lost:      func(why string) { out.notef("%s", why) },
		}
		if err := f.run(ctx); ctx.Err() == nil {
			return err
		}
		return nil // ^C is how a watch ends
	})
	return cmd
}

// watched prints one message of a watch. Heartbeats are for the connection only.
func (o *output) watched(msg *granaryv1.WatchEventsResponse) error {
	if msg.GetHeartbeat() != nil {
		return nil
	}
	if o.json {
		return o.message(msg)
	}
	if e := msg.GetEvent(); e != nil {
		o.event(e)
		return o.writeErr
	}
	p := msg.GetProgress()
	if p == nil {
		return nil // from a newer server
	}
	line := fmt.Sprintf("%-20s  %6s  %-20s  %s  v%d  %s  %3.0f%%", "", "", "progress", shortDoc(p.GetDocument()), p.GetVersion(),
		enumText(p.GetState()), p.GetFraction()*100)
	if p.GetRetryTime() != nil {
		line += "  next retry " + stamp(p.GetRetryTime())
	}
	if w := waitText(p.GetWaitReason(), p.GetWaitUntil()); w != "" {
		line += "  waiting: " + w
	}
	o.printf("%s\n", o.paint(dim, oneLineKeepingGaps(line)))
	return o.writeErr
}

// event prints an entry of the journal in one line.
func (o *output) event(e *granaryv1.Event) {
	parts := []string{
		o.paint(dim, fmt.Sprintf("%-20s", stamp(e.GetTime()))),
		fmt.Sprintf("%6d", e.GetRevision()),
		o.paint(bold, fmt.Sprintf("%-20s", oneLine(e.GetType()))),
	}
	if e.GetDocument() != "" {
		parts = append(parts, oneLine(shortDoc(e.GetDocument())), fmt.Sprintf("v%d", e.GetVersion()))
	}
	if e.GetState() != granaryv1.DocumentState_DOCUMENT_STATE_UNSPECIFIED {
		parts = append(parts, o.paint(stateStyle(e.GetState()), enumText(e.GetState())))
	}
	if e.GetError() != nil {
		parts = append(parts, o.paint(red, oneLine(errorText(e.GetError()))))
	}
	details := make([]string, 0, len(e.GetDetails()))
	for k, v := range e.GetDetails() {
		details = append(details, oneLine(k+"="+v))
	}
	sort.Strings(details)
	parts = append(parts, details...)
	o.printf("%s\n", strings.TrimRight(strings.Join(parts, "  "), " "))
}

// oneLineKeepingGaps drops control characters and line feeds, and keeps columns.
func oneLineKeepingGaps(text string) string {
	return strings.NewReplacer("\n", " ", "\t", " ").Replace(sanitize(text))
}
