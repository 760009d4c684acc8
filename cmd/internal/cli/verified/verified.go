// Package verified implements "granary verified", which writes, lists and reviews verified answers.
package verified

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// NewCmd returns the command "granary verified".
func NewCmd(a *cmdutil.App) *cobra.Command {
	cmd := a.WithClientFlags(cmdutil.Group(&cobra.Command{
		Use:   "verified",
		Short: "Write and review verified answers",
		Long: `A verified answer is a document that an editor vouches for. When a question retrieves it, the LLM reads
it first. Only those who may read all its sources can see it. Use granary doc to restrict or delete one.`,
		Example: `  granary verified add handbook "Can I carry over leave?" "Yes, five days." --source leave.md
  granary verified list handbook`,
	}))
	cmd.AddCommand(newAddCmd(a), newListCmd(a), newGetCmd(a), newReviewCmd(a))
	return cmd
}

func newListCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:     "list KB",
		Short:   "List verified answers, and whether they need a review",
		Example: "  granary verified list handbook",
		Args:    cmdutil.ExactArgs("KB"),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			all, err := list(ctx, s, args[0], "")
			return out.Show(all, err, func() {
				var rows [][]output.Cell
				for _, d := range all.GetDocuments() {
					v := d.GetVerification()
					id := resource.DocID(d.GetName())
					rows = append(rows, output.Cells(id, stateOf(v), reviewDate(v), v.GetAuthor(), d.GetDisplayName()))
				}
				out.List("no verified answers yet", []string{"ID", "STATE", "REVIEW", "AUTHOR", "QUESTION"}, rows)
			})
		}),
	}
}

// list returns the verified answers to a question, or to all if it is empty.
func list(ctx context.Context, s *cmdutil.Session, base, question string) (*granaryv1.ListDocumentsResponse, error) {
	all, err := cmdutil.ListAll(ctx, s, s.Docs.ListDocuments, &granaryv1.ListDocumentsRequest{
		Parent:           resource.KBName(base),
		DisplayName:      question,
		WithVerification: true,
		PageSize:         500,
	})
	if len(all.GetDocuments()) > 0 && all.GetDocuments()[0].GetVerification() == nil {
		return nil, errEarlierServer
	}
	return all, err
}

func newGetCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:     "get KB ID",
		Short:   "Show a verified answer and its sources",
		Example: `  granary verified get handbook "Can I carry over leave?"`,
		Args:    cmdutil.ExactArgs("KB", "ID"),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			d, text, err := read(ctx, s, args[0], args[1])
			return out.Show(&granaryv1.GetDocumentResponse{Document: d}, err, func() {
				for line := range strings.Lines(text) {
					out.Printf("%s\n", output.OneLine(strings.TrimRight(line, "\r\n")))
				}
				out.Printf("\n")
				describe(out, d)
			})
		}),
	}
}

// read returns a verified answer and its text. It downloads the source, which also works while the answer is hidden.
func read(ctx context.Context, s *cmdutil.Session, base, id string) (*granaryv1.Document, string, error) {
	res, err := cmdutil.WithDocument(ctx, s, base, id, func(name string) (*granaryv1.GetDocumentResponse, error) {
		return cmdutil.Call(ctx, s, s.Docs.GetDocument, &granaryv1.GetDocumentRequest{Name: name})
	})
	if err != nil {
		return nil, "", err
	}
	d := res.GetDocument()
	if d.GetVerification() == nil {
		return nil, "", cmdutil.Usagef("%s is not a verified answer; see granary verified list", output.OneLine(id))
	}

	stream, err := s.Docs.DownloadDocument(ctx, &granaryv1.DownloadDocumentRequest{Name: d.GetName()})
	if err != nil {
		return nil, "", err
	}
	var text strings.Builder
	err = cmdutil.Download(&text, stream)
	return d, text.String(), err
}

func describe(out *output.Printer, d *granaryv1.Document) {
	v := d.GetVerification()
	out.Printf("%s: %s (author %s, next review %s)\n",
		resource.DocID(d.GetName()), stateOf(v), output.OneLine(v.GetAuthor()), reviewDate(v))

	for _, source := range v.GetSources() {
		name := output.OneLine(cmp.Or(source.GetDisplayName(), resource.DocID(source.GetDocument())))
		switch {
		case source.GetDeleted():
			name += " (deleted)"
		case source.GetChanged():
			name += " (changed)"
		}
		out.Printf("source: %s\n", name)
	}
}

func stateOf(v *granaryv1.Verification) string { return output.FlagName(output.Enum(v.GetState())) }

func reviewDate(v *granaryv1.Verification) string {
	return v.GetReviewTime().AsTime().Format(time.DateOnly)
}

// markdownOf returns the text of an answer's document. The question is its title, which searches weigh most.
func markdownOf(question, answer string) string {
	return fmt.Sprintf("# %s\n\n%s\n", question, strings.TrimSpace(answer))
}
