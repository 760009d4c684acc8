package search

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"granary.dev/granary/client"
	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/internal/citemarks"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// idleTimeout is the maximum wait for the next message of an answer, unless --timeout is passed. It is long
// because the server has its own timeouts, whose errors are more specific, and a local model may use them up.
const idleTimeout = 3 * time.Hour

// slowAnswer is the wait after which a note says what the server is doing.
const slowAnswer = 5 * time.Second

// NewAskCmd returns the command "granary ask".
func NewAskCmd(a *cmdutil.App) *cobra.Command {
	cmd := a.WithClientFlags(&cobra.Command{
		Use:   "ask KB QUESTION...",
		Short: "Answer a question from a knowledge base, with citations (RAG)",
		Long: `Searches the knowledge base and has an LLM write an answer from the results. Each sentence
is followed by the numbers of the passages it cites, or by "(no source)". The cited passages are
listed below the answer. If no passage answers the question, a note says so.
Figures that the cited passages do not support are marked "not in the source".

The LLM reads the hits and the text around the best of them. With --max-per-document, or a --top
of 10 or less, it reads only the hits, unless you add --expand-context.`,
		Example: `  granary ask handbook "how do I take parental leave?"
  granary ask handbook "what changed for trains?" --filter 'metadata.year = 2027'
  granary ask handbook "who leads the team that owns billing?" --research
  granary ask handbook "does this contract fit our policy?" --attach contract.pdf
  granary ask handbook,tickets:0.5 "why does the VPN drop?"
  granary ask handbook "who pays?" --json | jq -r '.statement.text // empty'`,
		Args: cmdutil.MinArgs("KB", "QUESTION"),
	})
	req := &granaryv1.AskRequest{Steps: true, Wait: true, RepeatFound: true}
	cmd.Flags().StringVar(&req.Filter, "filter", "", "filter `expression` on document fields and metadata")
	cmd.Flags().Int64Var(&req.MinRevision, "min-revision", 0,
		"wait for this revision before searching (read-your-writes)")
	cmd.Flags().Int64Var(&req.AsOfRevision, "as-of-revision", 0,
		"search the documents as they were at this revision (point-in-time search)")
	cmd.Flags().StringVar(&req.Style, "style", "",
		"instructions for the style of the answer, such as \"two sentences\"")
	cmd.Flags().BoolVar(&req.AllowDoubtful, "allow-doubtful", false,
		"no effect: the LLM is called whenever the search has results")
	attach := cmd.Flags().StringArray("attach", nil,
		"attach a `file` to the question without storing it, or - for stdin (repeatable)")
	withQuestion := cmd.Args
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(*attach) > 0 && len(args) == 1 { // a file needs no words
			return nil
		}
		return withQuestion(cmd, args)
	}
	addVectorFlag(cmd.Flags(), &req.Vector)
	research := cmd.Flags().Bool("research", false,
		"let the LLM search and read in several steps (default: the setting retrieval.research)")
	user := cmdutil.AddEndUser(cmd.Flags(), "as-", cmdutil.AsUserUsage)
	set := cmdutil.AddSettings(cmd, "retrieval.", cmdutil.ExpandContextSetting, cmdutil.SecondSearchSetting)
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) (err error) {
		if req.KnowledgeBase, req.KnowledgeBases, err = parseTargets(args[0]); err != nil {
			return err
		}
		if req.Attachments, err = readAttachments(*attach, cmd.InOrStdin()); err != nil {
			return err
		}
		req.Question = strings.Join(args[1:], " ")
		req.TimeZone = time.Now().Format("-07:00") // Go does not know the name of the local zone
		req.Retrieval, req.AsUser = set.Config.GetRetrieval(), user()
		if cmd.Flags().Changed("research") {
			req.Research = research
		}
		req.Progress = !out.JSON // scripts take the first line for the hits

		wait := idleTimeout
		if cmd.Flags().Changed("timeout") {
			wait = s.Timeout
		}

		printer := &answerPrinter{Printer: out, asked: time.Now(), hasFiles: len(req.GetAttachments()) > 0}
		if !out.JSON {
			return ask(ctx, s, req, wait, printer.show)
		}

		lines := singleFound{show: printer.show}
		err = ask(ctx, s, req, wait, lines.add)
		return cmp.Or(err, lines.flush())
	})
	return cmd
}

// ask streams an answer and passes each message to show. wait is the timeout for each message.
func ask(
	ctx context.Context,
	s *cmdutil.Session,
	req *granaryv1.AskRequest,
	wait time.Duration,
	show func(*granaryv1.AskResponse) error,
) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watchdog := time.AfterFunc(wait, func() { cancel(context.DeadlineExceeded) })
	defer watchdog.Stop()

	stream, err := s.Answers.Ask(ctx, req)
	if err != nil {
		return err
	}

	err = cmdutil.ReceiveAll(stream, func(m *granaryv1.AskResponse) error {
		if !isProgress(m) {
			watchdog.Reset(wait)
		}
		if err := client.CheckAttachments(req, m); err != nil {
			return err
		}
		return show(m)
	})
	if err != nil && errors.Is(context.Cause(ctx), context.DeadlineExceeded) {
		return context.DeadlineExceeded
	}
	return err
}

// isProgress reports whether a message says only that the server is still at work.
func isProgress(m *granaryv1.AskResponse) bool { return m.GetItem() == nil && len(m.GetQueries()) > 0 }

// answerPrinter prints an answer.
type answerPrinter struct {
	*output.Printer
	hits   []*granaryv1.Hit
	cited  []int32 // hits in the order of their first citation
	begun  bool
	joined bool // the last statement did not end in white space

	asked        time.Time
	notedReading bool
	hasFiles     bool
}

func (r *answerPrinter) noteReading() {
	r.notedReading = true
	if r.hasFiles {
		r.Notef("the attachments are being read; with OCR or an LLM on a CPU, that can take several minutes")
		return
	}
	r.Notef("the LLM is reading; on a CPU, that can take several minutes")
}

func (r *answerPrinter) show(m *granaryv1.AskResponse) error {
	switch {
	case r.JSON:
		return r.Message(m)
	case m.GetStep() != nil:
		step := m.GetStep()
		r.Notef(
			"%s (%s)",
			output.OneLine(step.GetDescription()),
			cmp.Or(output.OneLine(step.GetError()), output.Plural(int(step.GetPassageCount()), "passage")),
		)
	case m.GetFound() != nil:
		nameKnowledgeBases(m.GetFound())
		r.hits = m.GetFound().GetHits()
		if !r.begun {
			noteFailures(r.Printer, m.GetFound())
			noteCorrections(r.Printer, m.GetFound())
		}
	case m.GetQueuePosition() > 0:
		r.Notef("waiting for other answers to finish: number %d in the queue", m.GetQueuePosition())
	case isProgress(m) && !r.begun && !r.notedReading && time.Since(r.asked) >= slowAnswer:
		r.noteReading()
	case m.GetStatement() != nil:
		r.statement(m.GetStatement())
	case m.GetEnd() != nil:
		r.end(m.GetEnd())
	}

	return r.WriteErr
}

// statement prints one statement, followed by its citation numbers.
func (r *answerPrinter) statement(s *granaryv1.AnswerStatement) {
	r.begun = true
	text, marks := citemarks.Place(s, func(hit int32) string { return r.mark(s, hit) })
	text = output.Sanitize(forTerminal(text))
	trimmed, between := strings.TrimRight(text, " \t\n"), " "
	if s.GetUncited() && !s.GetUnanswered() {
		marks = "(no source)"
	}
	if marks != "" {
		marks = r.Paint(output.Cyan, marks)
	}
	if figures := s.GetUnsupportedFigures(); len(figures) > 0 {
		marks += r.Paint(output.Red, " (not in the source: "+output.OneLine(strings.Join(figures, "; "))+")")
	}
	if marks == "" { // the rows of a table have them all
		between = ""
	} else if strings.HasSuffix(trimmed, "```") || strings.HasSuffix(trimmed, "|") {
		between = "\n"
	}
	if r.joined {
		trimmed = " " + trimmed
	}
	trailing := text[len(strings.TrimRight(text, " \t\n")):]
	r.joined = trailing == ""
	r.Printf("%s%s%s%s", trimmed, between, marks, trailing)
}

// mark returns the mark by which a statement cites a hit. In a recording, it has the time to listen from.
func (r *answerPrinter) mark(s *granaryv1.AnswerStatement, hit int32) string {
	for _, c := range s.GetCitations() {
		if c.GetHit() == hit && c.GetTime() != nil {
			return fmt.Sprintf("[%d at %s]", r.cite(hit), citemarks.Clock(c.GetTime().GetStartSeconds()))
		}
	}
	return fmt.Sprintf("[%d]", r.cite(hit))
}

// cite returns the citation number of a hit, which it assigns on first use.
func (r *answerPrinter) cite(hit int32) int {
	if !slices.Contains(r.cited, hit) {
		r.cited = append(r.cited, hit)
	}
	return slices.Index(r.cited, hit) + 1
}

// end prints the notes, and the list of cited passages.
func (r *answerPrinter) end(e *granaryv1.AnswerEnd) {
	if r.begun {
		r.Printf("\n\n")
	}
	if e.GetCutShort() {
		r.Notef("note: the answer was truncated at the length limit")
	}
	if e.GetMessage() != "" {
		r.Notef("note: %s", output.OneLine(e.GetMessage()))
	}
	if e.GetResearch() {
		r.Notef("%s, %d tokens", output.Plural(int(e.GetStepCount()), "step"), e.GetInputTokens()+e.GetOutputTokens())
	}

	for i, hit := range r.cited {
		if hit < 1 || int(hit) > len(r.hits) {
			continue // an invalid citation from the server
		}
		h := r.hits[hit-1]
		r.Printf(
			"%s %s  %s\n",
			r.Paint(output.Cyan, fmt.Sprintf("[%d]", i+1)),
			r.Paint(output.Bold, hitName(h)),
			r.Paint(output.Dim, strings.Join(hitLocation(h), " · ")),
		)
	}
}
