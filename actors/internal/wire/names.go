package wire

import (
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/internal/clip"
)

// TruncateAll keeps the first 20 strings and truncates each to 300 bytes, in place.
func TruncateAll(in []string) []string {
	if len(in) > 20 {
		in = in[:20]
	}
	for i := range in {
		in[i] = clip.Bytes(in[i], 300)
	}
	return in
}

// KBName returns the resource name of a knowledge base.
func KBName(id string) string { return "knowledgeBases/" + id }

// DocumentName returns the resource name of a document.
func DocumentName(kbID, id string) string { return KBName(kbID) + "/documents/" + id }

// ConnectorName returns the resource name of a connector.
func ConnectorName(kbID, id string) string { return KBName(kbID) + "/connectors/" + id }

// SiteName returns the resource name of a website.
func SiteName(kbID, id string) string { return KBName(kbID) + "/sites/" + id }

// Timestamp converts a time. The zero time becomes nil.
func Timestamp(t time.Time) *timestamppb.Timestamp {
	if t.IsZero() {
		return nil
	}
	return timestamppb.New(t)
}

// TimeOf is the inverse of [Timestamp].
func TimeOf(t *timestamppb.Timestamp) time.Time {
	if t == nil {
		return time.Time{}
	}
	return t.AsTime()
}

// ResourceID returns the last segment of a resource name.
func ResourceID(name string) string { return name[strings.LastIndexByte(name, '/')+1:] }

// WebhookName returns the resource name of a webhook.
func WebhookName(id string) string { return "webhooks/" + id }
