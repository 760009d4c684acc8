package connector

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/fieldmaskpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// NewSiteCmd returns the command "granary site".
func NewSiteCmd(a *cmdutil.App) *cobra.Command {
	cmd := a.WithClientFlags(cmdutil.Group(&cobra.Command{
		Use:   "site",
		Short: "Manage synced websites and their crawl runs",
		Long: `Add a website to a knowledge base with "granary sync". SITE is the website's URL, or the name that
"granary site list" shows.`,
		Example: `  granary sync handbook https://docs.example.com/ --every 24h
  granary site list handbook
  granary site runs handbook docs-example-com`,
	}))
	cmd.AddCommand(newSiteListCmd(a), newSiteShowCmd(a), newSiteRunsCmd(a), newSiteUpdateCmd(a), newSiteDeleteCmd(a))
	return cmd
}

// resolveSite returns the resource name of a site that is given by id, resource name or URL.
func resolveSite(ctx context.Context, s *cmdutil.Session, kb, site string) (string, error) {
	if !strings.Contains(site, "://") {
		return resource.KBName(kb) + "/sites/" + resource.LastSegment(site), nil
	}
	all, err := cmdutil.Call(ctx, s, s.Sites.ListSites, &granaryv1.ListSitesRequest{Parent: resource.KBName(kb)})
	if err != nil {
		return "", err
	}
	for _, existing := range all.GetSites() {
		if strings.TrimRight(existing.GetAddress(), "/") == strings.TrimRight(site, "/") {
			return existing.GetName(), nil
		}
	}
	return "", &cmdutil.Failure{
		Message: fmt.Sprintf("%s does not sync %s", resource.KBID(kb), site),
		Notes:   []string{"add it with: granary sync " + resource.KBID(kb) + " " + site},
	}
}

func newSiteListCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:     "list KB",
		Short:   "List the websites synced into a knowledge base",
		Example: "  granary site list handbook",
		Args:    cmdutil.ExactArgs("KB"),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			all, err := cmdutil.Call(
				ctx,
				s,
				s.Sites.ListSites,
				&granaryv1.ListSitesRequest{Parent: resource.KBName(args[0])},
			)
			return out.Show(all, err, func() {
				var rows [][]output.Cell
				for _, site := range all.GetSites() {
					rows = append(
						rows,
						output.Cells(
							resource.LastSegment(site.GetName()),
							strconv.FormatInt(documents(site), 10),
							schedule(site),
							output.Dash(
								output.Time(site.GetLastRun().GetBeginTime()),
							),
							runOutcome(site.GetLastRun(), "page"),
							site.GetAddress(),
						),
					)
				}
				out.List(
					fmt.Sprintf("no websites; add one with: granary sync %s https://…", resource.KBID(args[0])),
					[]string{"SITE", "DOCUMENTS", "INTERVAL", "LAST RUN", "OUTCOME", "URL"},
					rows,
				)
			})
		}),
	}
}

// syncedSource is a site or a connector.
type syncedSource interface {
	GetDocumentCounts() map[string]int64
	GetInterval() *durationpb.Duration
	GetPaused() bool
}

// documents counts the documents of a source.
func documents(site syncedSource) (n int64) {
	for _, count := range site.GetDocumentCounts() {
		n += count
	}
	return n
}

// schedule formats the sync interval of a source.
func schedule(site syncedSource) string {
	switch {
	case site.GetInterval().AsDuration() == 0:
		return "-"
	case site.GetPaused():
		return cmdutil.FormatDuration(site.GetInterval().AsDuration()) + " (paused)"
	}
	return cmdutil.FormatDuration(site.GetInterval().AsDuration())
}

// syncRun is a run of a site or a connector.
type syncRun interface {
	proto.Message
	GetNumber() int64
	GetNotes() []string
	GetEndTime() *timestamppb.Timestamp
	GetError() *granaryv1.DocumentError
	GetFailedCount() int32
	GetDoneCount() int32
	GetListedCount() int32
}

// runOutcome summarizes a run, which may be a nil message.
func runOutcome(run syncRun, noun string) string {
	switch {
	case !run.ProtoReflect().IsValid():
		return "-"
	case run.GetEndTime() == nil:
		return "running"
	case run.GetError() != nil:
		return run.GetError().GetReason()
	case run.GetFailedCount() > 0:
		return output.Plural(int(run.GetFailedCount()), noun) + " failed"
	}
	return "ok"
}

func newSiteShowCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:     "show KB SITE",
		Short:   "Show a website's sync settings and last run",
		Example: "  granary site show handbook docs-example-com",
		Args:    cmdutil.ExactArgs("KB", "SITE"),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			name, err := resolveSite(ctx, s, args[0], args[1])
			if err != nil {
				return err
			}
			res, err := cmdutil.Call(ctx, s, s.Sites.GetSite, &granaryv1.GetSiteRequest{Name: name})
			return out.Show(res, err, func() { printSite(out, res.GetSite()) })
		}),
	}
}

func printSite(o *output.Printer, site *granaryv1.Site) {
	maxPages := "10000"
	if site.GetMaxPages() > 0 {
		maxPages = strconv.Itoa(int(site.GetMaxPages()))
	}
	rows := [][]output.Cell{
		output.Cells("site", resource.LastSegment(site.GetName())), output.Cells("URL", site.GetAddress()),
		output.Cells("documents", strconv.FormatInt(documents(site), 10)), output.Cells("max pages", maxPages),
		output.Cells("interval", schedule(site)), output.Cells("next run",
			output.Dash(output.Time(site.GetNextRunTime()))),
	}
	o.Table(nil, append(rows, output.RuleRows(site.GetAccess())...))
	if site.GetLastRun() == nil {
		return
	}
	printSiteRun(o, site.GetLastRun())
}

// printSiteRun prints a run with its notes and failures.
func printSiteRun(o *output.Printer, run *granaryv1.SiteRun) {
	printSiteRuns(o, run)
	noteRun(o, run, "page", run.GetFailures(), (*granaryv1.SitePageFailure).GetAddress)
}

func printSiteRuns(o *output.Printer, runs ...*granaryv1.SiteRun) {
	count := func(n int32) string { return strconv.Itoa(int(n)) }
	var rows [][]output.Cell
	for _, r := range runs {
		rows = append(
			rows,
			output.Cells(
				strconv.FormatInt(r.GetNumber(), 10),
				output.Time(r.GetBeginTime()),
				output.Dash(output.Time(r.GetEndTime())),
				count(
					r.GetNewCount(),
				),
				count(r.GetChangedCount()),
				count(r.GetUnchangedCount()),
				count(r.GetMovedCount()),
				count(r.GetGoneCount()),
				count(r.GetFailedCount()),
				count(r.GetForbiddenCount()),
				runOutcome(r, "page"),
			),
		)
	}
	o.Table(
		[]string{
			"RUN", "STARTED", "ENDED", "NEW", "CHANGED", "UNCHANGED", "MOVED", "GONE", "FAILED", "FORBIDDEN",
			"OUTCOME",
		},
		rows,
	)
}

func newSiteRunsCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:     "runs KB SITE",
		Short:   "List a website's recent crawl runs, newest first",
		Example: "  granary site runs handbook https://docs.example.com/",
		Args:    cmdutil.ExactArgs("KB", "SITE"),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			name, err := resolveSite(ctx, s, args[0], args[1])
			if err != nil {
				return err
			}
			res, err := cmdutil.Call(ctx, s, s.Sites.ListSiteRuns, &granaryv1.ListSiteRunsRequest{Parent: name})
			return out.Show(res, err, func() { printSiteRuns(out, res.GetRuns()...) })
		}),
	}
}

// SiteFlags are the crawl schedule, the page limit and the access rule of a website.
type SiteFlags struct {
	every string
	pages int32
	rule  *cmdutil.RuleFlags
}

// Add adds --every, --max-pages and --no-rule to cmd. rule has the rule flags, which the caller has added.
func (f *SiteFlags) Add(cmd *cobra.Command, rule *cmdutil.RuleFlags) {
	f.rule = rule
	rule.AddRemoval(cmd.Flags(), "website")
	cmd.Flags().StringVar(&f.every, "every", "",
		"recrawl the website at this interval, such as 24h or 7d; 0 disables the schedule")
	cmd.Flags().Int32Var(&f.pages, "max-pages", 0, "maximum number of pages to crawl (default 10000)")
}

// Site builds a Site from the flags, with the update mask paths of those that were passed.
func (f *SiteFlags) Site(cmd *cobra.Command) (*granaryv1.Site, []string, error) {
	rule, err := f.rule.Rule()
	if err != nil {
		return nil, nil, err
	}

	site := &granaryv1.Site{MaxPages: f.pages, Access: rule}
	var paths []string
	if rule != nil || f.rule.Removes() {
		paths = append(paths, "access")
	}
	if cmd.Flags().Changed("every") {
		if f.every != "0" {
			d, err := cmdutil.ParseDuration(f.every)
			if err != nil {
				return nil, nil, cmdutil.Usagef("--every: %s", err)
			}
			site.Interval = durationpb.New(d)
		}
		paths = append(paths, "interval")
	}
	if cmd.Flags().Changed("max-pages") {
		paths = append(paths, "max_pages")
	}
	return site, paths, nil
}

func newSiteUpdateCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "update KB SITE",
		Short: "Update a website's schedule, page limit or access rule",
		Long:  `A new access rule replaces the website's rule, and applies to all its pages immediately.`,
		Example: `  granary site update handbook docs-example-com --every 7d
  granary site update handbook docs-example-com --allow group:staff
  granary site update handbook docs-example-com --paused`,
		Args: cmdutil.ExactArgs("KB", "SITE"),
	}
	var rule cmdutil.RuleFlags
	rule.Add(cmd.Flags())
	var f SiteFlags
	f.Add(cmd, &rule)
	paused := cmd.Flags().Bool("paused", false, "pause scheduled crawls; --paused=false resumes them")
	editFlags := cmdutil.AddRuleEditFlags(cmd.Flags())
	a.AddWideningFlag(cmd)
	dryRun := cmdutil.AddAccessDryRunFlag(cmd.Flags())
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		site, paths, err := f.Site(cmd)
		if err != nil {
			return err
		}

		edit, err := editFlags.Edit(s, slices.Contains(paths, "access"))
		if err != nil {
			return err
		}
		if edit != nil {
			paths = append(paths, "access_edit")
		}

		if cmd.Flags().Changed("paused") {
			site.Paused = *paused
			paths = append(paths, "paused")
		}
		if len(paths) == 0 {
			return cmdutil.Usagef("nothing to change: pass --every, --max-pages, --paused or an access rule")
		}
		if err := s.CheckSourceRuleSupport(ctx, site.GetAccess()); err != nil {
			return err
		}

		if site.Name, err = resolveSite(ctx, s, args[0], args[1]); err != nil {
			return err
		}
		if *dryRun {
			if edit == nil && !slices.Contains(paths, "access") {
				return cmdutil.Usagef("--dry-run previews only a change of the access rule")
			}
			return s.ShowAccessPreview(
				ctx,
				out,
				cmdutil.ConnectorPreview(args[0], site.GetName(), site.GetAccess(), edit),
			)
		}

		res, err := cmdutil.Call(ctx, s, s.Sites.UpdateSite, &granaryv1.UpdateSiteRequest{
			Site:       site,
			UpdateMask: &fieldmaskpb.FieldMask{Paths: paths},
			AccessEdit: edit,
			RequestId:  cmdutil.RequestID(),
		})
		defer out.NoteEffect(res.GetEffect())
		return out.Show(res, err, func() { printSite(out, res.GetSite()) })
	})
	return cmd
}

func newSiteDeleteCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "delete KB SITE",
		Short:   "Stop syncing a website",
		Long:    `Removes the website from the knowledge base. Its documents are kept, unless you pass --documents.`,
		Example: "  granary site delete handbook docs-example-com --documents",
		Args:    cmdutil.ExactArgs("KB", "SITE"),
	}
	documents := cmd.Flags().Bool("documents", false, "also delete the website's documents")
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		name, err := resolveSite(ctx, s, args[0], args[1])
		if err != nil {
			return err
		}
		res, err := cmdutil.Call(ctx, s, s.Sites.DeleteSite, &granaryv1.DeleteSiteRequest{
			Name:            name,
			DeleteDocuments: *documents,
			RequestId:       cmdutil.RequestID(),
		})
		return out.Show(res, err, func() { out.Printf("deleted site %s\n", resource.LastSegment(name)) })
	})
	return cmd
}

// runFailure is a page or an item that a run could not sync.
type runFailure interface {
	GetReason() string
	GetMessage() string
}

// noteRun writes a run's notes and failures to standard error.
func noteRun[F runFailure](o *output.Printer, run syncRun, item string, failures []F, nameOf func(F) string) {
	for _, note := range run.GetNotes() {
		o.Notef("%s", output.OneLine(note))
	}
	for _, f := range failures {
		o.Notef("failed  %s  %s: %s", output.OneLine(nameOf(f)), f.GetReason(), output.OneLine(f.GetMessage()))
	}
	if more := int(run.GetFailedCount()) - len(failures); more > 0 {
		o.Notef("and %s more", output.Plural(more, item))
	}
	if e := run.GetError(); e != nil {
		o.Notef("%s: %s", e.GetReason(), output.OneLine(e.GetMessage()))
	}
}
