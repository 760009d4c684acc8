package wire

import (
	"strconv"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/kb"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// EventProto converts a journal event into its API form.
func EventProto(kbID string, seq int64, at time.Time, principal, requestID string, ev kb.Event) *granaryv1.Event {
	out := &granaryv1.Event{
		Revision:  seq,
		Time:      Timestamp(at),
		Type:      ev.Type(),
		Principal: principal,
		RequestId: requestID,
	}
	switch e := ev.(type) {
	case *kb.Created:
		setDetails(out, "uid", e.UID, "display_name", e.DisplayName)
	case *kb.Updated:
		setDetails(out, "display_name", e.DisplayName, "config_version", strconv.FormatInt(e.ConfigVersion, 10))
	case *kb.FeedbackGiven:
		setDetails(out, "rating", strconv.Itoa(e.Rating)) // watchers may not read other users' comments
	case *kb.GenerationBegun:
		setDetails(out, "generation", strconv.FormatInt(e.ID, 10), "model", e.Model)
	case *kb.GenerationPaused:
		setDetails(out, "generation", strconv.FormatInt(e.ID, 10))
	case *kb.GenerationResumed:
		setDetails(out, "generation", strconv.FormatInt(e.ID, 10))
	case *kb.GenerationPromoted:
		setDetails(out, "generation", strconv.FormatInt(e.ID, 10))
	case *kb.GenerationRolledBack:
		setDetails(out, "generation", strconv.FormatInt(e.ID, 10))
	case *kb.GenerationEnded:
		setDetails(out, "generation", strconv.FormatInt(e.ID, 10))
	case *kb.VectorsCollected:
		setDetails(out, "model", e.Model)
	case *kb.AccessRuleSet:
		setDetails(out, "access_rule", e.Rule.ID)
	case *kb.AccessRuleDeleted:
		setDetails(out, "access_rule", e.ID)
	case *kb.FolderRuleSet:
		setDetails(out, "folder", e.Folder)
	case *kb.ConnectorSet:
		setDetails(out, "site", e.ID, "address", e.Address)
	case *kb.ConnectorRemoved:
		setDetails(out, "site", e.ID)
	case *kb.ConnectorRunBegun:
		setDetails(out, "site", e.Site, "run", strconv.FormatInt(e.Run, 10))
	case *kb.ConnectorRunEnded:
		setDetails(out, "site", e.Site, "run", strconv.FormatInt(e.Run, 10), "failed", strconv.Itoa(e.Failed))
		out.Error = DocumentErrorProto(e.Error, time.Time{})
	default:
		describeDocumentEvent(out, kbID, ev)
	}
	return out
}

// describeDocumentEvent fills in the events that add, change or remove a document.
func describeDocumentEvent(out *granaryv1.Event, kbID string, ev kb.Event) {
	switch e := ev.(type) {
	case *kb.DocumentAdded:
		setDocument(out, kbID, e.ID, e.Version, kb.StateQueued)
		setDetails(
			out,
			"display_name",
			e.Name,
			"sha256",
			e.Source.SHA256,
			"source_url",
			e.Source.URL,
			"origin",
			e.Origin,
			"site",
			e.Site,
		)
	case *kb.DocumentUpdated:
		setDocument(out, kbID, e.ID, 0, kb.StateNone)
		setDetails(out, "display_name", e.Name, "origin", e.Origin)
	case *kb.DocumentAccessChanged:
		setDocument(out, kbID, e.ID, 0, kb.StateNone)
		if e.Access != nil {
			setDetails(out, "access_rule", e.Access.ID)
		}
	case *kb.DocumentSynced:
		setDocument(out, kbID, e.ID, 0, kb.StateNone)
		setDetails(out, "site", e.Site, "source_url", e.Item.Link)
	case *kb.DocumentTableDeclared:
		setDocument(out, kbID, e.Document, 0, kb.StateNone)
	case *kb.DocumentVerified:
		setDocument(out, kbID, e.ID, 0, kb.StateNone)
	case *kb.DocumentDerived:
		setDocument(out, kbID, e.ID, 0, kb.StateNone)
	case *kb.DocumentCancelled:
		setDocument(out, kbID, e.ID, e.Version, kb.StateCancelled)
	case *kb.DocumentDeleteRequested:
		setDocument(out, kbID, e.ID, 0, kb.StateDeleting)
		switch {
		case e.Expired:
			setDetails(out, "reason", "EXPIRED")
		case e.Site != "":
			setDetails(out, "site", e.Site)
		}
	case *kb.DocumentErasing:
		setDocument(out, kbID, e.ID, 0, kb.StateDeleting)
		setDetails(
			out,
			"chunks",
			strconv.FormatInt(e.Counts.Chunks, 10),
			"vectors",
			strconv.FormatInt(e.Counts.Vectors, 10),
			"blobs",
			strconv.FormatInt(e.Counts.Blobs, 10),
		)
	case *kb.DocumentDeleted:
		setDocument(out, kbID, e.ID, 0, kb.StateNone)
		setDetails(out, "receipt", e.Receipt)
	case *kb.DocumentBuilt:
		setDocument(out, kbID, e.ID, e.Live.Version, kb.StateNone)
		setDetails(
			out,
			"generation",
			strconv.FormatInt(e.Generation, 10),
			"model",
			e.Live.Model,
			"chunks",
			strconv.Itoa(e.Live.Chunks),
		)
		out.Error = DocumentErrorProto(e.Kept, time.Time{})
	default:
		describeRunEvent(out, kbID, ev)
	}
}

// describeRunEvent fills in the events that report the progress of a document's run.
func describeRunEvent(out *granaryv1.Event, kbID string, ev kb.Event) {
	switch e := ev.(type) {
	case *kb.DocumentStarted:
		setDocument(out, kbID, e.ID, e.Version, e.Stage)
	case *kb.DocumentFetched:
		setDocument(out, kbID, e.ID, e.Version, kb.StateParsing)
		setDetails(out, "sha256", e.Source.SHA256, "size_bytes", strconv.FormatInt(e.Source.Size, 10))
	case *kb.DocumentUnchanged:
		setDocument(out, kbID, e.ID, e.Version, kb.ReadyState(e.Chunks))
		setDetails(out, "sha256", e.Source.SHA256, "source_url", e.Source.URL)
		out.Error = DocumentErrorProto(e.Error, time.Time{})
	case *kb.DocumentChunked:
		setDocument(out, kbID, e.ID, e.Version, kb.StateEmbedding)
		setDetails(out, "chunks", strconv.Itoa(e.Chunks), "model", e.Model)
	case *kb.DocumentIndexed:
		setDocument(out, kbID, e.ID, e.Version, kb.ReadyState(e.Chunks))
		setDetails(
			out,
			"chunks",
			strconv.Itoa(e.Chunks),
			"model",
			e.Model,
			"warnings",
			strings.Join(e.Content.Warnings, "\n"),
		)
	case *kb.DocumentPaused:
		setDocument(out, kbID, e.ID, e.Version, kb.StateQueued)
	case *kb.DocumentRetried:
		setDocument(out, kbID, e.ID, e.Version, kb.StateQueued)
		out.Error = DocumentErrorProto(&e.Error, e.RetryAt)
	case *kb.DocumentFailed:
		setDocument(out, kbID, e.ID, e.Version, kb.StateFailed)
		out.Error = DocumentErrorProto(&e.Error, time.Time{})
	}
}

// setDetails sets the details from alternating keys and values. It omits empty values.
func setDetails(out *granaryv1.Event, kv ...string) {
	out.Details = make(map[string]string, len(kv)/2)
	for i := 0; i < len(kv); i += 2 {
		if kv[i+1] != "" {
			out.Details[kv[i]] = kv[i+1]
		}
	}
}

func setDocument(out *granaryv1.Event, kbID, id string, version int64, s kb.DocumentState) {
	out.Document, out.Version, out.State = DocumentName(kbID, id), version, granaryv1.DocumentState(s)
}
