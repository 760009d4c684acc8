package report

import (
	"context"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
)

// Source reads reports for the API; [Keeper] implements it.
type Source interface {
	// Report returns each day of a period, oldest first, and their total, for one tenant or, with "", for all.
	Report(ctx context.Context, tenant string, p Period) (each []Figures, total Figures, err error)
	// Totals returns the total of each of the tenants that has any usage in a period.
	Totals(ctx context.Context, tenants []string, p Period) ([]Figures, error)
}

// DisabledError is the answer of a server that has no [Source].
func DisabledError() error {
	return apierror.Errorf(apierror.CodeUnimplemented, apierror.ReasonUnknownOperation,
		"Usage reporting is not enabled on this server.")
}

// Report implements [Source].
func (k *Keeper) Report(ctx context.Context, tenant string, p Period) (each []Figures, total Figures, err error) {
	h, err := k.read(ctx, tenant, p.From, p.To)
	if err != nil {
		return nil, Figures{}, err
	}
	if err := k.readBilling(ctx, h, p); err != nil {
		return nil, Figures{}, err
	}

	for day := p.From; day <= p.To; day++ {
		each = append(each, h.figures(day, day))
	}
	return each, h.figures(p.From, p.To), nil
}

// Totals implements [Source].
func (k *Keeper) Totals(ctx context.Context, tenants []string, p Period) (totals []Figures, err error) {
	lives, first, err := k.cfg.Store.Lives(ctx, p.From, p.To)
	if err != nil {
		return nil, err
	}

	for _, tenant := range tenants {
		days, err := k.cfg.Store.Usage(ctx, tenant, p.From, p.To)
		if err != nil {
			return nil, err
		}
		h := newHistory(k.cfg.Now(), days, lives, first)
		h.tenant = tenant
		if err := k.readBilling(ctx, h, p); err != nil {
			return nil, err
		}

		if total := h.figures(p.From, p.To); total.hasUsage() {
			totals = append(totals, total)
		}
	}
	return totals, nil
}

// readBilling adds the meters and the storage of a period to a history.
func (k *Keeper) readBilling(ctx context.Context, h *history, p Period) error {
	meters, err := k.cfg.Store.Meters(ctx, h.tenant, p.From, p.To)
	if err != nil {
		return err
	}
	changes, err := k.cfg.Store.StorageChanges(ctx, h.tenant, p.To)
	if err != nil {
		return err
	}

	h.meters = make(map[storeapi.Day][]storeapi.MeterDay)
	for _, m := range meters {
		h.meters[m.Day] = append(h.meters[m.Day], m)
	}
	h.stored = storedByDay(changes, p)
	return nil
}

// storedByDay returns the bytes that were stored at the end of each day. A day without a change keeps those of the
// day before.
func storedByDay(changes []storeapi.StorageChange, p Period) map[storeapi.Day]int64 {
	stored := make(map[storeapi.Day]int64)

	var bytes int64
	for day := p.From; day <= p.To; day++ {
		for len(changes) > 0 && changes[0].Day <= day {
			bytes += changes[0].Bytes
			changes = changes[1:]
		}

		// Around midnight, a node whose clock is behind can date a deletion before the upload.
		stored[day] = max(0, bytes)
	}
	return stored
}
