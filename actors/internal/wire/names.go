package wire

import (
	"strings"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/types/known/timestamppb"
)

// Clip cuts a text a file says of itself to a bound, at a rune.
func Clip(s string, limit int) string {
	if len(s) <= limit {
		return s
	}
	for limit > 0 && !utf8.RuneStart(s[limit]) {
		limit--
	}
	return s[:limit]
}

func ClipAll(in []string) []string {
	if len(in) > 20 {
		in = in[:20]
	}
	for i := range in {
		in[i] = Clip(in[i], 300)
	}
	return in
}

// KBName and DocumentName are resource names as clients see them.
func KBName(id string) string { return "knowledgeBases/" + id }

func DocumentName(kbID, id string) string { return KBName(kbID) + "/documents/" + id }

func SiteName(kbID, id string) string { return KBName(kbID) + "/sites/" + id }

// SiteID takes the site id out of a resource name.
func SiteID(name string) string { return DocumentID(name) }

// DocumentID takes the document id out of a resource name.
func DocumentID(name string) string { return name[strings.LastIndexByte(name, '/')+1:] }

func Timestamp(t time.Time) *timestamppb.Timestamp {
	if t.IsZero() {
		return nil
	}
	return timestamppb.New(t)
}

func TimeOf(t *timestamppb.Timestamp) time.Time {
	if t == nil {
		return time.Time{}
	}
	return t.AsTime()
}

// ResourceID takes the id out of a resource name.
func ResourceID(name string) string { return name[strings.LastIndexByte(name, '/')+1:] }

func WebhookName(id string) string { return "webhooks/" + id }
