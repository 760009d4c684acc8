package qdranttest

import (
	"context"
	"maps"
	"slices"

	qd "github.com/qdrant/go-client/qdrant"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// collection has points of one dimension, and payload indexes.
type collection struct {
	dims    int
	indexes map[string]qd.FieldType
	points  map[string]*point // by id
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
	c.server.collections[r.GetCollectionName()] = &collection{
		dims:    int(params.GetSize()),
		indexes: make(map[string]qd.FieldType),
		points:  make(map[string]*point),
	}
	return &qd.CollectionOperationResponse{Result: true}, nil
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
