// Package kbtables shows a knowledge base's spreadsheets and records as tables, and answers requests for them.
//
// Authority: none. It reads an immutable view of the documents and their sources, off the mailbox, and caches nothing.
// So a deleted document leaves nothing behind here.
//
// Invariant: names, rows, counts, notes and errors depend only on the documents and fields that the caller may see.
// The [Engine] gets no others.
package kbtables

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"unicode"

	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/internal/domain/attachment"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline/tablequery"
)

const (
	// documentsTable has a row for each document.
	documentsTable = "documents"
	// recordsTable has the records that belong to no batch and no connector.
	recordsTable = "records"
)

// entry is a table, or a file that has tables.
type entry struct {
	name  string
	file  *file  // nil for records
	batch string // of records; "" for [documentsTable]

	attached *attachment.File // in place of file, see [Attached]

	rows, unready int  // documents that are searchable, and that are not
	isHit         bool // it has one of the documents that a question found

	shape       shape
	moreBatches map[string]bool // see [withRelated]

	// Known once the rows are loaded.
	longFields []string // that some records have only as text
	incomplete int      // wide records whose sources were not read
}

// has reports whether a table of records has a document.
func (e *entry) has(d *kb.Document) bool {
	return e.batch == "" || e.batch == batchOf(d) || e.moreBatches[batchOf(d)]
}

// file is the searchable version of a spreadsheet.
type file struct {
	id, name, blob, mediaType string
	isOutdated                bool // there is a newer version
}

func isSpreadsheet(d *kb.Document) bool {
	return d.Live != nil && slices.Contains(tablequery.FileTypes, d.Live.MediaType)
}

// batchOf returns the table of a record, or "" for any other document.
func batchOf(d *kb.Document) string {
	if d.IsRecord() || d.MediaType == kb.RecordType {
		return cmp.Or(d.Batch, d.Site, recordsTable)
	}

	// Records can also be texts with metadata. Unlike files and pages, those have no origin.
	if d.Origin != "" || d.Site != "" || d.Source.URL != "" || isSpreadsheet(d) {
		return ""
	}
	return d.Batch
}

func isSearchable(d *kb.Document) bool { return d.Live != nil && d.Live.Chunks > 0 }

// scan visits the documents that the caller may see. Only their strings stay valid after visit returns.
func (r *Reader) scan(ctx context.Context, visit func(*kb.Document) error) error {
	for d := range r.Docs.Scan {
		if err := ctx.Err(); err != nil {
			return err
		}
		if d.State == kb.StateDeleting || r.Hides(d) || !r.matches(d) {
			continue
		}
		if err := visit(d); err != nil {
			return err
		}
	}
	return nil
}

func (r *Reader) matches(d *kb.Document) bool {
	if r.Filter == nil {
		return true
	}
	live := cmp.Or(d.Live, &kb.Live{Content: d.Content})
	return storeio.SegmentDoc(d, live.Version, live.Attempt, live.Content, nil, nil).Matches(r.Filter)
}

// catalog returns the caller's tables, the oldest first and [documentsTable] last. hits are ids of documents.
func (r *Reader) catalog(ctx context.Context, hits []string) ([]*entry, error) {
	var entries []*entry
	all := &entry{name: documentsTable}
	batches := make(map[string]*entry)

	err := r.scan(ctx, func(d *kb.Document) error {
		all.count(d)

		var e *entry
		switch batch := batchOf(d); {
		case isSpreadsheet(d):
			e = &entry{name: nameOfFile(d), file: fileOf(d)}
			entries = append(entries, e)
		case batch == "":
			return nil
		case batches[batch] == nil:
			e = &entry{name: batch, batch: batch}
			batches[batch] = e
			entries = append(entries, e)
		default:
			e = batches[batch]
		}

		e.count(d)
		if e.batch != "" {
			r.observe(e, d)
		}
		e.isHit = e.isHit || slices.Contains(hits, d.ID)
		return nil
	})

	entries = slices.DeleteFunc(entries, func(e *entry) bool { return e.rows == 0 })
	makeNamesUnique(entries)
	return append(entries, all), err
}

func (e *entry) count(d *kb.Document) {
	switch {
	case isSearchable(d):
		e.rows++
	case d.State != kb.StateReadyEmpty:
		e.unready++
	}
}

func fileOf(d *kb.Document) *file {
	f := &file{
		id:         d.ID,
		name:       nameOfFile(d),
		blob:       d.Live.Blob,
		mediaType:  d.Live.MediaType,
		isOutdated: d.Live.Version != d.Version && !d.Reread.Pending,
	}
	if !f.isOutdated {
		f.blob = cmp.Or(f.blob, d.Source.Blob)
	}
	if _, parameters, ok := strings.Cut(d.MediaType, ";"); ok { // such as the charset
		f.mediaType += ";" + parameters
	}
	return f
}

// makeNamesUnique numbers the later tables with the same name. SQL ignores the case of names.
func makeNamesUnique(entries []*entry) {
	used := map[string]int{documentsTable: 1}
	for _, e := range entries {
		if strings.HasPrefix(strings.ToLower(e.name), "sqlite_") { // reserved
			e.name = "_" + e.name
		}

		name := e.name
		key := strings.ToLower(name)
		for used[strings.ToLower(e.name)] > 0 {
			used[key]++
			e.name = fmt.Sprintf("%s (%d)", name, used[key])
		}
		used[strings.ToLower(e.name)]++
	}
}

// selectByName returns the table with a name, or the workbook with that sheet, or else those whose names contain it.
func selectByName(entries []*entry, name string) []*entry {
	if found := keep(entries, func(e *entry) bool { return tablequery.IsWithin(name, e.name) }); len(found) > 0 {
		return found
	}
	return keep(
		entries,
		func(e *entry) bool { return strings.Contains(strings.ToLower(e.name), strings.ToLower(name)) },
	)
}

// selectForQuestion returns the tables that a question names, and then those in which its search found something.
func selectForQuestion(entries []*entry, question string) []*entry {
	entries = entries[:len(entries)-1] // other tools count documents

	asked := wordStems(question)
	isNamed := func(e *entry) bool {
		name := strings.TrimSuffix(path.Base(e.name), path.Ext(e.name))
		return slices.ContainsFunc(wordStems(name), func(word string) bool { return slices.Contains(asked, word) })
	}
	return append(keep(entries, isNamed), keep(entries, func(e *entry) bool { return e.isHit && !isNamed(e) })...)
}

// wordStems returns the longer words of a text, in lower case and without a plural s.
func wordStems(text string) (stems []string) {
	const minBytes = 4
	for word := range strings.FieldsFuncSeq(strings.ToLower(text), func(r rune) bool { return !unicode.IsLetter(r) }) {
		if len(word) >= minBytes {
			stems = append(stems, strings.TrimSuffix(word, "s"))
		}
	}
	return stems
}

func keep(entries []*entry, matches func(*entry) bool) []*entry {
	return slices.DeleteFunc(slices.Clone(entries), func(e *entry) bool { return !matches(e) })
}
