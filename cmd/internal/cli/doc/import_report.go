package doc

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/internal/records/importer"
)

const importProgressEvery = 5 * time.Second

// notef prints a line in place of the progress bar.
func (im *fileImport) notef(format string, args ...any) {
	im.bar.Close()
	im.out.Notef("%s", strings.ReplaceAll(output.Sanitize(fmt.Sprintf(format, args...)), "\n", " "))
}

// Note implements [importer.Observer].
func (im *fileImport) Note(text string) { im.notef("note: %s", text) }

// Warn implements [importer.Observer].
func (im *fileImport) Warn(text string) { im.notef("warning: %s", text) }

// Failed implements [importer.Observer].
func (im *fileImport) Failed(f importer.Failure) {
	im.notef("%s, line %d: %s", im.name, f.Line, strings.TrimPrefix(f.Reason+": "+f.Message, ": "))
}

// Mapped implements [importer.Observer].
func (im *fileImport) Mapped(r *importer.Report) {
	m := r.Fields
	show := func(role string, fields []string, otherwise string) {
		if text := cmp.Or(strings.Join(fields, ", "), otherwise); text != "" && !im.out.JSON {
			im.notef("%-9s %s", role, text)
		}
	}
	var metadata []string
	for _, key := range slices.Sorted(maps.Keys(m.Types)) {
		metadata = append(metadata, fmt.Sprintf("%s (%s)", key, m.Types[key]))
	}

	show("id", m.ID, "none: an edited record becomes a new document; name a field with --id")
	show("title", m.Title, "")
	if !im.UpdateMetadata {
		show("text", m.Text, "all fields")
	}
	show("date", m.Date, "")
	show("link", m.Link, "")
	show("access", m.Access, "")
	show("vector", m.Vector, "")
	show("metadata", metadata, "")
}

// Progressed implements [importer.Observer].
func (im *fileImport) Progressed(r *importer.Report, pending int64) {
	if time.Since(im.reported) >= importProgressEvery {
		im.reported = time.Now()
		im.notef("%s read, %d waiting to be processed", output.Plural(r.Read, "record"), pending)
	}
}

// finish prints the result, even if err stopped the import early.
func (im *fileImport) finish(r *importer.Report, err error) error {
	if r.Read+r.Deleted == 0 {
		return err
	}

	switch read := output.Plural(r.Read, "record"); {
	case im.out.JSON:
		err = cmp.Or(err, im.out.JSONValue(r))
	case im.DryRun:
		im.out.Printf("dry run: %s, %d invalid, %d to delete, %d to create, %d to update, %d unchanged\n",
			read, r.Failed, r.Deleted, r.Created, r.Updated, r.Unchanged)
	default:
		im.out.Printf("%s: %d created, %d updated, %d unchanged, %d deleted, %d failed\n",
			read, r.Created, r.Updated, r.Unchanged, r.Deleted, r.Failed)
	}

	switch {
	case err != nil && !im.DryRun:
		im.notef("note: the import is incomplete; running it again skips what was imported")
	case err == nil && r.Failed > 0:
		return &cmdutil.Failure{Message: fmt.Sprintf("%d of %s failed", r.Failed, output.Plural(r.Read, "record"))}
	}

	return cmp.Or(err, im.out.WriteErr)
}
