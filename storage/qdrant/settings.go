package qdrant

import (
	"context"
	"math"
	"sync"
	"time"

	qd "github.com/qdrant/go-client/qdrant"
	"golang.org/x/sync/singleflight"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	// settingsTTL is how long a collection's settings are used before they are read again.
	settingsTTL = time.Minute
	// settingsRetry replaces settingsTTL after a failed read.
	settingsRetry = 5 * time.Second

	unlimited = math.MaxInt32
)

// settings are the properties of a collection that decide how requests to it are built.
type settings struct {
	// graphComplete is set if all indexed segments have a global graph, see [Store.ensureGlobalGraph].
	graphComplete bool
	// maxExactBytes is the size of the vectors up to which a search is exact, see [exactScanFactor].
	maxExactBytes int

	// The limits of Qdrant's strict mode.
	allowExact      bool    // search_allow_exact
	maxQueryLimit   int     // max_query_limit
	maxConditionIDs int     // condition_max_size
	maxConditions   int     // filter_max_conditions
	maxBreadth      int     // search_max_hnsw_ef
	maxBatchQueries int     // search_max_batchsize
	maxUpsertPoints int     // upsert_max_batchsize
	maxOversampling float64 // search_max_oversampling
}

// newSettings applies the limits of strict mode, which may be nil.
func newSettings(strict *qd.StrictModeConfig) settings {
	if !strict.GetEnabled() {
		strict = &qd.StrictModeConfig{}
	}

	s := settings{
		allowExact:      strict.SearchAllowExact == nil || strict.GetSearchAllowExact(),
		maxQueryLimit:   limitOrUnlimited(uint64(strict.GetMaxQueryLimit())),
		maxConditionIDs: limitOrUnlimited(strict.GetConditionMaxSize()),
		maxConditions:   limitOrUnlimited(strict.GetFilterMaxConditions()),
		maxBreadth:      limitOrUnlimited(uint64(strict.GetSearchMaxHnswEf())),
		maxBatchQueries: limitOrUnlimited(strict.GetSearchMaxBatchsize()),
		maxUpsertPoints: limitOrUnlimited(strict.GetUpsertMaxBatchsize()),
		maxOversampling: unlimited,
	}
	if strict.SearchMaxOversampling != nil {
		s.maxOversampling = float64(strict.GetSearchMaxOversampling())
	}
	return s
}

func limitOrUnlimited(limit uint64) int {
	if limit == 0 {
		return unlimited
	}
	return int(min(limit, unlimited))
}

// settingsCache has the settings of the collections that this process has used.
type settingsCache struct {
	entries sync.Map // cachedSettings by collection
	loads   singleflight.Group
}

type cachedSettings struct {
	settings
	expires time.Time
}

// lookup returns the cached settings. For an unknown collection, it returns settings without limits and
// without a graph, so that searches are exact.
func (c *settingsCache) lookup(collection string) (entry cachedSettings, known bool) {
	if value, ok := c.entries.Load(collection); ok {
		return value.(cachedSettings), true
	}
	return cachedSettings{settings: newSettings(nil)}, false
}

// withSettings calls send with the settings of a collection. If Qdrant rejects the request and the settings
// have changed since they were cached, it calls send once more.
func (s *Store) withSettings(ctx context.Context, collection string, send func(settings) error) error {
	cached, known := s.settings.lookup(collection)
	current := cached.settings
	if !known {
		current = s.awaitSettings(ctx, collection)
	} else if time.Now().After(cached.expires) {
		s.reloadSettings(collection)
	}

	err := send(current)
	if !mayBeStrictMode(err) {
		return err
	}

	if fresh := s.awaitSettings(ctx, collection); fresh != current {
		return send(fresh)
	}
	return err
}

// mayBeStrictMode reports whether a request may have exceeded a limit of strict mode. The status code depends on
// Qdrant's version.
func mayBeStrictMode(err error) bool {
	return status.Code(err) == codes.InvalidArgument || status.Code(err) == codes.PermissionDenied
}

// awaitSettings reloads the settings of a collection. It waits for at most half of a search's timeout, so that
// the search can still run with the previous settings.
func (s *Store) awaitSettings(ctx context.Context, collection string) settings {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout/2)
	defer cancel()

	select {
	case <-s.reloadSettings(collection):
	case <-ctx.Done():
	}

	cached, _ := s.settings.lookup(collection)
	return cached.settings
}

// reloadSettings starts to load the settings of a collection in the background. [Store.Close] ends the load.
func (s *Store) reloadSettings(collection string) <-chan singleflight.Result {
	return s.settings.loads.DoChan(collection, func() (any, error) {
		s.loadSettings(collection)
		return nil, nil
	})
}

func (s *Store) loadSettings(collection string) {
	ctx, cancel := withWriteTimeout(context.Background())
	defer cancel()

	response, err := s.collections.Get(ctx, &qd.GetCollectionInfoRequest{CollectionName: collection})
	if isNotFound(err) {
		s.settings.entries.Delete(collection)
		return
	}
	if err != nil {
		// The caller's own request reports an outage.
		previous, _ := s.settings.lookup(collection)
		s.settings.entries.Store(collection, cachedSettings{previous.settings, time.Now().Add(settingsRetry)})
		return
	}

	info := response.GetResult()
	loaded := newSettings(info.GetConfig().GetStrictModeConfig())
	loaded.graphComplete = hasGlobalGraph(info)
	loaded.maxExactBytes = maxExactBytes(info)
	s.settings.entries.Store(collection, cachedSettings{loaded, time.Now().Add(settingsTTL)})

	if err := s.ensureGlobalGraph(ctx, collection, info); err != nil {
		s.cfg.Logger.Warn("failed to update the graph of a Qdrant collection; will retry",
			"collection", collection, "error", err)
	}
}
