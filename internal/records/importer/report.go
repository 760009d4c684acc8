package importer

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/records"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	// maxListedFailures bounds the failures in a report. Its observer gets all.
	maxListedFailures = 1000

	replacementNote = "the import replaces %s of the batch %s; " +
		"for the same table pass --batch %[2]s, and for another --id-prefix"
)

// Report is the result of an import, as --json prints it.
type Report struct {
	Batch     string           `json:"batch"`
	Fields    *records.Mapping `json:"fields"`
	Read      int              `json:"read"`
	Created   int              `json:"created"`
	Updated   int              `json:"updated"`
	Unchanged int              `json:"unchanged"`
	Deleted   int              `json:"deleted"`
	Failed    int              `json:"failed"`
	Failures  []Failure        `json:"failures,omitempty"`
	Warnings  []string         `json:"warnings,omitempty"`
}

// Failure is a record that was rejected.
type Failure struct {
	Line    int    `json:"line"`
	ID      string `json:"id,omitempty"`
	Reason  string `json:"reason,omitempty"` // if the server rejected the record
	Message string `json:"message"`
}

func (im *importer) notef(format string, args ...any) { im.Observer.Note(fmt.Sprintf(format, args...)) }

func (im *importer) warnf(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if len(im.report.Warnings) < maxShownItems {
		im.report.Warnings = append(im.report.Warnings, shown(text))
	}
	im.Observer.Warn(text)
}

// setMapping reports how the file is read.
func (im *importer) setMapping(m *records.Mapping) error {
	if im.UpdateMetadata {
		if err := checkMetadataOnly(m); err != nil {
			return err
		}
	}
	im.report.Fields = m
	im.Observer.Mapped(&im.report)

	if m.IsTooWide {
		im.notef("filters can use only the first %d fields of a record; leave others out with --ignore",
			kb.MaxMetadata)
	}
	for key := range m.Types {
		field, _, _ := strings.Cut(key, ".")
		if m.Access == nil && im.Access == nil &&
			slices.Contains([]string{"access", "acl", "allow", "permissions"}, strings.ToLower(field)) {
			im.notef("the field %s restricts nobody unless you pass --access %[1]s", field)
			break
		}
	}

	return nil
}

func (im *importer) count(id string, r *v1.RecordResult) {
	// The plan of a file has announced these already.
	if batch := r.GetPreviousBatch(); im.IsStream && batch != "" && batch != im.sharedBatch {
		im.moved[batch]++
	}
	switch r.GetOutcome() {
	case v1.RecordOutcome_RECORD_OUTCOME_CREATED:
		im.report.Created++
	case v1.RecordOutcome_RECORD_OUTCOME_UPDATED:
		im.report.Updated++
	case v1.RecordOutcome_RECORD_OUTCOME_UNCHANGED:
		im.report.Unchanged++
	default:
		im.fail(Failure{im.lines[id], id, r.GetReason(), r.GetMessage()})
	}
}

func (im *importer) fail(f Failure) {
	im.report.Failed++
	if len(im.report.Failures) < maxListedFailures {
		im.report.Failures = append(im.report.Failures, f)
	}
	if apierror.IsCapacityReason(f.Reason) {
		im.repeated[f.Reason]++
		if im.repeated[f.Reason] > 1 {
			return
		}
	}
	im.Observer.Failed(f)
}

func (im *importer) noteCounts() {
	each := func(counts map[string]int, noun, format string) {
		for _, key := range slices.Sorted(maps.Keys(counts)) {
			im.notef(format, plural(counts[key], noun), key)
		}
	}
	if im.report.Fields != nil {
		omitted := "left out %s of %q, too long for metadata; name the field in --text or --ignore"
		if im.report.Fields.SendsFields {
			omitted = "left out %s of %q, because only a knowledge base with an external model takes vectors"
		}
		each(im.report.Fields.Omitted, "value", omitted)
		each(im.report.Fields.Unconverted, "value", "kept %s of %q as text, unlike the field's other values")
	}
	each(im.repeated, "record", "%s failed with %s")
	each(im.moved, "document", replacementNote)
}

// plural returns "1 record" or "2 records".
func plural(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
