package importer

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"

	"google.golang.org/protobuf/encoding/protojson"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/record"
	"granary.dev/granary/internal/typedmeta"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// maxVectorTextBytes is the server's limit for the text of a record with a vector.
const maxVectorTextBytes = 16 << 10

// forecast is the usage of the quotas as a dry run would leave it.
type forecast struct {
	documents, documentLimit int64
	bytes, storageLimit      int64
}

func (im *importer) newForecast(ctx context.Context) (*forecast, error) {
	res, err := call(ctx, im.API, im.API.Tenants.GetUsage, &v1.GetUsageRequest{})
	if err != nil {
		return nil, err
	}

	f := &forecast{documents: im.stored.total, documentLimit: im.target.GetDocumentLimit()}
	for _, quota := range res.GetUsage().GetQuotas() {
		if quota.GetMetric() == "storage_bytes" {
			f.bytes = quota.GetUsed()
			f.storageLimit = quota.GetLimit()
		}
	}
	return f, nil
}

// charge adds documents and bytes to the usage, unless that exceeds a limit.
func (f *forecast) charge(documents, bytes int64) error {
	if documents > 0 && f.documents+documents > f.documentLimit {
		return apierror.Errorf(apierror.CodeResourceExhausted, apierror.ReasonDocumentLimit,
			"the knowledge base would exceed its limit of %d documents", f.documentLimit)
	}
	if bytes > 0 && f.storageLimit > 0 && f.bytes+bytes > f.storageLimit {
		return apierror.Errorf(apierror.CodeResourceExhausted, apierror.ReasonStorageLimit,
			"the tenant would exceed its storage limit of %d bytes", f.storageLimit)
	}

	f.documents += documents
	f.bytes += bytes
	return nil
}

// predict counts the results that the server would return for records.
func (im *importer) predict(ctx context.Context, list []*v1.Record) error {
	for _, r := range list {
		d, err := im.stored.get(ctx, r.GetDocumentId())
		if err != nil {
			return err
		}

		outcome, err := im.predictOutcome(r, d)
		result := &v1.RecordResult{Outcome: outcome}
		if rejection, ok := errors.AsType[*apierror.Error](err); ok {
			result.Outcome = v1.RecordOutcome_RECORD_OUTCOME_FAILED
			result.Reason = rejection.Reason
			result.Message = rejection.Message
		} else if d != nil && d.batch != im.report.Batch {
			result.PreviousBatch = d.batch
		}
		im.count(r.GetDocumentId(), result)
	}
	return nil
}

// predictOutcome compares a record with its document, which may be nil. The error is a *apierror.Error.
func (im *importer) predictOutcome(r *v1.Record, d *storedDocument) (v1.RecordOutcome, error) {
	next, err := documentOf(r)
	if err = cmp.Or(err, checkVector(r, im.model())); err != nil {
		return v1.RecordOutcome_RECORD_OUTCOME_FAILED, err
	}

	size := int64(len(next.Source))
	if d == nil {
		return v1.RecordOutcome_RECORD_OUTCOME_CREATED, im.forecast.charge(1, size)
	}

	isRetried := d.state == v1.DocumentState_DOCUMENT_STATE_FAILED ||
		d.state == v1.DocumentState_DOCUMENT_STATE_CANCELLED
	if isRetried || d.sha256 != hashOf(next.Source) || changesDescription(r, next, d) {
		return v1.RecordOutcome_RECORD_OUTCOME_UPDATED, im.forecast.charge(0, size-d.bytes)
	}
	return v1.RecordOutcome_RECORD_OUTCOME_UNCHANGED, nil
}

// changesDescription reports whether a record changes a document's name, metadata, access rule or date.
func changesDescription(r *v1.Record, next *record.Document, d *storedDocument) bool {
	switch {
	case next.Name != d.name, len(next.Metadata) != len(d.values), !d.hasMetadata(next.Metadata, next.Types):
		return true
	case r.GetAccess() != nil && ruleID(r.GetAccess()) != d.rule:
		return true
	case r.GetDocumentTime() != nil:
		return !r.GetDocumentTime().AsTime().Equal(cmp.Or(d.date, kb.DateInName(d.name)))
	}
	return !typedmeta.HasFields(r) && !d.date.IsZero() // the date of fields is in the source
}

// predictRemoval releases the quota that documents use.
func (im *importer) predictRemoval(ctx context.Context, ids []string) error {
	for _, id := range ids {
		d, err := im.stored.get(ctx, id)
		if err != nil {
			return err
		}
		if d != nil {
			im.forecast.documents--
			im.forecast.bytes -= d.bytes
		}
	}
	return nil
}

// ruleID returns the id that the server gives to a rule, or "" if the rule is invalid.
func ruleID(rule *v1.AccessRule) string {
	normalized, err := parseRule(rule)
	if err != nil {
		return ""
	}
	return normalized.ID
}

func parseRule(rule *v1.AccessRule) (*kb.AccessRule, error) {
	var allow [][]string
	for _, list := range rule.GetAllow() {
		allow = append(allow, list.GetPrincipals())
	}
	return kb.NewAccessRule("access", rule.GetId(), allow, rule.GetDeny())
}

// checkVector applies the server's rules for a record's vector, or for the lack of one.
func checkVector(r *v1.Record, model string) error {
	vector := r.GetVector()
	if err := kb.CheckDimensions("the record", len(vector), model); err != nil || len(vector) == 0 {
		return err
	}

	if len(r.GetText()) > maxVectorTextBytes {
		return apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonRequestInvalid,
			"a text with a vector can have %d bytes, but this one has %d", maxVectorTextBytes, len(r.GetText()))
	}
	return kb.CheckVector("vector", vector)
}

// documentOf returns what the server stores for a record. The source of one without fields is its text, or with a
// vector a list of one chunk.
func documentOf(r *v1.Record) (*record.Document, error) {
	if typedmeta.HasFields(r) {
		return typedmeta.DocumentOf(r)
	}

	content := []byte(r.GetText())
	if len(r.GetVector()) > 0 {
		chunk := &v1.SourceChunk{Text: r.GetText(), Vector: r.GetVector()}
		data, _ := protojson.Marshal(&v1.ChunkList{Chunks: []*v1.SourceChunk{chunk}}) // the text is UTF-8

		var compact bytes.Buffer
		_ = json.Compact(&compact, data) // the JSON is valid
		content = compact.Bytes()
	}

	d := &record.Document{Source: content, Name: r.GetDisplayName()}
	d.Metadata, d.Types = typedmeta.ToStored(nil, r.GetTypedMetadata())
	return d, nil
}

func hashOf(source []byte) string {
	sum := sha256.Sum256(source)
	return hex.EncodeToString(sum[:])
}
