package kbgrain

import (
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// The handovers of addresses grow with every leaver, and only writes need them. So the tenant's settings carry just the
// number of periods, and the first write after that has risen fetches them.

// handoverFetches allows for one fetch that was under way before the write arrived.
const handoverFetches = 2

// cachedHandovers is what a knowledge base last fetched.
type cachedHandovers struct {
	handovers kb.Handovers
	count     int32 // of the tenant's periods at that time
	isWanted  bool  // the next fetch asks for them
}

// update takes the result of a fetch.
func (c *cachedHandovers) update(in *nodev1.TenantSettings) {
	switch {
	case len(in.GetHandovers()) > 0:
		c.handovers, c.count = in.GetHandovers(), in.GetPeriodCount()
	case in.GetPeriodCount() < c.count: // the tenant was created again
		c.handovers, c.count = nil, 0
	}
}

// handovers returns the addresses that have changed hands. It is current after [tenantSettings.recheckState], which
// every write passes.
func (s *tenantSettings) handovers() kb.Handovers { return s.addresses.handovers }

// awaitHandovers calls f once the handovers cover a number of periods. If they cannot be fetched, the write must fail,
// because its rule could go to an earlier holder.
func (s *tenantSettings) awaitHandovers(count int32, fetches int, f func(error)) {
	switch {
	case count <= s.addresses.count:
		f(nil)
	case fetches == 0:
		f(settingsUnavailable())
	default:
		s.addresses.isWanted = true
		s.waiting = append(s.waiting, func(err error) {
			if err != nil {
				f(err)
				return
			}
			s.awaitHandovers(count, fetches-1, f)
		})
		s.fetch()
	}
}
