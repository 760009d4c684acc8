package ingest

import (
	"testing"
	"time"

	"granary.dev/granary/internal/pipeline"
)

func TestADocumentTakesItsDateFromTheFileProperties_L5(t *testing.T) {
	for want, properties := range map[string]map[string]string{
		"2025-03-14T08:30:00Z": {"created": "D:20200101000000Z", "modified": "D:20250314093000+01'00'"},
		"2020-01-01T00:00:00Z": {"created": "D:20200101000000Z00'00'", "modified": "soon"},
		"2024-05-01T10:00:00Z": {"modified": "2024-05-01T10:00:00.123456"},
		"2019-07-04T00:00:00Z": {"date": "2019-07-04", "modified": "2024-05-01T10:00:00Z"},
		"0001-01-01T00:00:00Z": {"created": "1601-01-01T00:00:00Z", "modified": "9999-12-31T23:00:00-05:00"},
	} {
		if got := ContentOf(&pipeline.Parsed{Metadata: properties}).Date.Format(time.RFC3339); got != want {
			t.Errorf("%v: got %s, want %s", properties, got, want)
		}
	}
}
