package qdrant

import (
	"context"

	qd "github.com/qdrant/go-client/qdrant"
)

// Every collection needs a global HNSW graph, although no search spans knowledge bases. Without one (m = 0),
// Qdrant enters the graph of a knowledge base at a single point for each segment. If that point is deleted or
// filtered out, the segment returns nothing. Only a global graph has spare entry points.
//
// Earlier releases created collections without a global graph. They pass through three states, which are
// stored in Qdrant, so that all nodes see them and a restart loses nothing:
//
//	m = 0  ──▶  m = 16, marked as rebuilding  ──▶  m = 16, unmarked
//
// Searches are exact in the first two states.

const (
	// graphLinks is the number of HNSW links of a point: in the global graph, and again within its knowledge
	// base. It is Qdrant's default.
	graphLinks = 16
	// exactScanFactor is the multiple of a collection's full_scan_threshold up to which a search is exact. Qdrant
	// uses the graph from that threshold on, but keeps only ten spare entry points per threshold's worth of
	// vectors, and most of them belong to the tenants that it indexed first. A search that matches few times the
	// threshold can therefore find none. With the default threshold, an exact search reads up to 60 MB.
	exactScanFactor = 6
	// minGraphShare is the share of a knowledge base's points below which a search is exact at any size. ACORN
	// looks two links ahead, and finds too few matching points there if they are rarer.
	minGraphShare = 0.02
	// restrictedBreadth is hnsw_ef for a search with a list of ids, four times Qdrant's default. If the list leaves
	// out the query's surroundings, the nearest points lie on all sides of that gap, and are hardly linked.
	restrictedBreadth = 400
	// rebuildingKey marks a collection, in its metadata, whose segments Qdrant is still rebuilding.
	rebuildingKey = "granary_rebuilding_graph"
)

// hasOnlyPayloadGraphs reports whether a collection is in the first state. If payload_m is 0 too, an operator
// has turned graphs off, and Qdrant compares all vectors.
func hasOnlyPayloadGraphs(info *qd.CollectionInfo) bool {
	hnsw := info.GetConfig().GetHnswConfig()
	return hnsw.GetM() == 0 && hnsw.GetPayloadM() > 0
}

func isRebuilding(info *qd.CollectionInfo) bool {
	return info.GetConfig().GetMetadata()[rebuildingKey].GetBoolValue()
}

// hasGlobalGraph reports whether approximate searches of a collection are reliable.
func hasGlobalGraph(info *qd.CollectionInfo) bool {
	return !hasOnlyPayloadGraphs(info) && !isRebuilding(info)
}

// maxExactBytes returns 0 if the vectors are on disk, where reading all of them would take too long.
func maxExactBytes(info *qd.CollectionInfo) int {
	config := info.GetConfig()
	if config.GetParams().GetVectorsConfig().GetParams().GetOnDisk() {
		return 0
	}

	thresholdKB := min(config.GetHnswConfig().GetFullScanThreshold(), unlimited)
	return exactScanFactor * int(thresholdKB) << 10
}

// ensureGlobalGraph advances a collection to its next state, if it is ready for that. Nodes may do so
// concurrently.
func (s *Store) ensureGlobalGraph(ctx context.Context, collection string, info *qd.CollectionInfo) error {
	update := &qd.UpdateCollection{CollectionName: collection}
	var message string

	switch {
	case hasOnlyPayloadGraphs(info):
		update.HnswConfig = &qd.HnswConfigDiff{M: qd.PtrOf(uint64(graphLinks))}
		update.Metadata = map[string]*qd.Value{rebuildingKey: qd.NewValueBool(true)}
		message = "Qdrant is rebuilding the graph of a collection; its searches are exact and slower until then"
	case isRebuilding(info) && info.GetStatus() == qd.CollectionStatus_Grey:
		// After a restart, Qdrant resumes its optimizers only when something changes.
		update.OptimizersConfig = &qd.OptimizersConfigDiff{}
		message = "resumed the rebuild of a Qdrant collection's graph"
	case isRebuilding(info) && info.GetStatus() == qd.CollectionStatus_Green:
		update.Metadata = map[string]*qd.Value{rebuildingKey: qd.NewValueBool(false)}
		message = "Qdrant has rebuilt the graph of a collection"
	default:
		return nil
	}

	if _, err := s.collections.Update(ctx, update); err != nil {
		return err
	}
	s.cfg.Logger.Info(message, "collection", collection)
	return nil
}
