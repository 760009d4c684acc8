package tally

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

// MeterKey identifies a row of usage_meters.
type MeterKey struct {
	Tenant string
	// Since tells tenants of the same name apart. It is when the previous one ended, in microseconds, or 0. Reports read
	// only the rows of the current one, so a row that the erasure of its tenant has missed is never billed to the next.
	Since int64
	Day   storeapi.Day
	Meter storeapi.Meter
}

// MeterRow is an increment of a row of usage_meters.
type MeterRow struct {
	MeterKey
	Amount int64
}

// Meters sums consumption by tenant, day and meter.
type Meters struct {
	ended map[string]time.Time
	sums  map[MeterKey]int64
}

// Consumers returns the distinct tenants of a list, sorted.
func Consumers(list []storeapi.Consumption) []string {
	tenants := make([]string, len(list))
	for i, c := range list {
		tenants[i] = c.Tenant
	}

	slices.Sort(tenants)
	return slices.Compact(tenants)
}

// SumMeters sums a list. ended has the time at which each erased tenant ended; work that began earlier is counted under
// the anonymous tenant "".
func SumMeters(list []storeapi.Consumption, ended map[string]time.Time) *Meters {
	m := &Meters{ended: ended, sums: make(map[MeterKey]int64)}
	for _, c := range list {
		m.add(c)
	}
	return m
}

func (m *Meters) add(c storeapi.Consumption) {
	key := MeterKey{Tenant: c.Tenant, Day: storeapi.DayOf(c.Began), Meter: c.Meter}
	switch end, wasErased := m.ended[c.Tenant]; {
	case wasErased && c.Began.Before(end):
		key.Tenant = ""
	case wasErased:
		key.Since = end.UnixMicro()
	}

	m.sums[key] += c.Amount
}

// Rows lists the increments, sorted so that concurrent transactions lock their rows in the same order.
func (m *Meters) Rows() []MeterRow {
	keys := slices.SortedFunc(maps.Keys(m.sums), func(a, b MeterKey) int {
		return cmp.Or(cmp.Compare(a.Tenant, b.Tenant), cmp.Compare(a.Day, b.Day), cmp.Compare(a.Meter, b.Meter))
	})

	rows := make([]MeterRow, len(keys))
	for i, key := range keys {
		rows[i] = MeterRow{MeterKey: key, Amount: m.sums[key]}
	}
	return rows
}
