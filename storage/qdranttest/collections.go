package qdranttest

import (
	"context"
	"maps"
	"slices"

	qd "github.com/qdrant/go-client/qdrant"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// collection has points of one dimension, and payload indexes.
type collection struct {
	dims    int
	indexes map[string]qd.FieldType
	points  map[string]*point // by id

	vectorsConfig *qd.VectorsConfig
	hnsw          *qd.HnswConfigDiff
	strict        *qd.StrictModeConfig
	metadata      map[string]*qd.Value
	rebuilding    bool // hnsw has changed since the last [Server.Optimize]
}

type collectionsService struct {
	qd.UnimplementedCollectionsServer
	server *Server
}

// find returns a collection. The caller must hold the lock.
func (s *Server) find(name string) (*collection, error) {
	c := s.collections[name]
	if c == nil {
		return nil, status.Errorf(codes.NotFound, "Not found: Collection `%s` doesn't exist!", name)
	}
	return c, nil
}

// List implements qd.CollectionsServer.
func (c collectionsService) List(context.Context, *qd.ListCollectionsRequest) (*qd.ListCollectionsResponse, error) {
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	out := &qd.ListCollectionsResponse{}
	for _, name := range slices.Sorted(maps.Keys(c.server.collections)) {
		out.Collections = append(out.Collections, &qd.CollectionDescription{Name: name})
	}
	return out, nil
}

// CollectionExists implements qd.CollectionsServer.
func (c collectionsService) CollectionExists(
	_ context.Context,
	r *qd.CollectionExistsRequest,
) (*qd.CollectionExistsResponse, error) {
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	_, exists := c.server.collections[r.GetCollectionName()]
	return &qd.CollectionExistsResponse{Result: &qd.CollectionExists{Exists: exists}}, nil
}

// Create implements qd.CollectionsServer.
func (c collectionsService) Create(_ context.Context, r *qd.CreateCollection) (*qd.CollectionOperationResponse, error) {
	params := r.GetVectorsConfig().GetParams()
	if params.GetDistance() != qd.Distance_Cosine || params.GetMultivectorConfig() == nil {
		return nil, unsupported("a collection that is not of several vectors a point, compared by cosine")
	}
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	if _, exists := c.server.collections[r.GetCollectionName()]; exists {
		return nil, status.Errorf(codes.AlreadyExists, "Wrong input: Collection `%s` already exists!",
			r.GetCollectionName())
	}

	hnsw := &qd.HnswConfigDiff{FullScanThreshold: qd.PtrOf(uint64(c.server.thresholdKB))}
	proto.Merge(hnsw, r.GetHnswConfig())
	c.server.collections[r.GetCollectionName()] = &collection{
		dims:          int(params.GetSize()),
		indexes:       make(map[string]qd.FieldType),
		points:        make(map[string]*point),
		vectorsConfig: r.GetVectorsConfig(),
		hnsw:          hnsw,
		metadata:      make(map[string]*qd.Value),
	}
	maps.Copy(c.server.collections[r.GetCollectionName()].metadata, r.GetMetadata())
	return &qd.CollectionOperationResponse{Result: true}, nil
}

// Get implements qd.CollectionsServer.
func (c collectionsService) Get(
	_ context.Context,
	r *qd.GetCollectionInfoRequest,
) (*qd.GetCollectionInfoResponse, error) {
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	found, err := c.server.find(r.GetCollectionName())
	if err != nil {
		return nil, err
	}

	info := &qd.CollectionInfo{
		Status: qd.CollectionStatus_Green,
		Config: &qd.CollectionConfig{
			Params: &qd.CollectionParams{
				VectorsConfig:     found.vectorsConfig,
				ReplicationFactor: c.server.fault.replicationFactor(),
			},
			HnswConfig: found.hnsw, StrictModeConfig: found.strict, Metadata: found.metadata},
	}
	if found.rebuilding {
		info.Status = qd.CollectionStatus_Yellow
	}
	return &qd.GetCollectionInfoResponse{Result: proto.CloneOf(info)}, nil
}

// Update implements qd.CollectionsServer.
func (c collectionsService) Update(_ context.Context, r *qd.UpdateCollection) (*qd.CollectionOperationResponse, error) {
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	found, err := c.server.find(r.GetCollectionName())
	if err != nil {
		return nil, err
	}

	if r.GetHnswConfig() != nil {
		proto.Merge(found.hnsw, r.GetHnswConfig())
		found.rebuilding = true
	}
	if r.GetStrictModeConfig() != nil {
		found.strict = r.GetStrictModeConfig()
	}
	maps.Copy(found.metadata, r.GetMetadata())
	return &qd.CollectionOperationResponse{Result: true}, nil
}

// Optimize finishes the work that Qdrant's optimizers do in the background. It returns the number of points that
// are in a graph, which is 0 without the engine.
func (s *Server) Optimize() (indexed int) {
	s.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()

	for name, c := range s.collections {
		c.rebuilding = false
		if s.engine == nil {
			continue
		}

		var response qd.CountResponse
		if err := s.engine.call("Optimize", &qd.CountPoints{CollectionName: name}, &response); err != nil {
			s.t.Fatal(err)
		}
		indexed += int(response.GetResult().GetCount())
	}
	return indexed
}

// Delete implements qd.CollectionsServer.
func (c collectionsService) Delete(_ context.Context, r *qd.DeleteCollection) (*qd.CollectionOperationResponse, error) {
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	_, exists := c.server.collections[r.GetCollectionName()]
	delete(c.server.collections, r.GetCollectionName())
	return &qd.CollectionOperationResponse{Result: exists}, nil
}

// unsupported returns the error for a feature that storage/qdrant does not use.
func unsupported(what string) error {
	return status.Errorf(codes.Unimplemented, "the fake does not support %s", what)
}
