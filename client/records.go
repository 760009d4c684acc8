package client

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"granary.dev/granary/client/bodylimit"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// NewRecord returns a record for [KB.Upsert] whose fields are a struct or a map, as encoding/json writes it. Each
// field is searched, can be filtered by, and is returned with hits.
func NewRecord(id string, fields any) (*granaryv1.Record, error) {
	data, err := json.Marshal(fields)
	if err != nil {
		return nil, fmt.Errorf("record %s: %w", id, err)
	}
	return &granaryv1.Record{DocumentId: id, FieldsJson: string(data)}, nil
}

// DecodeRecord stores the record of a hit in a struct or a map, as encoding/json does. It fails if there is none.
func DecodeRecord(hit *granaryv1.Hit, to any) error {
	if exact := hit.GetRecordJson(); exact != "" {
		return json.Unmarshal([]byte(exact), to)
	}
	if hit.GetRecord() == nil {
		return fmt.Errorf("the hit in %s has no record", hit.GetDocument())
	}

	data, err := json.Marshal(hit.GetRecord().AsMap())
	if err != nil {
		return err
	}
	return json.Unmarshal(data, to)
}

// Upsert creates or replaces small documents by id, in as few calls as possible, and skips the unchanged ones. batch
// labels them, and may be empty. It returns a result for each record: check for RECORD_OUTCOME_FAILED. After an error,
// it returns the results so far.
func (k *KB) Upsert(
	ctx context.Context,
	batch string,
	records ...*granaryv1.Record,
) ([]*granaryv1.RecordResult, error) {
	return inCalls(records, (*CallSize).Add, func(part []*granaryv1.Record) (results, error) {
		return Call(ctx, k.client.docs.BatchUpsertDocuments, &granaryv1.BatchUpsertDocumentsRequest{
			Parent:  k.ID,
			Batch:   batch,
			Records: part,
		})
	})
}

// UpdateMetadata sets and removes metadata of many documents. Its results are like those of [KB.Upsert].
func (k *KB) UpdateMetadata(
	ctx context.Context,
	updates ...*granaryv1.MetadataUpdate,
) ([]*granaryv1.RecordResult, error) {
	add := func(s *CallSize, u *granaryv1.MetadataUpdate) bool {
		return s.add(u, u.GetSetMetadata(), len(u.GetRemoveMetadata()))
	}
	return inCalls(updates, add, func(part []*granaryv1.MetadataUpdate) (results, error) {
		return Call(
			ctx,
			k.client.docs.BatchUpdateDocuments,
			&granaryv1.BatchUpdateDocumentsRequest{Parent: k.ID, Updates: part},
		)
	})
}

// Remove deletes documents by their ids or resource names. Missing documents are ignored.
func (k *KB) Remove(ctx context.Context, ids ...string) error {
	for part := range slices.Chunk(ids, maxCallRecords) {
		request := &granaryv1.BatchDeleteDocumentsRequest{Parent: k.ID}
		for _, id := range part {
			request.Names = append(request.Names, k.name(id))
		}
		if _, err := Call(ctx, k.client.docs.BatchDeleteDocuments, request); err != nil {
			return err
		}
	}
	return nil
}

type results interface {
	GetResults() []*granaryv1.RecordResult
}

func inCalls[T any](
	items []T,
	add func(*CallSize, T) bool,
	call func([]T) (results, error),
) (all []*granaryv1.RecordResult, _ error) {
	send := func(part []T) error {
		answer, err := call(part)
		if err == nil {
			all = append(all, answer.GetResults()...)
		}
		return err
	}

	var size CallSize
	from := 0
	for i, item := range items {
		if full := add(&size, item); full || i == len(items)-1 {
			if err := bodylimit.Split(items[from:i+1], send); err != nil {
				return all, err
			}
			from, size = i+1, CallSize{}
		}
	}
	return all, nil
}

// The sizes at which a call is full. Bytes and values leave room for a large last record.
const (
	maxCallRecords = 1000
	maxCallBytes   = 4 << 20
	maxCallValues  = 70_000
)

// CallSize measures a BatchUpsertDocuments request against the server's limits, for callers that stream records.
type CallSize struct{ records, bytes, values int }

// Add counts a record, and reports whether the request is now full.
func (s *CallSize) Add(r *granaryv1.Record) (full bool) {
	values := len(r.GetMetadata()) + len(r.GetAccess().GetDeny()) + 10*len(r.GetChunks().GetChunks())
	for _, list := range r.GetAccess().GetAllow() {
		values += 1 + len(list.GetPrincipals())
	}
	roles := r.GetRoles()
	values += 6 + len(roles.GetId()) + len(roles.GetTitle()) + len(roles.GetText())
	values += countValues(structpb.NewStructValue(r.GetFields()))
	return s.add(r, r.GetTypedMetadata(), values)
}

// countValues returns how many values of a request a JSON value takes.
func countValues(v *structpb.Value) int {
	n := 4
	for _, item := range v.GetListValue().GetValues() {
		n += countValues(item)
	}
	for _, member := range v.GetStructValue().GetFields() {
		n += countValues(member)
	}
	return n
}

func (s *CallSize) add(m proto.Message, typed map[string]*granaryv1.MetadataValue, values int) (full bool) {
	for _, v := range typed {
		values += 4 + 3*len(v.GetList().GetValues())
	}
	s.records, s.bytes, s.values = s.records+1, s.bytes+proto.Size(m), s.values+values+12
	return s.records >= maxCallRecords || s.bytes >= maxCallBytes || s.values >= maxCallValues
}
