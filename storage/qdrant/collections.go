package qdrant

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	qd "github.com/qdrant/go-client/qdrant"
)

// Payload fields of a point.
const (
	fieldTenant   = "tenant"
	fieldKB       = "kb"
	fieldDocument = "document"
	fieldAttempt  = "attempt"
	fieldChunk    = "chunk"
)

// modelPrefix returns the name prefix that is unique to a model's collections.
func (s *Store) modelPrefix(model string) string {
	slug := strings.Map(func(r rune) rune {
		switch {
		case r >= 'a' && r <= 'z', r >= '0' && r <= '9', r == '-', r == '.':
			return r
		case r >= 'A' && r <= 'Z':
			return r + 'a' - 'A'
		}
		return '-'
	}, model)
	hash := sha256.Sum256([]byte(model))
	return fmt.Sprintf("%s_%s_%x_", s.cfg.Prefix, slug[:min(len(slug), 64)], hash[:4])
}

func (s *Store) collectionName(model string, space uint8, dims int) string {
	return fmt.Sprintf("%s%d_%d", s.modelPrefix(model), dims, space)
}

// listCollections lists this store's collections whose names satisfy all predicates.
func (s *Store) listCollections(ctx context.Context, predicates ...func(name string) bool) ([]string, error) {
	callCtx, cancel := s.withReadTimeout(ctx)
	defer cancel()
	list, err := s.collections.List(callCtx, &qd.ListCollectionsRequest{})
	if err != nil {
		return nil, storeError(ctx, err)
	}
	predicates = append(predicates, func(name string) bool { return strings.HasPrefix(name, s.cfg.Prefix+"_") })
	var names []string
	for _, c := range list.GetCollections() {
		if !slices.ContainsFunc(predicates, func(p func(string) bool) bool { return !p(c.GetName()) }) {
			names = append(names, c.GetName())
		}
	}
	return names, nil
}

// matchModel returns a predicate that matches the names of a model's collections.
func (s *Store) matchModel(model string) func(name string) bool {
	prefix := s.modelPrefix(model)
	return func(name string) bool { return strings.HasPrefix(name, prefix) }
}

// ensureCollection creates a collection and its payload indexes unless they exist. Other nodes may do so concurrently.
func (s *Store) ensureCollection(ctx context.Context, name string, dims int) error {
	if _, ok := s.ready.Load(name); ok {
		return nil
	}
	exists, err := s.collections.CollectionExists(ctx, &qd.CollectionExistsRequest{CollectionName: name})
	if err != nil {
		return err
	}
	if !exists.GetResult().GetExists() {
		if _, err := s.collections.Create(ctx, s.newCollection(name, dims)); err != nil {
			exists, checkErr := s.collections.CollectionExists(ctx, &qd.CollectionExistsRequest{CollectionName: name})
			if checkErr != nil || !exists.GetResult().GetExists() {
				return err
			}
		}
	}
	for _, field := range []struct {
		name   string
		kind   qd.FieldType
		params *qd.PayloadIndexParams
	}{
		{fieldTenant, qd.FieldType_FieldTypeKeyword, qd.NewPayloadIndexParamsKeyword(&qd.KeywordIndexParams{IsTenant: qd.PtrOf(true)})},
		{fieldKB, qd.FieldType_FieldTypeUuid, nil},
		{fieldAttempt, qd.FieldType_FieldTypeUuid, nil},
		{fieldDocument, qd.FieldType_FieldTypeKeyword, qd.NewPayloadIndexParamsKeyword(&qd.KeywordIndexParams{OnDisk: qd.PtrOf(true)})},
	} {
		if _, err := s.points.CreateFieldIndex(ctx, &qd.CreateFieldIndexCollection{
			CollectionName:   name,
			Wait:             qd.PtrOf(true),
			FieldName:        field.name,
			FieldType:        field.kind.Enum(),
			FieldIndexParams: field.params,
		}); err != nil {
			return err
		}
	}
	s.ready.Store(name, true)
	return nil
}

func (s *Store) newCollection(name string, dims int) *qd.CreateCollection {
	c := &qd.CreateCollection{
		CollectionName: name,
		VectorsConfig: qd.NewVectorsConfig(&qd.VectorParams{
			Size:              uint64(dims),
			Distance:          qd.Distance_Cosine,
			OnDisk:            &s.cfg.OnDisk,
			MultivectorConfig: &qd.MultiVectorConfig{Comparator: qd.MultiVectorComparator_MaxSim},
		}),
		HnswConfig: &qd.HnswConfigDiff{M: qd.PtrOf(uint64(graphLinks)), PayloadM: qd.PtrOf(uint64(graphLinks))},
		Metadata:   map[string]*qd.Value{idKey: qd.NewValueString(rand.Text())},
	}
	switch s.cfg.Quantization {
	case QuantizationScalar:
		c.QuantizationConfig = qd.NewQuantizationScalar(&qd.ScalarQuantization{
			Type:      qd.QuantizationType_Int8,
			AlwaysRam: qd.PtrOf(true),
		})
	case QuantizationBinary:
		c.QuantizationConfig = qd.NewQuantizationBinary(&qd.BinaryQuantization{AlwaysRam: qd.PtrOf(true)})
	}
	return c
}
