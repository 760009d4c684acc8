package wire

import (
	"strconv"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/kb"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// readyWith is the state of a version that is whole.
func readyWith(chunks int) kb.DocumentState {
	if chunks == 0 {
		return kb.StateReadyEmpty
	}
	return kb.StateReady
}

// EventProto is a journal entry as clients see it.
func EventProto(kbID string, seq int64, at time.Time, principal, requestID string, ev kb.Event) *granaryv1.Event {
	out := &granaryv1.Event{Revision: seq, Time: Timestamp(at), Type: ev.Type(), Principal: principal, RequestId: requestID}
	detail := func(kv ...string) {
		out.Details = make(map[string]string, len(kv)/2)
		for i := 0; i < len(kv); i += 2 {
			if kv[i+1] != "" {
				out.Details[kv[i]] = kv[i+1]
			}
		}
	}
	about := func(id string, version int64, s kb.DocumentState) {
		out.Document, out.Version, out.State = DocumentName(kbID, id), version, granaryv1.DocumentState(s)
	}
	switch e := ev.(type) {
	case *kb.Created:
		detail("uid", e.UID, "display_name", e.DisplayName)
	case *kb.Updated:
		detail("display_name", e.DisplayName, "config_version", strconv.FormatInt(e.ConfigVersion, 10))
	case *kb.DocumentAdded:
		about(e.ID, e.Version, kb.StateQueued)
		detail("display_name", e.Name, "sha256", e.Source.SHA256, "source_url", e.Source.URL, "origin", e.Origin, "site", e.Site)
	case *kb.DocumentUpdated:
		about(e.ID, 0, kb.StateNone)
		detail("display_name", e.Name, "origin", e.Origin)
	case *kb.DocumentStarted:
		about(e.ID, e.Version, e.Stage)
	case *kb.DocumentFetched:
		about(e.ID, e.Version, kb.StateParsing)
		detail("sha256", e.Source.SHA256, "size_bytes", strconv.FormatInt(e.Source.Size, 10))
	case *kb.DocumentUnchanged:
		about(e.ID, e.Version, readyWith(e.Chunks))
		detail("sha256", e.Source.SHA256, "source_url", e.Source.URL)
	case *kb.DocumentChunked:
		about(e.ID, e.Version, kb.StateEmbedding)
		detail("chunks", strconv.Itoa(e.Chunks), "model", e.Model)
	case *kb.DocumentIndexed:
		about(e.ID, e.Version, readyWith(e.Chunks))
		detail("chunks", strconv.Itoa(e.Chunks), "model", e.Model, "warnings", strings.Join(e.Content.Warnings, "\n"))
	case *kb.DocumentPaused:
		about(e.ID, e.Version, kb.StateQueued)
	case *kb.DocumentRetried:
		about(e.ID, e.Version, kb.StateQueued)
		out.Error = DocumentErrorProto(&e.Error, e.RetryAt)
	case *kb.DocumentFailed:
		about(e.ID, e.Version, kb.StateFailed)
		out.Error = DocumentErrorProto(&e.Error, time.Time{})
	case *kb.FeedbackGiven:
		detail("rating", strconv.Itoa(e.Rating)) // who may watch need not read what others said
	case *kb.DocumentCancelled:
		about(e.ID, e.Version, kb.StateCancelled)
	case *kb.DocumentDeleteRequested:
		about(e.ID, 0, kb.StateDeleting)
		switch {
		case e.Expired:
			detail("reason", "EXPIRED")
		case e.Site != "":
			detail("site", e.Site)
		}
	case *kb.DocumentErasing:
		about(e.ID, 0, kb.StateDeleting)
		detail("chunks", strconv.FormatInt(e.Counts.Chunks, 10), "vectors", strconv.FormatInt(e.Counts.Vectors, 10), "blobs", strconv.FormatInt(e.Counts.Blobs, 10))
	case *kb.DocumentDeleted:
		about(e.ID, 0, kb.StateNone)
		detail("receipt", e.Receipt)
	case *kb.DocumentBuilt:
		about(e.ID, e.Live.Version, kb.StateNone)
		detail("generation", strconv.FormatInt(e.Generation, 10), "model", e.Live.Model, "chunks", strconv.Itoa(e.Live.Chunks))
		out.Error = DocumentErrorProto(e.Kept, time.Time{})
	case *kb.GenerationBegun:
		detail("generation", strconv.FormatInt(e.ID, 10), "model", e.Model)
	case *kb.GenerationPaused:
		detail("generation", strconv.FormatInt(e.ID, 10))
	case *kb.GenerationResumed:
		detail("generation", strconv.FormatInt(e.ID, 10))
	case *kb.GenerationPromoted:
		detail("generation", strconv.FormatInt(e.ID, 10))
	case *kb.GenerationRolledBack:
		detail("generation", strconv.FormatInt(e.ID, 10))
	case *kb.GenerationEnded:
		detail("generation", strconv.FormatInt(e.ID, 10))
	case *kb.VectorsCollected:
		detail("model", e.Model)
	case *kb.SiteSet:
		detail("site", e.ID, "address", e.Address)
	case *kb.SiteRemoved:
		detail("site", e.ID)
	case *kb.SiteRunBegun:
		detail("site", e.Site, "run", strconv.FormatInt(e.Run, 10))
	case *kb.SiteRunEnded:
		detail("site", e.Site, "run", strconv.FormatInt(e.Run, 10), "failed", strconv.Itoa(e.Failed))
		out.Error = DocumentErrorProto(e.Error, time.Time{})
	}
	return out
}
