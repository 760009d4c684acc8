package kbindex

import (
	"context"
	"slices"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
)

// Before format 9, a shard was a head and pages, which a load reads whole. Once the upgrade is finished, the next
// checkpoint of such an index writes it in blocks. That copies the index in memory, and calls no model.

// WakeConversion is the key of the wake call that asks for [Manager.ConvertShards].
const WakeConversion = "shards"

// HasPagedShards reports whether the store has shards of a knowledge base in that form. It activates nothing.
func HasPagedShards(ctx context.Context, store storeapi.Store, id storeapi.Identity) (bool, error) {
	shards, _, err := shardStore{store, storeapi.Fence{Identity: id}}.list(ctx)
	return slices.ContainsFunc(shards, storedShard.isPaged), err
}

// needsConversion reports whether a ready index should be saved although it has no changes.
func (m *Manager) needsConversion(ix *index) bool {
	return ix.shards.hasPaged && m.cfg.Allows(kb.FeatureShardBlocks)
}

// conversionRequest tracks the calls of [Manager.ConvertShards].
type conversionRequest struct {
	hasLoaded bool  // the index was loaded for them
	hasSaved  bool  // and saved since
	err       error // for the next call
}

// ConvertShards starts the conversion without waiting for a search, and loads the index if necessary. Until it is
// complete, the error has [apierror.ReasonBusy].
func (m *Manager) ConvertShards() error {
	request := &m.conversion
	if m.host.State().Exists() != nil {
		return nil
	}

	switch ix := m.serving; {
	case request.err != nil, request.hasSaved:
		// Otherwise the indexes of all idle knowledge bases would crowd out those that are searched.
		if request.hasLoaded && ix != nil {
			m.evict(ix.engine)
		}

		err := request.err
		*request = conversionRequest{}
		return err
	case ix == nil:
		request.hasLoaded = true
		m.WhenReady(func(err error) { request.err = err })
	case !ix.ready || m.Saving() || m.host.Erasing():
		m.Load() // keeps it from being evicted as idle
	default:
		m.Save(func() {
			if request.hasSaved = !m.needsConversion(ix); !request.hasSaved && m.snapshots.lastFailed {
				request.err = unavailableError("the shards of an earlier release")
			}
		})
	}
	return apierror.Errorf(apierror.CodeResourceExhausted, apierror.ReasonBusy, "the conversion is in progress")
}
