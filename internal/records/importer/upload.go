package importer

import (
	"cmp"
	"context"
	"io"
	"maps"
	"math"
	"strings"

	"granary.dev/granary/internal/clip"
	"granary.dev/granary/internal/pipeline/sandbox"
	"granary.dev/granary/internal/records"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// upload is the file and the [Observer] of one request.
type upload struct {
	workers *sandbox.Pool
	tenant  string
	file    *io.LimitedReader

	scratch *sandbox.Scratch
	ids     map[string]bool // nil until the scratch file has the records
	count   int             // of the records

	notes   []string
	send    func(*v1.ImportRecordsResponse) error
	sendErr error
	cancel  func() // stops the import
}

// convert is [Config.Convert]. The file is read only once, so a damaged one changes nothing.
func (u *upload) convert(ctx context.Context, o records.Options, sink records.Sink) error {
	if u.ids != nil {
		return u.replay(ctx, sink)
	}

	job := sandbox.RecordsJob{Options: o, File: u.file, Size: u.file.N}
	if err := u.workers.ConvertRecords(ctx, u.tenant, job, u.scratch.Writer()); err != nil {
		return err
	}

	u.ids = make(map[string]bool)
	err := u.replay(ctx, records.Sink{
		Note:  func(string) {},
		Begin: func(*records.Mapping) error { return nil },
		Add: func(e records.Entry) error {
			u.count++
			u.ids[e.Record.GetDocumentId()] = true
			return nil
		},
	})
	if err != nil {
		return err
	}
	return u.replay(ctx, sink)
}

func (u *upload) replay(ctx context.Context, sink records.Sink) error {
	return records.Replay(ctx, io.NewSectionReader(u.scratch, 0, math.MaxInt64), sink)
}

// Mapped implements [Observer].
func (u *upload) Mapped(r *Report) { u.Progressed(r, 0) }

// Note implements [Observer].
func (u *upload) Note(text string) {
	if len(u.notes) < maxShownItems {
		u.notes = append(u.notes, shown(text))
	}
}

// Warn implements [Observer]. The report has the warnings.
func (u *upload) Warn(string) {}

// Failed implements [Observer]. The report has the failures.
func (u *upload) Failed(Failure) {}

// Progressed implements [Observer].
func (u *upload) Progressed(r *Report, _ int64) {
	if u.sendErr != nil {
		return
	}
	if u.sendErr = u.send(u.responseOf(r)); u.sendErr != nil {
		u.cancel()
	}
}

func (u *upload) responseOf(r *Report) *v1.ImportRecordsResponse {
	m := cmp.Or(r.Fields, &records.Mapping{})
	out := &v1.ImportRecordsResponse{
		Batch: r.Batch,
		Roles: &v1.ImportRoles{
			Id:     m.ID,
			Title:  m.Title,
			Text:   m.Text,
			Date:   m.Date,
			Link:   m.Link,
			Access: m.Access,
			Vector: m.Vector,
			List:   m.List,
			Ignore: m.Ignore,
		},
		MetadataTypes:  maps.Clone(m.Types),
		Notes:          u.notes,
		Warnings:       r.Warnings,
		RecordCount:    int32(u.count),
		CreatedCount:   int32(r.Created),
		UpdatedCount:   int32(r.Updated),
		UnchangedCount: int32(r.Unchanged),
		DeletedCount:   int32(r.Deleted),
		FailedCount:    int32(r.Failed),
	}

	for _, name := range m.Columns[:min(len(m.Columns), maxShownFields)] {
		out.Fields = append(out.Fields, shown(name))
	}
	for _, f := range r.Failures[:min(len(r.Failures), maxShownItems)] {
		out.Failures = append(out.Failures, &v1.ImportRecordFailure{
			Line:       int32(f.Line),
			DocumentId: f.ID,
			Reason:     f.Reason,
			Message:    shown(f.Message),
		})
	}
	return out
}

func shown(text string) string { return strings.ToValidUTF8(clip.Bytes(text, maxShownBytes), "?") }
