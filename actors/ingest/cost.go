package ingest

import (
	"sync"
	"time"
	"unicode"

	"granary.dev/granary/internal/pipeline/embed"
)

// paces are what the work on documents takes of this node, as it turned out. Whoever works has
// a stopwatch, and what all of them show adds up to the time that passed, so that it does not
// matter what ran beside it.
type paces struct {
	mu   sync.Mutex
	of   map[paceKey]*Pace
	used map[string]time.Time // models, and media types of what was read for drafts
	Work common
}

// paceKey tells what one document takes alone from what each of several takes: two processors do
// not always do twice as much as one.
type paceKey struct {
	model   string
	part    Part
	several bool
}

// Part is a part of the work on a document, beside reading its source.
type Part uint8

const (
	PartWords   Part = iota // chunks are stored, and found by their words
	PartVectors             // a batch is embedded and stored
	PartRest                // all else of a run
)

// LearnPace notes what a part took: of so many chunks, with so many pieces in all.
func (d *Pipeline) LearnPace(model string, of Part, chunks, pieces int, l lap, guess bool) {
	p := d.Paces
	p.mu.Lock()
	defer p.mu.Unlock()
	if of == PartVectors && p.used[model].IsZero() {
		p.used[model] = time.Now() // it may have been loaded for that
		return
	}
	key := paceKey{model, of, l.several()}
	known := p.of[key]
	switch {
	case pieces == 0:
		return
	case known == nil:
		known = &Pace{Guessed: guess}
		p.of[key] = known
	case guess && !known.Guessed:
		return
	}
	known.learn(chunks, float64(pieces), float64(l.Cost(d.AtATime())), guess)
}

// KnownPace gives what is known; nil: nothing.
func (d *Pipeline) KnownPace(model string, of Part, several bool) *Pace {
	d.Paces.mu.Lock()
	defer d.Paces.mu.Unlock()
	known := d.Paces.of[paceKey{model, of, several}]
	if known == nil {
		return nil
	}
	now := *known
	return &now
}

// AtATime is how many units of a tenant run at a time on this node, see [Scheduler].
func (d *Pipeline) AtATime() int { return d.EmbedSlots.TenantSlots() }

// parserKept is how long a parser keeps what it has loaded to read files of a kind.
const parserKept = time.Minute

// Loaded tells whether a file of this type was read a moment ago, and notes that one was.
func (p *paces) Loaded(mediaType string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	before := p.used[mediaType]
	p.used[mediaType] = now
	return !before.IsZero() && now.Sub(before) < parserKept
}

// Pace is what a part takes by its size, on a processor of its own: some time whatever the size,
// and some for each piece. Two averages tell both.
type Pace struct {
	Few, Many average
	Guessed   bool // nothing but some texts of a draft told it
}

type average struct{ N, pieces, time float64 }

func (p *Pace) learn(chunks int, pieces, took float64, guess bool) {
	a := &p.Few
	if chunks > EmbedBatch/2 {
		a = &p.Many
	}
	p.Guessed = p.Guessed && guess
	const last = 16 // times that count
	a.N = min(a.N+1, last)
	a.pieces += (pieces - a.pieces) / a.N
	a.time += (took - a.time) / a.N
}

// At gives the time of what is done some times, with so many pieces in all.
func (p *Pace) At(times, pieces float64) time.Duration {
	few, many := p.Few, p.Many
	switch {
	case many.N == 0:
		many = few
	case few.N > 0 && many.pieces > few.pieces:
		perPiece := max(0, (many.time-few.time)/(many.pieces-few.pieces))
		if each := few.time - perPiece*few.pieces; each > 0 {
			return time.Duration(each*times + perPiece*pieces)
		}
	}
	return time.Duration(many.time / many.pieces * pieces)
}

// common is a clock whose time is shared by all who look at it while they work.
type common struct {
	mu    sync.Mutex
	users int
	last  time.Time
	time  time.Duration
}

// read gives the time, and changes how many share what comes.
func (c *common) read(change int) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	if c.users > 0 {
		c.time += now.Sub(c.last) / time.Duration(c.users)
	}
	c.last, c.users = now, c.users+change
	return c.time
}

// lap is what a stopwatch measured: the time that passed, and the part in it of who has the watch.
type lap struct{ Wall, share time.Duration }

// several tells whether others worked at the same time.
func (l lap) several() bool { return 2*l.Wall > 3*l.share }

// Cost is what it took on a processor of its own. Those who are more than run at a time have waited
// for each other.
func (l lap) Cost(atATime int) time.Duration { return min(l.Wall, l.share*time.Duration(atATime)) }

// Stopwatch measures work in laps. It stands while its owner waits for a turn. A nil one measures
// nothing.
type Stopwatch struct {
	Of    *common
	runs  bool
	since time.Time
	from  time.Duration // of the common time
	lap   lap
}

func (w *Stopwatch) Start() {
	if w != nil && !w.runs {
		w.runs, w.since, w.from = true, time.Now(), w.Of.read(1)
	}
}

func (w *Stopwatch) Stop() {
	if w != nil && w.runs {
		w.runs = false
		w.lap.share += w.Of.read(-1) - w.from
		w.lap.Wall += time.Since(w.since)
	}
}

// Next ends a lap.
func (w *Stopwatch) Next() (l lap) {
	if w == nil {
		return lap{}
	}
	if w.runs {
		w.Stop()
		defer w.Start()
	}
	l, w.lap = w.lap, lap{}
	return l
}

func SumPieces(in []embed.Input) (n int) {
	for _, i := range in {
		n += PiecesOf(i.Text)
	}
	return n
}

// PiecesOf is about how many tokens a model makes of a text, which is what its time goes
// by: code has half as many again to a byte as prose.
func PiecesOf(text string) (n int) {
	const letters = 6 // of a word, to a token
	run, lower := 0, false
	for _, r := range text {
		switch {
		case r >= 'a' && r <= 'z': // as most are
			if run%letters == 0 {
				n++
			}
			run, lower = run+1, true
			continue
		case unicode.IsSpace(r):
			run = 0
			continue
		case !unicode.IsLetter(r): // a digit or a sign
			n, run = n+1, 0
			continue
		case unicode.IsUpper(r) && lower:
			run = 0 // camelCase
		}
		if run%letters == 0 {
			n++
		}
		run, lower = run+1, unicode.IsLower(r)
		if r >= 0x0370 { // beyond Latin letters tokens are short
			run += 2
		}
	}
	return n
}
