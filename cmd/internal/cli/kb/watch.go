package kb

import (
	"context"
	"fmt"
	"sort"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// watchHeartbeat is the interval of the heartbeats on an idle stream.
const watchHeartbeat = 15 * time.Second

// NewWatchCmd returns the command "granary watch".
func NewWatchCmd(a *cmdutil.App) *cobra.Command {
	cmd := a.WithClientFlags(&cobra.Command{
		Use:   "watch KB",
		Short: "Stream a knowledge base's events and processing progress",
		Long: `Prints every event in order, and processing progress, until you press Ctrl-C. After a lost
connection it resumes without missing events. With --json, each message is one object, and its
resumeToken can be passed to --resume.`,
		Example: `  granary watch handbook
  granary watch handbook --from-start --no-progress
  granary watch handbook --json --resume "$TOKEN" | jq .event.type`,
		Args: cmdutil.ExactArgs("KB"),
	})
	fromStart := cmd.Flags().Bool("from-start", false, "replay all events from the beginning")
	resume := cmd.Flags().String("resume", "", "resume after the message with this `token`")
	noProgress := cmd.Flags().Bool("no-progress", false, "print events only, without progress")
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		if *fromStart && *resume != "" {
			return cmdutil.Usagef("--from-start and --resume are mutually exclusive")
		}
		f := &cmdutil.EventFollower{
			Session: s,
			Request: &granaryv1.WatchEventsRequest{
				KnowledgeBase:   resource.KBName(args[0]),
				FromStart:       *fromStart,
				ResumeToken:     *resume,
				IncludeProgress: !*noProgress,
			},
			Heartbeat: watchHeartbeat,
			Handle:    func(msg *granaryv1.WatchEventsResponse) error { return printWatchMessage(out, msg) },
			Lost:      func(why string) { out.Notef("%s", why) },
		}
		if err := f.Run(ctx); ctx.Err() == nil {
			return err
		}
		return nil // Ctrl-C is the normal way to end a watch
	})
	return cmd
}

// printWatchMessage prints one message of a watch. It skips heartbeats.
func printWatchMessage(o *output.Printer, msg *granaryv1.WatchEventsResponse) error {
	if msg.GetHeartbeat() != nil {
		return nil
	}
	if o.JSON {
		return o.Message(msg)
	}
	if e := msg.GetEvent(); e != nil {
		printEvent(o, e)
		return o.WriteErr
	}
	p := msg.GetProgress()
	if p == nil {
		return nil // an unknown kind of message from a newer server
	}
	line := fmt.Sprintf(
		"%-20s  %6s  %-20s  %s  v%d  %s  %3.0f%%",
		"",
		"",
		"progress",
		resource.DocID(p.GetDocument()),
		p.GetVersion(),
		output.Enum(p.GetState()),
		p.GetFraction()*100,
	)
	if p.GetRetryTime() != nil {
		line += "  next retry " + output.Time(p.GetRetryTime())
	}
	if w := output.WaitText(p.GetWaitReason(), p.GetWaitUntil()); w != "" {
		line += "  waiting: " + w
	}
	o.Printf("%s\n", o.Paint(output.Dim, oneLineKeepingGaps(line)))
	return o.WriteErr
}

// printEvent prints an entry of the journal in one line.
func printEvent(o *output.Printer, e *granaryv1.Event) {
	parts := []string{
		o.Paint(output.Dim, fmt.Sprintf("%-20s", output.Time(e.GetTime()))),
		fmt.Sprintf("%6d", e.GetRevision()),
		o.Paint(output.Bold, fmt.Sprintf("%-20s", output.OneLine(e.GetType()))),
	}
	if e.GetDocument() != "" {
		parts = append(parts, output.OneLine(resource.DocID(e.GetDocument())), fmt.Sprintf("v%d", e.GetVersion()))
	}
	if e.GetState() != granaryv1.DocumentState_DOCUMENT_STATE_UNSPECIFIED {
		parts = append(parts, o.Paint(output.StateStyle(e.GetState()), output.Enum(e.GetState())))
	}
	if e.GetError() != nil {
		parts = append(parts, o.Paint(output.Red, output.OneLine(output.ErrorText(e.GetError()))))
	}
	details := make([]string, 0, len(e.GetDetails()))
	for k, v := range e.GetDetails() {
		details = append(details, output.OneLine(k+"="+v))
	}
	sort.Strings(details)
	parts = append(parts, details...)
	o.Printf("%s\n", strings.TrimRight(strings.Join(parts, "  "), " "))
}

// oneLineKeepingGaps is like output.OneLine, but keeps the runs of spaces that align columns.
func oneLineKeepingGaps(text string) string {
	return strings.NewReplacer("\n", " ", "\t", " ").Replace(output.Sanitize(text))
}
