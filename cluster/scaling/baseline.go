package scaling

// baseline is the seasonal model: the log load as a sum of effects.
type baseline struct {
	quarter [quarters]float64
	weekday [7]float64
	both    [7][quarters]float64
	stays   float64 // share of a deviation that remains after the horizon
}

// at returns the baseline of a sample, interpolated between the midpoints of the adjacent quarter hours.
func (u *baseline) at(sample int) float64 {
	one := func(quarter int) float64 {
		day, q := weekdayOf(quarter/quarters), quarter%quarters
		return u.quarter[q] + u.weekday[day] + u.both[day][q]
	}
	quarter := sample / perQuarter
	part := float64(2*(sample%perQuarter)+1)/float64(2*perQuarter) - .5 // of a quarter from its middle
	if part < 0 {
		return (1+part)*one(quarter) - part*one(quarter-1)
	}
	return (1-part)*one(quarter) + part*one(quarter+1)
}

// fit is a ridge regression by backfitting: it estimates each effect from the residuals of the others, in a few passes.
func (u *baseline) fit(points []point) {
	var both [7 * quarters]float64
	for range sweeps {
		refit(points, u.quarter[:], ridgeQuarter, func(p *point) (int, float64) {
			return p.quarter, u.weekday[p.weekday] + both[p.weekday*quarters+p.quarter]
		})
		refit(points, u.weekday[:], ridgeWeekday, func(p *point) (int, float64) {
			return p.weekday, u.quarter[p.quarter] + both[p.weekday*quarters+p.quarter]
		})
		refit(points, both[:], ridgeBoth, func(p *point) (int, float64) {
			return p.weekday*quarters + p.quarter, u.quarter[p.quarter] + u.weekday[p.weekday]
		})
	}
	for i, v := range both {
		u.both[i/quarters][i%quarters] = v
	}
}

func refit(points []point, effect []float64, doubt float64, of func(*point) (i int, others float64)) {
	sums, weights := make([]float64, len(effect)), make([]float64, len(effect))
	for i := range points {
		p := &points[i]
		k, others := of(p)
		sums[k] += p.weight * (p.y - others)
		weights[k] += p.weight
	}
	for k := range effect {
		effect[k] = sums[k] / (weights[k] + doubt)
	}
}

// persistence estimates the share of a deviation that remains after the horizon.
func (u *baseline) persistence(points []point) {
	apart := make([]float64, len(points))
	for i := range points {
		apart[i] = points[i].y - u.at(points[i].sample)
	}
	var with, own, slow float64
	for i := range apart {
		slow += apart[i]
		if i > samplesPerHour {
			slow -= apart[i-samplesPerHour-1]
		}
		if i+ahead >= len(points) || i < samplesPerHour ||
			points[i+ahead].sample-points[i-samplesPerHour].sample != ahead+samplesPerHour {
			continue // there is a gap between them
		}
		mean := slow / float64(samplesPerHour+1)
		a, b := apart[i]-mean, apart[i+ahead]-mean
		with, own = with+points[i].weight*a*b, own+points[i].weight*a*a
	}
	if own > 0 {
		u.stays = min(max(with/own, 0), 1)
	}
}
