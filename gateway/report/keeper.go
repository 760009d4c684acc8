package report

import (
	"context"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

const (
	beat               = 15 * time.Second // interval of the uptime check
	gap                = 3 * time.Minute  // a shorter gap between two checks counts as uptime
	reportInterval     = time.Minute
	storeTime          = 10 * time.Second
	finalReportTimeout = 2 * time.Second // timeout of the final report
	// readCostFactor limits the store's aggregation for metrics to 1 % of the time.
	readCostFactor = 100

	month = 30
)

// Store keeps the sums.
type Store interface {
	Usage(ctx context.Context, tenant string, from, to storeapi.Day) ([]storeapi.DayUsage, error)
	PutLife(ctx context.Context, l storeapi.NodeDay) error
	Lives(ctx context.Context, from, to storeapi.Day) (list []storeapi.NodeDay, first storeapi.Day, err error)
	Meters(ctx context.Context, tenant string, from, to storeapi.Day) ([]storeapi.MeterDay, error)
	StorageChanges(ctx context.Context, tenant string, to storeapi.Day) ([]storeapi.StorageChange, error)
}

// Config configures a [Keeper].
type Config struct {
	Store  Store
	Life   string       // unique id of this node's incarnation
	Serves func() bool  // whether calls are served now; nil: this node has no clients
	Logger *slog.Logger // nil discards
	Now    func() time.Time
}

// Keeper writes its node's own figures to the store, and reads the cluster's. Create it with [New].
type Keeper struct {
	cfg Config

	searches, relevance atomic.Int64 // cumulative; relevance in millionths

	// Used only by Run.
	day    storeapi.NodeDay // the current day
	before [2]int64         // searches and relevance when it began
	served time.Time        // when the node was last seen to serve
	told   time.Time
	unsent []storeapi.NodeDay // completed days

	mu     sync.Mutex
	recent Recent
	next   time.Time // when the store is next read
}

// Recent are the figures that metrics show.
type Recent struct {
	Today, Yesterday, Month Figures
	At                      time.Time // when they were read; zero: not yet
}

// New creates a keeper. It does nothing before Run.
func New(cfg Config) *Keeper {
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	none := new(history).figures(1, 0)
	return &Keeper{cfg: cfg, recent: Recent{Today: none, Yesterday: none, Month: none}}
}

// Searched records the relevance of a search's results, 0 to 1.
func (k *Keeper) Searched(relevance float64) {
	k.relevance.Add(int64(math.Round(relevance / millionth)))
	k.searches.Add(1)
}

// Run samples and reports until ctx ends.
func (k *Keeper) Run(ctx context.Context) {
	tick := time.NewTicker(beat)
	defer tick.Stop()
	for {
		k.note()
		if k.cfg.Now().Sub(k.told) >= reportInterval {
			k.writeTotals(ctx, storeTime)
		}
		k.readRecent(ctx)
		select {
		case <-tick.C:
		case <-ctx.Done():
			k.note()
			k.writeTotals(context.WithoutCancel(ctx), finalReportTimeout)
			return
		}
	}
}

// note samples the current state.
func (k *Keeper) note() {
	now := k.cfg.Now().UTC()
	if day := storeapi.DayOf(now); day != k.day.Day || k.day.Up == nil {
		if k.day.Up != nil {
			k.unsent = append(k.unsent, k.day)
			k.before = [2]int64{k.searches.Load(), k.relevance.Load()}
		}
		k.day = storeapi.NodeDay{Life: k.cfg.Life, Day: day, Up: make([]byte, minutesADay/8)}
	}
	k.day.Searches, k.day.Relevance = k.searches.Load()-k.before[0], k.relevance.Load()-k.before[1]
	if k.cfg.Serves == nil || !k.cfg.Serves() {
		k.served = time.Time{}
		return
	}
	since := now
	if !k.served.IsZero() && now.Sub(k.served) < gap {
		since = k.served // a busy machine may have delayed the check
	}
	k.served = now
	for m := since.Truncate(time.Minute); !m.After(now); m = m.Add(time.Minute) {
		if storeapi.DayOf(m) == k.day.Day {
			minute := m.Hour()*60 + m.Minute()
			k.day.Up[minute/8] |= 1 << (minute % 8)
		}
	}
}

// writeTotals writes the totals to the store. What fails is included in the next write.
func (k *Keeper) writeTotals(ctx context.Context, most time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, most)
	defer cancel()
	for len(k.unsent) > 0 {
		if err := k.cfg.Store.PutLife(ctx, k.unsent[0]); err != nil {
			return
		}
		k.unsent = k.unsent[1:]
	}
	if err := k.cfg.Store.PutLife(ctx, k.day); err != nil {
		k.cfg.Logger.Debug("failed to store this node's daily usage", "error", err)
		return
	}
	k.told = k.cfg.Now()
}

// readRecent reads the figures that metrics show.
func (k *Keeper) readRecent(ctx context.Context) {
	if k.cfg.Now().Before(k.next) {
		return
	}
	start := time.Now()
	ctx, cancel := context.WithTimeout(ctx, storeTime)
	defer cancel()
	today := storeapi.DayOf(k.cfg.Now())
	h, err := k.read(ctx, "", today-month+1, today)
	k.next = k.cfg.Now().Add(max(reportInterval, readCostFactor*time.Since(start)))
	if err != nil {
		k.cfg.Logger.Debug("failed to read service usage", "error", err)
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.recent = Recent{
		h.figures(today, today),
		h.figures(today-1, today-1),
		h.figures(today-month+1, today),
		k.cfg.Now(),
	}
}

// Recent returns the figures that were last read.
func (k *Keeper) Recent() Recent {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.recent
}

// Age returns how long ago that was, or NaN if never.
func (r Recent) Age(now time.Time) float64 {
	if r.At.IsZero() {
		return math.NaN()
	}
	return now.Sub(r.At).Seconds()
}

func (k *Keeper) read(ctx context.Context, tenant string, from, to storeapi.Day) (*history, error) {
	days, err := k.cfg.Store.Usage(ctx, tenant, from, to)
	if err != nil {
		return nil, err
	}
	lives, first, err := k.cfg.Store.Lives(ctx, from, to)
	if err != nil {
		return nil, err
	}

	h := newHistory(k.cfg.Now(), days, lives, first)
	h.tenant = tenant
	return h, nil
}
