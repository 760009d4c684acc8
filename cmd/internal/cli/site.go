package cli

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/fieldmaskpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func (a *app) siteCommand() *cobra.Command {
	cmd := a.client(a.group(&cobra.Command{
		Use:   "site",
		Short: "Manage synced websites and their crawl runs",
		Long: `Add a website to a knowledge base with "granary sync". SITE is the website's URL, or the name that
"granary site list" shows.`,
		Example: `  granary sync handbook https://docs.example.com/ --every 24h
  granary site list handbook
  granary site runs handbook docs-example-com`,
	}))
	cmd.AddCommand(a.siteList(), a.siteShow(), a.siteRuns(), a.siteUpdate(), a.siteDelete())
	return cmd
}

// siteName is the resource name of a site that is given by id, name or address.
func (s *session) siteName(ctx context.Context, kb, site string) (string, error) {
	if !strings.Contains(site, "://") {
		return kbName(kb) + "/sites/" + lastSegment(site), nil
	}
	all, err := call(ctx, s, s.sites.ListSites, &granaryv1.ListSitesRequest{Parent: kbName(kb)})
	if err != nil {
		return "", err
	}
	for _, there := range all.GetSites() {
		if strings.TrimRight(there.GetAddress(), "/") == strings.TrimRight(site, "/") {
			return there.GetName(), nil
		}
	}
	return "", &failure{message: fmt.Sprintf("%s does not sync %s", shortKB(kb), site), notes: []string{"add it with: granary sync " + shortKB(kb) + " " + site}}
}

func (a *app) siteList() *cobra.Command {
	return &cobra.Command{
		Use:     "list KB",
		Short:   "List the websites synced into a knowledge base",
		Example: "  granary site list handbook",
		Args:    exactArgs("KB"),
		RunE: a.run(func(ctx context.Context, s *session, out *output, args []string) error {
			all, err := call(ctx, s, s.sites.ListSites, &granaryv1.ListSitesRequest{Parent: kbName(args[0])})
			return out.show(all, err, func() {
				var rows [][]cell
				for _, site := range all.GetSites() {
					rows = append(rows, cells(lastSegment(site.GetName()), strconv.FormatInt(documents(site), 10), schedule(site),
						dash(stamp(site.GetLastRun().GetBeginTime())), runOutcome(site.GetLastRun(), "page"), site.GetAddress()))
				}
				out.list(fmt.Sprintf("no websites; add one with: granary sync %s https://…", shortKB(args[0])), []string{"SITE", "DOCUMENTS", "INTERVAL", "LAST RUN", "OUTCOME", "URL"}, rows)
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

// schedule says when a site is compared.
func schedule(site syncedSource) string {
	switch {
	case site.GetInterval().AsDuration() == 0:
		return "-"
	case site.GetPaused():
		return ageText(site.GetInterval().AsDuration()) + " (paused)"
	}
	return ageText(site.GetInterval().AsDuration())
}

// syncRun is a run of a site or a connector.
type syncRun interface {
	proto.Message
	GetNumber() int64
	GetNotes() []string
	GetEndTime() *timestamppb.Timestamp
	GetError() *granaryv1.DocumentError
	GetFailedCount() int32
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
		return plural(int(run.GetFailedCount()), noun) + " failed"
	}
	return "ok"
}

func (a *app) siteShow() *cobra.Command {
	return &cobra.Command{
		Use:     "show KB SITE",
		Short:   "Show a website's sync settings and last run",
		Example: "  granary site show handbook docs-example-com",
		Args:    exactArgs("KB", "SITE"),
		RunE: a.run(func(ctx context.Context, s *session, out *output, args []string) error {
			name, err := s.siteName(ctx, args[0], args[1])
			if err != nil {
				return err
			}
			res, err := call(ctx, s, s.sites.GetSite, &granaryv1.GetSiteRequest{Name: name})
			return out.show(res, err, func() { out.site(res.GetSite()) })
		}),
	}
}

func (o *output) site(site *granaryv1.Site) {
	most := "10000"
	if site.GetMaxPages() > 0 {
		most = strconv.Itoa(int(site.GetMaxPages()))
	}
	rows := [][]cell{
		cells("site", lastSegment(site.GetName())), cells("URL", site.GetAddress()),
		cells("documents", strconv.FormatInt(documents(site), 10)), cells("max pages", most),
		cells("interval", schedule(site)), cells("next run", dash(stamp(site.GetNextRunTime()))),
	}
	o.table(nil, rows)
	if site.GetLastRun() == nil {
		return
	}
	o.siteRun(site.GetLastRun())
}

// siteRun shows a run with all that it says.
func (o *output) siteRun(run *granaryv1.SiteRun) {
	o.siteRuns(run)
	noteRun(o, run, "page", run.GetFailures(), (*granaryv1.SitePageFailure).GetAddress)
}

func (o *output) siteRuns(runs ...*granaryv1.SiteRun) {
	count := func(n int32) string { return strconv.Itoa(int(n)) }
	var rows [][]cell
	for _, r := range runs {
		rows = append(rows, cells(strconv.FormatInt(r.GetNumber(), 10), stamp(r.GetBeginTime()), dash(stamp(r.GetEndTime())),
			count(r.GetNewCount()), count(r.GetChangedCount()), count(r.GetUnchangedCount()), count(r.GetMovedCount()), count(r.GetGoneCount()), count(r.GetFailedCount()),
			count(r.GetForbiddenCount()), runOutcome(r, "page")))
	}
	o.table([]string{"RUN", "STARTED", "ENDED", "NEW", "CHANGED", "UNCHANGED", "MOVED", "GONE", "FAILED", "FORBIDDEN", "OUTCOME"}, rows)
}

func (a *app) siteRuns() *cobra.Command {
	return &cobra.Command{
		Use:     "runs KB SITE",
		Short:   "List a website's recent crawl runs, newest first",
		Example: "  granary site runs handbook https://docs.example.com/",
		Args:    exactArgs("KB", "SITE"),
		RunE: a.run(func(ctx context.Context, s *session, out *output, args []string) error {
			name, err := s.siteName(ctx, args[0], args[1])
			if err != nil {
				return err
			}
			res, err := call(ctx, s, s.sites.ListSiteRuns, &granaryv1.ListSiteRunsRequest{Parent: name})
			return out.show(res, err, func() { out.siteRuns(res.GetRuns()...) })
		}),
	}
}

// siteFlags are how a site is followed.
type siteFlags struct {
	every string
	pages int32
}

func (f *siteFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.every, "every", "", "recrawl the website at this interval, such as 24h or 7d; 0 disables the schedule")
	cmd.Flags().Int32Var(&f.pages, "max-pages", 0, "maximum number of pages to crawl (default 10000)")
}

// site is what the flags say, and the paths of a mask for it.
func (f *siteFlags) site(cmd *cobra.Command) (*granaryv1.Site, []string, error) {
	site := &granaryv1.Site{MaxPages: f.pages}
	var paths []string
	if cmd.Flags().Changed("every") {
		if f.every != "0" {
			d, err := parseAge(f.every)
			if err != nil {
				return nil, nil, usagef("--every: %s", err)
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

func (a *app) siteUpdate() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "update KB SITE",
		Short: "Update a website's schedule or page limit",
		Example: `  granary site update handbook docs-example-com --every 7d
  granary site update handbook docs-example-com --paused`,
		Args: exactArgs("KB", "SITE"),
	}
	var f siteFlags
	f.add(cmd)
	paused := cmd.Flags().Bool("paused", false, "pause scheduled crawls; --paused=false resumes them")
	cmd.RunE = a.run(func(ctx context.Context, s *session, out *output, args []string) error {
		site, paths, err := f.site(cmd)
		if err != nil {
			return err
		}
		if cmd.Flags().Changed("paused") {
			site.Paused = *paused
			paths = append(paths, "paused")
		}
		if len(paths) == 0 {
			return usagef("nothing to change: pass --every, --max-pages or --paused")
		}
		if site.Name, err = s.siteName(ctx, args[0], args[1]); err != nil {
			return err
		}
		res, err := call(ctx, s, s.sites.UpdateSite, &granaryv1.UpdateSiteRequest{Site: site, UpdateMask: &fieldmaskpb.FieldMask{Paths: paths}, RequestId: requestID()})
		return out.show(res, err, func() { out.site(res.GetSite()) })
	})
	return cmd
}

func (a *app) siteDelete() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "delete KB SITE",
		Short:   "Stop syncing a website",
		Long:    `Removes the website from the knowledge base. Its documents are kept, unless you pass --documents.`,
		Example: "  granary site delete handbook docs-example-com --documents",
		Args:    exactArgs("KB", "SITE"),
	}
	documents := cmd.Flags().Bool("documents", false, "also delete the website's documents")
	cmd.RunE = a.run(func(ctx context.Context, s *session, out *output, args []string) error {
		name, err := s.siteName(ctx, args[0], args[1])
		if err != nil {
			return err
		}
		res, err := call(ctx, s, s.sites.DeleteSite, &granaryv1.DeleteSiteRequest{Name: name, DeleteDocuments: *documents, RequestId: requestID()})
		return out.show(res, err, func() { out.printf("deleted site %s\n", lastSegment(name)) })
	})
	return cmd
}

// runFailure is a page or an item that a run could not sync.
type runFailure interface {
	GetReason() string
	GetMessage() string
}

// noteRun writes a run's notes and failures to standard error.
func noteRun[F runFailure](o *output, run syncRun, item string, failures []F, nameOf func(F) string) {
	for _, note := range run.GetNotes() {
		o.notef("%s", oneLine(note))
	}
	for _, f := range failures {
		o.notef("failed  %s  %s: %s", oneLine(nameOf(f)), f.GetReason(), oneLine(f.GetMessage()))
	}
	if more := int(run.GetFailedCount()) - len(failures); more > 0 {
		o.notef("and %s more", plural(more, item))
	}
	if e := run.GetError(); e != nil {
		o.notef("%s: %s", e.GetReason(), oneLine(e.GetMessage()))
	}
}
