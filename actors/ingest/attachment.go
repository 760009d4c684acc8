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
	"granary.dev/granary/internal/pipeline/tablequery"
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
	file := &attachment.File{Name: u.Name, MediaType: parsed.MediaType, Warnings: warnings}

	// The text of a picture is still worth reading if the picture cannot be rendered.
	image, err := p.renderUpload(slot.Context(), u, parsed, slot)
	file.Image, file.Table = image, tableOf(u, parsed)

	switch {
	case slices.ContainsFunc(chunks, hasText):
	case err != nil:
		return nil, attachmentError(u, err)
	case image != nil:
		return onlyImage(file), nil
	default:
		return nil, unreadableAttachment(u, strings.Join(slices.Insert(warnings, 0, whyNoText(parsed)), "; "))
	}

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

// tableOf returns the upload if SQL can read it.
func tableOf(u attachment.Upload, parsed *pipeline.Parsed) *attachment.Table {
	if !slices.Contains(tablequery.FileTypes, parsed.MediaType) {
		return nil
	}

	table := &attachment.Table{MediaType: parsed.MediaType, Data: u.Content}
	if _, parameters, ok := strings.Cut(u.MediaType, ";"); ok { // such as the charset
		table.MediaType += ";" + parameters
	}
	return table
}

// hasText reports whether a chunk has more than the marker of a picture.
func hasText(c pipeline.Chunk) bool { return strings.TrimSpace(c.Text) != pipeline.FigureMarker }

// adviceForAttachment adapts a parser's message, which is written for stored documents.
func adviceForAttachment(message string) string {
	return strings.ReplaceAll(message, "reprocess the document", "attach the file again")
}

// parseUpload refuses a long scan as soon as its first pages show that it is one.
func (p *Pipeline) parseUpload(ctx context.Context, u attachment.Upload, slot *sched.Slot) (*pipeline.Parsed, error) {
	parse := func(plan pipeline.ScanPlan) (*pipeline.Parsed, error) {
		request := requestFor(u, slot)
		request.Scan = plan
		return p.Parser.Parse(ctx, request)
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

func requestFor(u attachment.Upload, slot *sched.Slot) ParseRequest {
	return ParseRequest{
		Tenant:    u.Tenant,
		Name:      u.Name,
		MediaType: u.MediaType,
		Body:      bytes.NewReader(u.Content),
		Size:      int64(len(u.Content)),
		Yield:     slot.Yield,
	}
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
