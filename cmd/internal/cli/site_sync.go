package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"connectrpc.com/connect/v2"
	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// syncing is the run of granary sync: folders are compared here, sites by the server.
func (a *app) syncing(o *addOptions, f *siteFlags) func(*cobra.Command, []string) error {
	folders := a.adding(o)
	return func(cmd *cobra.Command, args []string) error {
		kb, dirs, addresses := args[0], []string{args[0]}, []string(nil)
		for _, arg := range args[1:] {
			if strings.HasPrefix(arg, "http://") || strings.HasPrefix(arg, "https://") {
				addresses = append(addresses, arg)
			} else {
				dirs = append(dirs, arg)
			}
		}
		site, paths, err := f.site(cmd)
		switch {
		case err != nil:
			return err
		case len(addresses) == 0 && len(paths) > 0:
			return usagef("--every and --max-pages apply only to websites: the server cannot read your folders")
		}
		if len(dirs) > 1 {
			if err := folders(cmd, dirs); err != nil || len(addresses) == 0 {
				return err
			}
		}
		for _, name := range []string{"type", "meta", "on-duplicate", "ttl", "expires", "origin", "no-recursive"} {
			if len(dirs) == 1 && cmd.Flags().Changed(name) {
				return usagef("--%s applies only to folders", name)
			}
		}
		return a.run(func(ctx context.Context, s *session, out *output, _ []string) error {
			for _, address := range addresses {
				site.Address = address
				y := &siteSync{session: s, out: out, kb: kb, dryRun: o.dryRun, force: o.force, wait: o.wait}
				if err := y.run(ctx, site, paths); err != nil {
					return err
				}
			}
			return nil
		})(cmd, args)
	}
}

// siteSync has the server compare one site.
type siteSync struct {
	session *session
	out     *output
	kb      string

	dryRun, force, wait bool
}

func (y *siteSync) run(ctx context.Context, site *granaryv1.Site, paths []string) error {
	if y.dryRun {
		return y.preview(ctx, site)
	}
	name, err := y.follow(ctx, site, paths)
	if err != nil {
		return err
	}
	begun, err := callWithRetry(ctx, y.session, y.session.sites.RunSite, &granaryv1.RunSiteRequest{Name: name, Force: y.force, RequestId: requestID()})
	if err != nil {
		return err
	}
	if !y.wait {
		return y.out.show(begun, nil, func() {
			y.out.printf("started run %d of site %s; check progress with: granary site show %s %s\n", begun.GetRun().GetNumber(), lastSegment(name), shortKB(y.kb), lastSegment(name))
		})
	}
	return y.await(ctx, name, begun.GetRun().GetNumber())
}

// follow makes the site, or changes it if it is there; paths are what the flags say.
func (y *siteSync) follow(ctx context.Context, site *granaryv1.Site, paths []string) (string, error) {
	res, err := call(ctx, y.session, y.session.sites.CreateSite, &granaryv1.CreateSiteRequest{Parent: kbName(y.kb), Site: site, RequestId: requestID()})
	if err == nil {
		return res.GetSite().GetName(), nil
	}
	var rpc *connect.Error
	if !errors.As(err, &rpc) || detailsOf(rpc).reason != "SITE_EXISTS" {
		return "", err
	}
	name := kbName(y.kb) + "/sites/" + detailsOf(rpc).metadata["site"]
	if len(paths) == 0 {
		return name, nil
	}
	changed := &granaryv1.Site{Name: name, MaxPages: site.GetMaxPages(), Interval: site.GetInterval()}
	_, err = call(ctx, y.session, y.session.sites.UpdateSite, &granaryv1.UpdateSiteRequest{Site: changed, UpdateMask: &fieldmaskpb.FieldMask{Paths: paths}, RequestId: requestID()})
	return name, err
}

// preview says what a run would do.
func (y *siteSync) preview(ctx context.Context, site *granaryv1.Site) error {
	res, err := call(ctx, y.session, y.session.sites.PreviewSite, &granaryv1.PreviewSiteRequest{Parent: kbName(y.kb), Address: site.GetAddress(), MaxPages: site.GetMaxPages()})
	return y.out.show(res, err, func() {
		for _, kind := range []struct {
			verb  string
			pages []string
		}{{"new", res.GetNewPages()}, {"gone", res.GetGonePages()}} {
			for _, address := range kind.pages {
				y.out.printf("%-9s  %s\n", kind.verb, oneLine(address))
			}
		}
		for _, note := range res.GetNotes() {
			y.out.notef("%s", note)
		}
		y.out.notef("dry run: %d new, %d to recheck, %d gone, %d disallowed by robots.txt",
			res.GetNewCount(), res.GetKnownCount(), res.GetGoneCount(), res.GetForbiddenCount())
		if res.GetNeedsForce() {
			y.out.notef("this sync would delete most documents of the website, which requires --force")
		}
	})
}

// siteLook is the time between two looks at a run.
const siteLook = 500 * time.Millisecond

// await follows a run to its end, and then its documents.
func (y *siteSync) await(ctx context.Context, name string, number int64) error {
	run, err := y.ended(ctx, name, number)
	if err != nil {
		return err
	}
	if err := y.out.show(run, nil, func() { y.out.siteRun(run) }); err != nil {
		return err
	}
	return awaitSourceDocuments(ctx, y.session, run, sourceLabels{y.kb, "site", lastSegment(name), "page"}, func() (syncedSource, error) {
		res, err := callWithRetry(ctx, y.session, y.session.sites.GetSite, &granaryv1.GetSiteRequest{Name: name})
		return res.GetSite(), err
	})
}

// ended answers with a run when it is over.
func (y *siteSync) ended(ctx context.Context, name string, number int64) (*granaryv1.SiteRun, error) {
	said := int32(-1)
	for {
		res, err := callWithRetry(ctx, y.session, y.session.sites.ListSiteRuns, &granaryv1.ListSiteRunsRequest{Parent: name})
		if err != nil {
			return nil, err
		}
		for _, r := range res.GetRuns() {
			switch {
			case r.GetNumber() != number:
			case r.GetEndTime() != nil:
				return r, nil
			case y.out.errTTY && r.GetListedCount() > 0 && r.GetDoneCount() != said:
				said = r.GetDoneCount()
				y.out.notef("%d of %d pages", said, r.GetListedCount())
			}
		}
		if err := y.session.sleep(ctx, siteLook); err != nil {
			return nil, err
		}
	}
}

// sourceLabels are the words that messages use for a site or a connector.
type sourceLabels struct{ kb, kind, id, item string }

// awaitSourceDocuments waits until no document of a source is being processed. It fails if the run or a document did.
func awaitSourceDocuments(ctx context.Context, s *session, run syncRun, l sourceLabels, get func() (syncedSource, error)) error {
	source, err := get()
	for err == nil && !allTerminal(source.GetDocumentCounts()) {
		if err = s.sleep(ctx, siteLook); err == nil {
			source, err = get()
		}
	}
	if err != nil {
		return err
	}
	switch failed := source.GetDocumentCounts()["FAILED"]; {
	case run.GetError() != nil:
		return &failure{message: fmt.Sprintf("run %d of %s %s did not complete", run.GetNumber(), l.kind, l.id)}
	case run.GetFailedCount() > 0:
		return &failure{message: plural(int(run.GetFailedCount()), l.item) + " failed"}
	case failed > 0:
		return &failure{message: plural(int(failed), "document") + " of the " + l.kind + " could not be processed",
			notes: []string{"list them with: granary doc list " + shortKB(l.kb) + " --state failed"}}
	}
	return nil
}
