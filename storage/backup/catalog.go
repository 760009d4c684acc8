package backup

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"time"
)

// Kind says what an [Entry] is.
type Kind string

// The kinds of entries.
const (
	KindFull        Kind = "full"
	KindIncremental Kind = "incremental"
	KindLedger      Kind = "ledger"
	// KindPartial is a backup that is being written, or was interrupted.
	KindPartial Kind = "partial"
	// KindUnreadable is a file whose start is damaged or cannot be read.
	KindUnreadable Kind = "unreadable"
)

// Entry is a backup or ledger in a folder. It is not verified.
type Entry struct {
	// Name is relative to the folder.
	Name    string    `json:"name"`
	Kind    Kind      `json:"kind"`
	Created time.Time `json:"created,omitzero"`
	// Bytes includes the rows that an incremental backup shares with others.
	Bytes int64 `json:"bytes"`
	// Installation is the ID of the store, which a restore keeps. Only the name of a scheduled file has it.
	Installation  string `json:"installation,omitempty"`
	ServerVersion string `json:"server_version,omitempty"`
	// Problem says why the file is unreadable.
	Problem string `json:"problem,omitempty"`
}

// IsRestorable reports whether the entry looks like a complete backup.
func (e Entry) IsRestorable() bool { return e.Kind == KindFull || e.Kind == KindIncremental }

// IsListedName reports whether name has the form of an [Entry]'s, and so is no path to somewhere else.
func IsListedName(name string) bool {
	return hasListedSuffix(name) && !strings.ContainsAny(strings.TrimPrefix(name, ledgerSubfolder), `/\`)
}

func hasListedSuffix(name string) bool {
	return strings.HasSuffix(name, fileSuffix) || strings.HasSuffix(name, ledgerSuffix)
}

// Catalog lists the backups and ledgers of all stores in a folder, oldest first. It needs no key, and reads only the
// headers, and the lists of packs.
func Catalog(ctx context.Context, in Destination) ([]Entry, error) {
	sizes, err := in.sizes(ctx, "")
	if err != nil {
		return nil, err
	}
	ledgers, err := in.sizes(ctx, ledgerSubfolder)
	if err != nil {
		return nil, err
	}
	maps.Copy(sizes, ledgers)

	var entries []Entry
	for name, size := range sizes {
		e := entryOf(name, size)
		_, hasMarker := sizes[name+partialSuffix]

		switch {
		case strings.HasSuffix(name, partialSuffix) && strings.Contains(name, fileSuffix+"."):
			// In a bucket, this is only a marker, whose backup may have been uploaded already.
			e.Kind, e.Bytes = KindPartial, max(size, sizes[strings.TrimSuffix(name, partialSuffix)])
		case hasMarker || !hasListedSuffix(name):
			continue
		default:
			err := e.inspect(ctx, in)
			if errors.Is(err, fs.ErrNotExist) { // it has just been pruned
				continue
			}
			if err != nil {
				e.Kind, e.Problem = KindUnreadable, err.Error()
			}
		}
		entries = append(entries, e)
	}

	slices.SortFunc(entries, func(a, b Entry) int {
		return cmp.Or(a.Created.Compare(b.Created), strings.Compare(a.Name, b.Name))
	})
	return entries, ctx.Err()
}

// entryOf returns what a file's name says.
func entryOf(name string, size int64) Entry {
	e := Entry{Name: name, Bytes: size}
	if match := scheduledName.FindStringSubmatch(strings.TrimPrefix(name, ledgerSubfolder)); match != nil {
		e.Installation = match[1]
		e.Created, _ = time.Parse(timeLayout, match[2]) // an impossible date stays unknown
	}
	return e
}

// inspect completes the entry from its file.
func (e *Entry) inspect(ctx context.Context, in Folder) error {
	h, err := peekHeader(ctx, in, e.Name)
	if err != nil {
		return err
	}
	e.Created, e.ServerVersion = h.Created, h.ServerVersion

	switch {
	case h.Ledger:
		e.Kind = KindLedger
	case h.Incremental:
		var packs []packRef
		packs, err = readManifest(ctx, in, e.Name, nil)
		e.Kind, e.Bytes = KindIncremental, e.Bytes+liveBytes(packs)
	default:
		e.Kind = KindFull
	}
	return err
}

// PeekTenants returns the tenants of a backup, sorted and with only their IDs and knowledge bases. It reads no further
// than the list of grains, and so verifies nothing.
func PeekTenants(ctx context.Context, in Folder, name string) ([]*Tenant, error) {
	body, err := in.Open(ctx, name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = body.Close() }() // read-only

	r, err := NewReader(body)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	r.UseFolder(ctx, in)

	c := counter{tenants: make(map[string]*Tenant)}
	for r.NextTable() {
		if r.table.Name == "tenant_keys" { // the only table before that list
			continue
		}
		for r.table.Name == "owner" && r.Next() {
			c.countGrain(r)
		}
		break
	}

	byID := func(a, b *Tenant) int { return strings.Compare(a.ID, b.ID) }
	return slices.SortedFunc(maps.Values(c.tenants), byID), r.Err()
}
