package ingest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/attachment"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/chunk"
	"granary.dev/granary/internal/pipeline/transcript"
)

// maxAttachedScanPages bounds the OCR that a user waits for.
const maxAttachedScanPages = 60

// ParseAttachment parses and chunks a file in one of its tenant's slots on this node. It stores nothing. If the file is
// at fault, the error is a *apierror.Error.
func (p *Pipeline) ParseAttachment(ctx context.Context, u attachment.Upload) (*attachment.File, error) {
	if transcript.RecordingType(u.Content[:min(len(u.Content), transcript.HeadBytes)]) != "" {
		return nil, unreadableAttachment(u, "it is a recording, so attach its transcript instead")
	}

	slot := p.Slots.New(ctx, sched.Work{Tenant: u.Tenant, Limit: u.MaxSlots, Priority: sched.PriorityPreview})
	defer slot.Release()
	if err := slot.Take(); err != nil {
		return nil, err
	}

	parsed, err := p.parseUpload(slot.Context(), u, slot)
	if err != nil {
		return nil, attachmentError(u, err)
	}
	if parsed.IsArchive() {
		return nil, unreadableAttachment(u, "it is an archive, so attach the files in it instead")
	}

	// The LLM reads the chunks in order, so an overlap would only cost tokens.
	options := chunk.DefaultOptions()
	options.OverlapSentences = 0
	chunks, err := chunk.Split(parsed, options)
	if err != nil {
		return nil, attachmentError(u, err)
	}

	var warnings []string
	for _, w := range wire.TruncateAll(parsed.Warnings) {
		warnings = append(warnings, adviceForAttachment(w))
	}
	if !slices.ContainsFunc(chunks, hasText) {
		return nil, unreadableAttachment(u, strings.Join(slices.Insert(warnings, 0, "it has no text"), "; "))
	}

	file := &attachment.File{Name: u.Name, MediaType: parsed.MediaType, Warnings: warnings}
	for _, c := range chunks {
		file.Chunks = append(file.Chunks, attachment.Chunk{
			Text:     c.Text,
			Headings: c.Headings,
			Page:     int32(c.Page),
			Start:    int64(c.Start),
			End:      int64(c.End),
		})
	}
	return file, nil
}

// hasText reports whether a chunk has more than the marker of a picture, which the LLM does not see.
func hasText(c pipeline.Chunk) bool { return strings.TrimSpace(c.Text) != pipeline.FigureMarker }

// adviceForAttachment adapts a parser's message, which is written for stored documents.
func adviceForAttachment(message string) string {
	return strings.ReplaceAll(message, "reprocess the document", "attach the file again")
}

// parseUpload refuses a long scan as soon as its first pages show that it is one.
func (p *Pipeline) parseUpload(ctx context.Context, u attachment.Upload, slot *sched.Slot) (*pipeline.Parsed, error) {
	parse := func(plan pipeline.ScanPlan) (*pipeline.Parsed, error) {
		return p.Parser.Parse(ctx, ParseRequest{
			Tenant:    u.Tenant,
			Name:      u.Name,
			MediaType: u.MediaType,
			Body:      bytes.NewReader(u.Content),
			Size:      int64(len(u.Content)),
			Yield:     slot.Yield,
			Scan:      plan,
		})
	}

	parsed, err := parse(pipeline.ScanPlan{MaySplit: true})
	if err != nil || parsed.ScanPart == nil {
		return parsed, err
	}

	if pages := parsed.ScanPart.PageCount; pages > maxAttachedScanPages {
		return nil, apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonAttachmentTooLarge,
			"The attachment %q is a scan of %d pages, and the limit is %d.", u.Name, pages, maxAttachedScanPages).
			With("limit", fmt.Sprint(maxAttachedScanPages))
	}
	return parse(pipeline.ScanPlan{Known: parsed.ScanPart.ScanReadings})
}

func attachmentError(u attachment.Upload, err error) error {
	cause, ok := errors.AsType[*pipeline.Error](err)
	switch {
	case !ok:
		return err
	case cause.Retryable:
		return apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable,
			"The attachment %q cannot be read at the moment: %s.", u.Name, cause.Message)
	}
	return unreadableAttachment(u, adviceForAttachment(cause.Message)).With("cause", cause.Reason)
}

func unreadableAttachment(u attachment.Upload, why string) *apierror.Error {
	return apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonAttachmentUnreadable,
		"The attachment %q cannot be read: %s.", u.Name, why)
}
