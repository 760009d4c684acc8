package doc

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// addOptions are the flags of doc add.
type addOptions struct {
	create      bool
	wait        bool
	id          string
	name        string
	mediaType   string
	meta        []string
	onDuplicate string
	noRecursive bool
	images      bool
	recordings  bool
	concurrency int
	ttl         string
	expires     string
	date        string
	origin      string
	prune       bool
	force       bool
	dryRun      bool
	waitFinal   bool
	access      cmdutil.RuleFlags
}

func newAddCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "add KB SOURCE...",
		Short: "Add documents from files, folders, URLs or standard input",
		Long: `Adds documents to a knowledge base. SOURCE is one of:

  file     the file, whatever its name; each file in a ZIP or tar archive becomes a document
  folder   all files below it, except hidden and system files, node_modules, symbolic links,
           images (see --images), recordings (see --recordings), and file types that contain no text
  'glob'   the matching files, except hidden ones
  URL      a web page (http or https), which the server fetches
  -        standard input

A document is identified by its source. Its id is derived from the path below the folder, or from
the URL, and never changes: keys.md becomes keys.md-16af9751. Use --id to choose another. Adding a
source again has these results:

  changed content   a new version; searches return the old one until the new one is ready
  same content      "unchanged", or "updated" if you pass a new name, metadata, expiry or access rule;
                    a failed or cancelled document is retried; see also --on-duplicate
  moved file        the same document, if the file is still inside the folder
  URL               the page is fetched again; --wait shows whether it changed

Documents whose files were deleted are kept, unless you pass --prune or use "granary sync".

A failed source does not stop the others, but the exit code is 1. The command returns when all
documents are durably queued, or with --wait when all are processed. --dry-run checks that files are
readable; it does not parse files or fetch URLs.

--json prints one object for each server response and, with --wait, each document's final event.`,
		Example: `  granary doc add handbook ./docs --create --wait
  granary doc add handbook leave.md travel.pdf --meta team=people --meta year:=2027
  granary doc add handbook salaries.md --allow user:u17 --allow group:ops --deny user:u42
  granary doc add handbook https://example.com/policy.html
  pandoc notes.odt -t markdown | granary doc add handbook - --name notes.md --id notes`,
		Args: cmdutil.MinArgs("KB", "SOURCE"),
	}
	var o addOptions
	f := cmd.Flags()
	f.BoolVar(&o.create, "create", false, "create the knowledge base with default settings if it does not exist")
	f.StringVar(&o.id, "id", "", "document id (single source only)")
	f.StringVar(&o.name, "name", "", "display name (single source only)")
	f.BoolVar(&o.prune, "prune", false, "delete documents whose files were removed from the folder")
	o.flags(f)
	a.AddWideningFlag(cmd)

	add := runAdd(a, &o)
	cmd.RunE = func(cmd *cobra.Command, args []string) error { return o.suggestCreate(add(cmd, args)) }
	return cmd
}

// flags adds the flags that "doc add" and "sync" share.
func (o *addOptions) flags(f *pflag.FlagSet) {
	f.BoolVar(&o.wait, "wait", false, "wait until all documents are processed; exit with 1 if any fails")
	f.BoolVar(&o.waitFinal, "wait-final", false,
		"like --wait, and then wait until a local model has replaced all interim vectors")
	o.sourceFlags(f)
	f.IntVar(&o.concurrency, "concurrency", 4, "number of parallel uploads")
	f.BoolVar(&o.force, "force", false, "allow deleting or blanking most documents of a folder or website")
	f.BoolVar(&o.dryRun, "dry-run", false, "show the planned changes without applying them")
}

// sourceFlags adds the flags that select sources and set the properties of their documents.
func (o *addOptions) sourceFlags(f *pflag.FlagSet) {
	f.StringVar(&o.mediaType, "type", "", "media type (default: detected from name and content)")
	f.StringArrayVar(&o.meta, "meta", nil,
		"metadata for filters: `key=value`, or key:=value for a number, time, boolean or JSON list (repeatable)")
	f.StringVar(&o.onDuplicate, "on-duplicate", "return",
		"action if the content is unchanged: return, new-version or fail (DOCUMENT_DUPLICATE)")
	o.access.Add(f)
	f.BoolVar(&o.noRecursive, "no-recursive", false, "skip subfolders")
	f.BoolVar(&o.images, "images", false, "also add the images in folders, such as scans")
	f.BoolVar(&o.recordings, "recordings", false, "also add the audio and video files in folders, to be transcribed")
	f.StringVar(&o.date, "date", "",
		"the documents' own `date` or time, for ranking by recency (default: from name, properties or title)")
	f.StringVar(&o.ttl, "ttl", "", "erase the documents after this duration, such as 30d or 12h")
	f.StringVar(&o.expires, "expires", "", "erase the documents at this `time` (RFC 3339)")
	f.StringVar(&o.origin, "origin", "",
		"stable `URL` that identifies the folder or file wherever it is stored (default: its path)")
}

// runAdd returns the RunE of a command that adds documents.
func runAdd(a *cmdutil.App, o *addOptions) func(*cobra.Command, []string) error {
	return a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		template, err := o.spec(args[0])
		if err != nil {
			return err
		}
		set, err := o.sources(ctx, a, args[1:])
		if err != nil {
			return err
		}

		// The sources come first, so that a mistyped path leaves no empty knowledge base behind.
		if o.create {
			if exists, err := o.ensureKnowledgeBase(ctx, s, out, args[0], len(set.list)); err != nil || !exists {
				return err
			}
		}

		o.wait = o.wait || o.waitFinal
		ad := &adder{session: s, options: *o, template: template, kb: resource.KBName(args[0]), show: newDisplay(out)}
		s.Consent.Pause = ad.show.pause
		if err := ad.run(ctx, set); err != nil || !o.wait || o.dryRun {
			return err
		}
		if o.waitFinal {
			return awaitFinalVectors(ctx, s, out, ad.kb)
		}
		noteInterimVectors(ctx, s, out, ad.kb)
		return nil
	})
}

// spec builds the DocumentSpec template that all documents of the command share.
func (o *addOptions) spec(kb string) (*granaryv1.DocumentSpec, error) {
	if o.concurrency < 1 || o.concurrency > 64 {
		return nil, cmdutil.Usagef("--concurrency must be between 1 and 64")
	}

	onDuplicate, err := cmdutil.ParseEnumFlag[granaryv1.OnDuplicate]("--on-duplicate", o.onDuplicate)
	if err != nil {
		return nil, err
	}

	spec := &granaryv1.DocumentSpec{
		KnowledgeBase: resource.KBName(kb),
		MediaType:     o.mediaType,
		OnDuplicate:   onDuplicate,
	}
	if spec.Access, err = o.access.Rule(); err != nil {
		return nil, err
	}
	if spec.DocumentTime, err = cmdutil.ParseTimeFlag("--date", o.date); err != nil {
		return nil, err
	}
	if err := setMetadata(spec, o.meta); err != nil {
		return nil, err
	}
	return spec, o.expire(spec)
}

// sources expands args into sources, and reports the number of skipped files.
func (o *addOptions) sources(ctx context.Context, a *cmdutil.App, args []string) (*sourceSet, error) {
	if i := slices.Index(args, "-"); i >= 0 && slices.Contains(args[i+1:], "-") {
		return nil, cmdutil.Usagef("standard input (-) can be given only once")
	}
	if (o.id != "" || o.name != "") && len(args) > 1 {
		return nil, cmdutil.Usagef("--id and --name require a single source")
	}
	if o.origin != "" && len(args) > 1 {
		return nil, cmdutil.Usagef("--origin requires a single source")
	}

	set := &sourceSet{
		origin:         o.origin,
		missingIsEmpty: o.prune && o.force,
		withImages:     o.images,
		withRecordings: o.recordings,
	}
	set.expand(args, func() ([]byte, error) {
		return cmdutil.Interruptible(ctx, func() ([]byte, error) { return readStdin(a.Env.Stdin) })
	}, !o.noRecursive)
	set.reportSkipped(a.Env.Stderr)
	if len(set.list) == 0 && !o.prune {
		return nil, &cmdutil.Failure{Message: "no supported files found in " + strings.Join(args, ", ")}
	}

	if o.id != "" || o.name != "" {
		if len(set.list) != 1 {
			return nil, cmdutil.Usagef("--id and --name require a single source, but %s has %d", args[0], len(set.list))
		}
		set.list[0].setIDAndName(o.id, o.name)
	}

	return set, nil
}

// expire sets the expiration of spec from --ttl or --expires.
func (o *addOptions) expire(spec *granaryv1.DocumentSpec) error {
	switch {
	case o.ttl != "" && o.expires != "":
		return cmdutil.Usagef("--ttl and --expires are mutually exclusive")
	case o.ttl != "":
		ttl, err := cmdutil.ParseDuration(o.ttl)
		if err != nil {
			return cmdutil.Usagef("--ttl: %s", err)
		}
		spec.Expiration = &granaryv1.DocumentSpec_Ttl{Ttl: durationpb.New(ttl)}
	case o.expires != "":
		at, err := cmdutil.ParseTimeFlag("--expires", o.expires)
		if err != nil {
			return err
		}
		spec.Expiration = &granaryv1.DocumentSpec_ExpireTime{ExpireTime: at}
	}

	return nil
}
