package wire

import (
	"cmp"
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/pipeline/parse/versions"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// DocumentErrorProto converts a document's error, with the time of its next retry. Nil stays nil.
func DocumentErrorProto(e *kb.DocumentError, retry time.Time) *granaryv1.DocumentError {
	if e == nil {
		return nil
	}
	return &granaryv1.DocumentError{
		Reason:    e.Reason,
		Message:   e.Message,
		Stage:     e.Stage,
		Retryable: e.Retryable,
		RetryTime: Timestamp(retry),
	}
}

// DocumentProto converts a document into its API form.
func DocumentProto(kbID string, d *kb.Document) *granaryv1.Document {
	out := &granaryv1.Document{
		Name:          DocumentName(kbID, d.ID),
		DisplayName:   d.Name,
		Version:       d.Version,
		State:         granaryv1.DocumentState(d.State),
		MediaType:     cmp.Or(d.Content.MediaType, d.MediaType),
		Language:      d.Content.Language,
		Title:         d.Content.Title,
		SizeBytes:     d.Source.Size,
		Sha256:        d.Source.SHA256,
		SourceUrl:     d.Link(),
		Pages:         int32(d.Content.Pages),
		ChunkCount:    int32(d.Chunked),
		Attempts:      int32(d.Runs),
		Error:         DocumentErrorProto(d.Error, d.RetryAt),
		Metadata:      d.Metadata,
		TypedMetadata: TypedMetadataProto(d.Metadata, d.Types),
		Origin:        d.Origin,
		RestrictedBy:  kb.FolderPaths(d.FolderRules()),
		Warnings:      d.Content.Warnings,
		CreateTime:    Timestamp(d.Created),
		UpdateTime:    Timestamp(d.Updated),
		Revision:      d.UpdatedSeq,
		Unchanged:     d.Unchanged,
		ReaderState:   granaryv1.ReaderState(d.ReaderState(versions.Of)),
		Batch:         d.Batch,
		DocumentTime:  Timestamp(d.OwnDate(&d.Content)),
	}
	if out.ReaderState == granaryv1.ReaderState_READER_STATE_OUTDATED { // a reindex may have succeeded since
		out.ReaderError = DocumentErrorProto(d.Reread.Error, time.Time{})
	}
	if d.Rule != "" {
		out.Access = &granaryv1.AccessRule{Id: d.Rule}
	}
	if d.Site != "" {
		out.Connector = ConnectorName(kbID, d.Site)
	}
	if d.Site != "" && d.Item == nil {
		out.Site = SiteName(kbID, d.Site)
	}
	if d.Source.File != "" {
		out.File = "files/" + d.Source.File
	}
	if archive := d.Archive(); archive != "" {
		out.Archive = DocumentName(kbID, archive)
	}
	if d.Chunking != nil {
		out.Chunking = ConfigProto(settings.Config{Chunking: *d.Chunking}).GetChunking()
	}
	if d.State == kb.StateReady {
		out.Progress = 1
		if d.Live == nil || d.Live.Model != settings.NoModel {
			out.EmbeddedChunkCount = out.ChunkCount
		}
	}
	if d.Live != nil && d.State != kb.StateDeleting {
		out.SearchableVersion = d.Live.Version
		out.ReaderVersion = int32(d.Live.Reader)
		out.KeywordSearchable = !d.Live.Embedded
	}
	return out
}

// ChunkProto converts a chunk of the searchable version into its API form.
func ChunkProto(c storeapi.Chunk, d *kb.Document) *granaryv1.Chunk {
	return &granaryv1.Chunk{
		Ordinal:  int32(c.Ordinal),
		Text:     c.Text,
		Start:    int64(c.Start),
		End:      int64(c.End),
		Page:     int32(c.Page),
		Headings: c.Headings,
		Language: c.Language,
		Embedded: d.Live.Embedded && d.Live.Model != settings.NoModel,
		Figure:   FigureProto(c.Layout),
		Time:     TimeProto(c.Layout),
		Links:    LinksProto(c.Layout, c.Text, c.End),
	}
}
