package doc

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func newDeleteCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "delete KB DOC...",
		Short:   "Delete documents and remove them from search results",
		Example: "  granary doc delete handbook leave.md-1f3870be",
		Args:    cmdutil.MinArgs("KB", "DOC"),
	}
	exclude := cmd.Flags().Bool("exclude", false,
		"also exclude a connector's document from its connector, so that no run adds it again")
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		failed := 0
		for _, arg := range args[1:] {
			res, err := cmdutil.WithDocument(ctx, s, args[0], arg, func(name string) (*emptypb.Empty, error) {
				return deleteDocument(ctx, s, out, name, *exclude)
			})
			if err != nil {
				if len(args) == 2 || ctx.Err() != nil {
					return err
				}
				failed++
				cmdutil.PrintFailure(out.Err, "failed "+output.OneLine(arg)+": ", s.Explain(ctx, err))
				continue
			}
			if err := out.Show(res, nil, func() { out.Printf("deleted %s\n", resource.DocID(arg)) }); err != nil {
				return err
			}
		}
		if failed > 0 {
			return &cmdutil.Failure{Message: fmt.Sprintf("%d of %d documents were not deleted", failed, len(args)-1)}
		}
		return nil
	})
	return cmd
}

// deleteDocument deletes a document, and warns if a connector or website will add it again.
func deleteDocument(
	ctx context.Context,
	s *cmdutil.Session,
	out *output.Printer,
	name string,
	exclude bool,
) (*emptypb.Empty, error) {
	found, err := cmdutil.Call(ctx, s, s.Docs.GetDocument, &granaryv1.GetDocumentRequest{Name: name})
	d := found.GetDocument()
	if exclude && err == nil && d.GetConnector() != "" && d.GetSite() == "" {
		err = excludeItem(ctx, s, d)
	}
	if exclude && err != nil { // without --exclude, the lookup is only needed for the warning
		return nil, err
	}

	res, err := cmdutil.Call(ctx, s, s.Docs.DeleteDocument, &granaryv1.DeleteDocumentRequest{
		Name:      name,
		RequestId: cmdutil.RequestID(),
	})
	switch source := output.OneLine(resource.LastSegment(d.GetConnector())); {
	case err == nil && d.GetArchive() != "":
		out.Notef(
			"this document comes back if its archive %s is added or synced with other content; remove the file from the archive",
			resource.DocID(d.GetArchive()),
		)
	case err != nil || d.GetConnector() == "":
	case d.GetSite() != "":
		out.Notef("the next sync of website %s adds %s again, unless you exclude it in the website's settings",
			source, output.OneLine(d.GetOrigin()))
	case !exclude:
		out.Notef(
			"the next run of connector %s adds this document again; to prevent that, add %s to its --exclude patterns, or delete with --exclude",
			source,
			output.OneLine(literalPattern(d.GetDisplayName())),
		)
	}

	return res, err
}

// excludeItem adds a document's path, which is its display name, to the exclude patterns of its connector.
func excludeItem(ctx context.Context, s *cmdutil.Session, d *granaryv1.Document) error {
	found, err := cmdutil.Call(
		ctx,
		s,
		s.Connectors.GetConnector,
		&granaryv1.GetConnectorRequest{Name: d.GetConnector()},
	)
	patterns, pattern := found.GetConnector().GetExclude(), literalPattern(d.GetDisplayName())
	if err != nil || slices.Contains(patterns, pattern) {
		return err
	}
	_, err = cmdutil.Call(ctx, s, s.Connectors.UpdateConnector, &granaryv1.UpdateConnectorRequest{
		RequestId:  cmdutil.RequestID(),
		Connector:  &granaryv1.Connector{Name: d.GetConnector(), Exclude: append(patterns, pattern)},
		UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"exclude"}},
	})
	return err
}

// literalPattern returns the pattern that matches only this path.
func literalPattern(path string) string {
	return "/" + strings.NewReplacer(`\`, `\\`, "*", `\*`, "?", `\?`, "[", `\[`).Replace(path)
}
