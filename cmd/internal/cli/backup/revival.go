package backup

import (
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/storeops"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/backup"
	"granary.dev/granary/storage/sealed"
)

// maxItemsShown is how many items a restore prints. A dry run, --json and a replay have all.
const maxItemsShown = 20

var errOtherStore = backup.Invalidf("the file is from another store")

// comparedFile is a newer ledger or backup.
type comparedFile struct {
	Ledger  string    `json:"ledger,omitempty"` // empty if there is none
	Written time.Time `json:"written,omitzero"`
}

// comparison says what a full restore brings back, according to newer ledgers or backups.
type comparison struct {
	// The newest file that lists items, or else the newest.
	comparedFile
	// Earlier has the files of other copies of the store that list items too, oldest first.
	Earlier []comparedFile `json:"earlier,omitempty"`
	Items   []string       `json:"items,omitempty"`

	// Unreadable is a still newer file of the store that could not be compared.
	Unreadable        string `json:"unreadable,omitempty"`
	unreadableWritten time.Time
}

// comparer compares a verified backup with newer files.
type comparer struct {
	out     *output.Printer
	file    backupLocation
	summary *backup.Summary
	keys    *sealed.BackupKeyring
	tempDir string
}

// withNewest compares with the newest usable file of each owner in the backup's folder, since a restored copy does not
// know what its original has erased. It only warns of failures, because nothing but the backup itself may stand in the
// way of a recovery.
func (c comparer) withNewest(ctx context.Context) (result comparison) {
	successors, err := backup.FindSuccessors(ctx, c.file.folder(), c.keys.StoreID(), c.summary.Created)
	if err != nil {
		c.out.Notef("warning: cannot search for a newer ledger: %s", output.OneLine(err.Error()))
	}

	isDone := make(map[string]bool) // by owner
	for _, s := range successors {
		if isDone[s.Owner] {
			continue
		}

		file := c.file.sibling(s.Name)
		found, err := c.with(ctx, file)
		switch {
		case ctx.Err() != nil:
			return result
		case err == nil:
			isDone[s.Owner] = true
			result.addEarlier(found)
			continue
		case errors.Is(err, errOtherStore):
			isDone[s.Owner] = s.Owner != ""
			continue
		}

		c.out.Notef("warning: cannot compare the backup with %s", output.OneLine(file.name+": "+err.Error()))
		mayBeForeign := !s.IsScheduled && errors.Is(err, sealed.ErrMasterKey)
		mayBeReplaced := s.Owner == "" && result.Ledger != ""
		if !mayBeForeign && !mayBeReplaced && result.Unreadable == "" {
			result.Unreadable, result.unreadableWritten = file.absolute(), s.Created
		}
	}
	return result
}

// addEarlier merges the comparison with a file that is older than those so far.
func (c *comparison) addEarlier(found comparison) {
	switch {
	case c.Ledger == "", len(c.Items) == 0 && len(found.Items) > 0:
		c.comparedFile = found.comparedFile
	case len(found.Items) > 0:
		c.Earlier = slices.Insert(c.Earlier, 0, found.comparedFile)
	}

	c.Items = append(c.Items, found.Items...)
	slices.Sort(c.Items)
	c.Items = slices.Compact(c.Items)
}

// with compares with one ledger or backup.
func (c comparer) with(ctx context.Context, file backupLocation) (comparison, error) {
	keys := &sealed.BackupKeyring{Master: c.keys.Master, KMS: c.keys.KMS}
	newer, err := verifyFile(ctx, c.out, file, keys)
	switch {
	case err != nil:
		return comparison{}, err
	case keys.StoreID() != c.keys.StoreID():
		return comparison{}, errOtherStore
	case newer.Created.Before(c.summary.Created):
		return comparison{}, backup.Invalidf("%s is older than the backup", file.name)
	}

	// With a KMS, each file has its own master keys, so both are rewrapped with a common one.
	key, oneTime, err := newOneTimeMaster()
	if err != nil {
		return comparison{}, err
	}
	extract := func(from backupLocation, verified *backup.Summary, keys *sealed.BackupKeyring) func(io.Writer) error {
		return func(w io.Writer) error {
			return from.read(ctx, c.out, "comparing", func(r *backup.Reader) error {
				r.Expect(verified)
				return backup.ExtractErasable(w, r, rewrapWith(ctx, keys, oneTime))
			})
		}
	}

	writeOlder, writeNewer := extract(c.file, c.summary, c.keys), extract(file, newer, keys)
	items, err := storeops.PreviewReplay(ctx, c.tempDir, key, writeOlder, writeNewer)
	return comparison{comparedFile: comparedFile{file.absolute(), newer.Created}, Items: items}, err
}

// revival returns what the restored store keeps until the operator decides.
func (c comparison) revival() storeapi.Revival {
	switch {
	case c.Unreadable != "":
		return storeapi.Revival{Ledger: c.Unreadable, Written: c.unreadableWritten.UnixMicro()}
	case len(c.Items) > 0:
		// Only the replay of the newest file ends the warning, so that one comes last.
		summary := []string{countByKind(c.Items)}
		for _, f := range c.Earlier {
			summary = append(summary, "for the changes in another copy of the store, first replay "+f.Ledger)
		}
		return storeapi.Revival{Ledger: c.Ledger, Written: c.Written.UnixMicro(), Summary: strings.Join(summary, "; ")}
	}
	return storeapi.Revival{}
}

// print writes to standard error, so that scripts find only the backup's summary on standard output.
func (c comparison) print(out *output.Printer, isDryRun bool) {
	if c.Ledger == "" {
		out.Notef("no newer ledger or backup was compared, so whatever was erased or revoked after the backup " +
			"comes back; before you admit clients, repeat that by hand, or with: granary backup replay FILE")
	} else {
		out.Notef("compared with %s; changes after %s are unknown",
			output.OneLine(c.Ledger), c.Written.Format(time.RFC3339))
	}
	for _, f := range c.Earlier {
		out.Notef("also compared with %s, from another copy of the store", output.OneLine(f.Ledger))
	}
	if c.Ledger != "" && len(c.Items) == 0 {
		out.Notef("nothing that was erased or revoked until then comes back")
	}

	for i, item := range c.Items {
		if i == maxItemsShown && !isDryRun {
			out.Notef("and %d more", len(c.Items)-i)
			break
		}
		out.Notef("comes back: %s", output.OneLine(item))
	}

	if r := c.revival(); r.IsPending() && !isDryRun {
		out.Notef("warning: %s", output.OneLine(r.Problem()))
		out.Notef("Start the server, and decide before you admit clients. %s", output.OneLine(r.Fix()))
	}
}

// itemKinds names the items of a replay by their resource names without the IDs.
var itemKinds = map[string]string{
	"tenants":                                   "tenant",
	"tenants/apiKeys":                           "API key",
	"tenants/endUsers":                          "end user",
	"tenants/files":                             "file",
	"tenants/groups":                            "outdated group",
	"tenants/knowledgeBases":                    "knowledge base",
	"tenants/knowledgeBases/accessRules":        "wider access rule",
	"tenants/knowledgeBases/connectors/access":  "wider access rule",
	"tenants/knowledgeBases/documents":          "document",
	"tenants/knowledgeBases/documents/access":   "wider access rule",
	"tenants/knowledgeBases/documents/metadata": "outdated metadata record",
	"tenants/members":                           "member credential",
	"tenants/roles":                             "role",
	"tenants/webhooks":                          "webhook",
}

// countByKind summarizes items without naming any, such as "1 API key, 2 documents".
func countByKind(items []string) string {
	counts := make(map[string]int)
	for _, item := range items {
		var collections []string
		for pair := range slices.Chunk(strings.Split(item, "/"), 2) {
			collections = append(collections, pair[0])
		}
		counts[cmp.Or(itemKinds[strings.Join(collections, "/")], "other item")]++
	}

	var parts []string
	for _, kind := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, output.Plural(counts[kind], kind))
	}
	return strings.Join(parts, ", ")
}
