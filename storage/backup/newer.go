package backup

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strings"
	"time"
)

// scheduledName matches the names of scheduled backups and ledgers, and captures the store's ID, the time, and a
// ledger's owner.
var scheduledName = regexp.MustCompile(`^` + filePrefix + `(\w+)(?:\.at|-0\.at)?-(\d{8}T\d{6}Z)\.(owner-\w+)?`)

// A Successor is a ledger or backup that may continue the journals of an older backup. It is not verified.
type Successor struct {
	File
	// IsScheduled is set if its name has the store's ID. Otherwise it may be from any store.
	IsScheduled bool
	// Owner is that of its [Header], or empty if unknown.
	Owner string
}

// FindSuccessors returns the ledgers and backups in a folder that were created after a time, newest first.
func FindSuccessors(ctx context.Context, in Destination, storeID string, after time.Time) ([]Successor, error) {
	names, err := listNames(ctx, in, "")
	if err != nil {
		return nil, err
	}

	// The files beside the backup are of use even if the subfolder cannot be read.
	inSubfolder, subfolderErr := listNames(ctx, in, ledgerSubfolder)
	names = append(names, inSubfolder...)

	var found []Successor
	for _, name := range names {
		match := scheduledName.FindStringSubmatch(strings.TrimPrefix(name, ledgerSubfolder))
		hasSuffix := strings.HasSuffix(name, ledgerSuffix) || strings.HasSuffix(name, fileSuffix)
		if !hasSuffix || match != nil && match[1] != storeID || slices.Contains(names, name+partialSuffix) {
			continue
		}

		// A scheduled file that cannot be read must not go unnoticed, so its name dates it.
		h, err := peekHeader(ctx, in, name)
		if err != nil && match != nil {
			h.Owner = match[3]
			h.Created, err = time.Parse(timeLayout, match[2])
		}
		if err == nil && h.Created.After(after) {
			found = append(found, Successor{File{Name: name, Created: h.Created}, match != nil, h.Owner})
		}
	}

	slices.SortFunc(found, func(a, b Successor) int { return b.Created.Compare(a.Created) })
	return found, cmp.Or(ctx.Err(), subfolderErr)
}

func peekHeader(ctx context.Context, in Folder, name string) (Header, error) {
	body, err := in.Open(ctx, name)
	if err != nil {
		return Header{}, err
	}
	defer func() { _ = body.Close() }() // read-only

	r, err := readHeader(body)
	if err != nil {
		return Header{}, err
	}
	return r.Header, nil
}
