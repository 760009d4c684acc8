package verified

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	"granary.dev/granary/internal/domain/kb"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// folder keeps the answers together, and keeps a slash in a question from naming a folder.
const folder = kb.UploadScheme + "verified-answers/"

const pollInterval = 100 * time.Millisecond

var errEarlierServer = errors.New("the server is of an earlier release, which has no verified answers")

// options are the flags of both commands that verify an answer.
type options struct {
	sources  []string
	reviewBy string
	wait     bool
}

func addFlags(cmd *cobra.Command) *options {
	o := &options{}
	cmd.Flags().StringArrayVar(&o.sources, "source", nil, "id or name of a document that it is based on (repeatable)")
	cmd.Flags().StringVar(&o.reviewBy, "review-by", "", "date or duration until the next review (default 180d)")
	cmd.Flags().BoolVar(&o.wait, "wait", false, "wait until searches find the answer")
	return o
}

func newAddCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "add KB QUESTION ANSWER",
		Short:   "Write a verified answer",
		Long:    `The answer is Markdown. With "-", it is read from standard input.`,
		Example: `  granary verified add handbook "Can I carry over leave?" "Yes, five days." --source leave.md`,
		Args:    cmdutil.ExactArgs("KB", "QUESTION", "ANSWER"),
	}
	o := addFlags(cmd)
	id := cmd.Flags().String("id", "", "id of its document (default: a random one)")

	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		base, question := args[0], strings.Join(strings.Fields(args[1]), " ")
		if question == "" {
			return cmdutil.Usagef("the question is empty")
		}
		answer, err := readAnswer(ctx, a, args[2])
		if err != nil {
			return err
		}

		// Replacing an answer here would drop its sources, and a second one might contradict it.
		existing, err := list(ctx, s, base, question)
		if err != nil {
			return err
		}
		if found := existing.GetDocuments(); len(found) > 0 {
			return fmt.Errorf(
				"this question has a verified answer; change it with: granary verified review %s %s --answer …",
				base,
				resource.DocID(found[0].GetName()),
			)
		}

		documentID := cmp.Or(*id, "answer-"+strings.ToLower(rand.Text()[:10]))
		return o.save(ctx, s, out, markdownOf(question, answer), &granaryv1.DocumentSpec{
			KnowledgeBase: resource.KBName(base),
			DocumentId:    documentID,
			DisplayName:   question,
			Origin:        folder + documentID + ".md",
			OnDuplicate:   granaryv1.OnDuplicate_ON_DUPLICATE_FAIL,
		})
	})
	return cmd
}

func newReviewCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "review KB ID",
		Short: "Confirm or change a verified answer",
		Long: `You become its author, and its review date is reset. It keeps the sources that still exist, unless
--source replaces them. The access rule of a source that it loses no longer applies to it.`,
		Example: `  granary verified review handbook "Can I carry over leave?"
  granary verified review handbook "Can I carry over leave?" --answer "Yes, ten days."`,
		Args: cmdutil.ExactArgs("KB", "ID"),
	}
	o := addFlags(cmd)
	answer := cmd.Flags().String("answer", "", `the new answer in Markdown, or "-" for standard input`)
	a.AddWideningFlag(cmd)

	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		d, text, err := read(ctx, s, args[0], args[1])
		if err != nil {
			return err
		}
		if cmd.Flags().Changed("answer") {
			if text, err = readAnswer(ctx, a, *answer); err != nil {
				return err
			}
			text = markdownOf(d.GetDisplayName(), text)
		}

		for _, source := range d.GetVerification().GetSources() {
			if !source.GetDeleted() && !cmd.Flags().Changed("source") {
				o.sources = append(o.sources, source.GetDocument())
			}
		}
		return o.save(ctx, s, out, text, &granaryv1.DocumentSpec{
			KnowledgeBase: resource.KBName(args[0]),
			DocumentId:    resource.DocID(d.GetName()),
		})
	})
	return cmd
}

func readAnswer(ctx context.Context, a *cmdutil.App, arg string) (string, error) {
	if arg == "-" {
		data, err := cmdutil.Interruptible(ctx, func() ([]byte, error) { return io.ReadAll(a.Env.Stdin) })
		if err != nil {
			return "", err
		}
		arg = strings.TrimPrefix(string(data), "\ufeff")
	}

	if strings.TrimSpace(arg) == "" {
		return "", cmdutil.Usagef("the answer is empty")
	}
	return arg, nil
}

// save verifies a text.
func (o *options) save(
	ctx context.Context,
	s *cmdutil.Session,
	out *output.Printer,
	text string,
	spec *granaryv1.DocumentSpec,
) (err error) {
	spec.MediaType = "text/markdown"
	if spec.Verification, err = o.verification(ctx, s, spec.GetKnowledgeBase()); err != nil {
		return err
	}
	create := func(validateOnly bool) (*granaryv1.CreateDocumentResponse, error) {
		return cmdutil.Call(ctx, s, s.Docs.CreateDocument, &granaryv1.CreateDocumentRequest{
			Spec:         proto.CloneOf(spec),
			Source:       &granaryv1.CreateDocumentRequest_Text{Text: text},
			ValidateOnly: validateOnly,
		})
	}

	// An earlier server would store the text without the restrictions of its sources.
	res, err := create(true)
	if err == nil && res.GetDocument().GetVerification() == nil {
		return errEarlierServer
	}
	if err == nil {
		res, err = create(false)
	}
	if err == nil && o.wait {
		res.Document, err = waitUntilReady(ctx, s, res.GetDocument())
	}
	return out.Show(res, err, func() { describe(out, res.GetDocument()) })
}

func (o *options) verification(ctx context.Context, s *cmdutil.Session, base string) (*granaryv1.Verification, error) {
	reviewTime, err := cmdutil.ParseExpiry(o.reviewBy, time.Now())
	if err != nil {
		return nil, cmdutil.Usagef("--review-by must be a date such as 2030-06-30, or a duration such as 90d")
	}

	v := &granaryv1.Verification{ReviewTime: reviewTime}
	for _, source := range o.sources {
		if !strings.HasPrefix(source, resource.KBPrefix) {
			if source, err = s.DocumentID(ctx, base, source); err != nil {
				return nil, err
			}
		}
		v.Sources = append(v.Sources, &granaryv1.VerifiedSource{Document: source})
	}
	return v, nil
}

func waitUntilReady(ctx context.Context, s *cmdutil.Session, d *granaryv1.Document) (*granaryv1.Document, error) {
	for kb.DocumentState(d.GetState()).Pending() {
		if err := s.Sleep(ctx, pollInterval); err != nil {
			return nil, err
		}
		res, err := cmdutil.Call(ctx, s, s.Docs.GetDocument, &granaryv1.GetDocumentRequest{Name: d.GetName()})
		if err != nil {
			return nil, err
		}
		d = res.GetDocument()
	}

	if d.GetState() != granaryv1.DocumentState_DOCUMENT_STATE_READY {
		return nil, fmt.Errorf("the answer is stored, but not searchable: %s",
			cmp.Or(d.GetError().GetMessage(), output.Enum(d.GetState())))
	}
	return d, nil
}
