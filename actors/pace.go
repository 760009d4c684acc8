package actors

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
	of   map[paceKey]*pace
	used map[string]time.Time // models, and media types of what was read for drafts
	work common
}

// paceKey tells what one document takes alone from what each of several takes: two processors do
// not always do twice as much as one.
type paceKey struct {
	model   string
	part    part
	several bool
}

// part is a part of the work on a document, beside reading its source.
type part uint8

const (
	partWords   part = iota // chunks are stored, and found by their words
	partVectors             // a batch is embedded and stored
	partRest                // all else of a run
)

// learnPace notes what a part took: of so many chunks, with so many pieces in all.
func (d *Deps) learnPace(of part, chunks, pieces int, l lap, guess bool) {
	p := d.paces
	p.mu.Lock()
	defer p.mu.Unlock()
	model := d.Embedder.Model()
	if of == partVectors && p.used[model].IsZero() {
		p.used[model] = time.Now() // it may have been loaded for that
		return
	}
	key := paceKey{model, of, l.several()}
	known := p.of[key]
	switch {
	case pieces == 0:
		return
	case known == nil:
		known = &pace{guessed: guess}
		p.of[key] = known
	case guess && !known.guessed:
		return
	}
	known.learn(chunks, float64(pieces), float64(l.cost(d.atATime())), guess)
}

// knownPace gives what is known; nil: nothing.
func (d *Deps) knownPace(of part, several bool) *pace {
	d.paces.mu.Lock()
	defer d.paces.mu.Unlock()
	known := d.paces.of[paceKey{d.Embedder.Model(), of, several}]
	if known == nil {
		return nil
	}
	now := *known
	return &now
}

// atATime is how many units of a tenant run at a time on this node, see [Scheduler].
func (d *Deps) atATime() int { return max(1, d.EmbedSlots.slots-1) }

// parserKept is how long a parser keeps what it has loaded to read files of a kind.
const parserKept = time.Minute

// loaded tells whether a file of this type was read a moment ago, and notes that one was.
func (p *paces) loaded(mediaType string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	before := p.used[mediaType]
	p.used[mediaType] = now
	return !before.IsZero() && now.Sub(before) < parserKept
}

// pace is what a part takes by its size, on a processor of its own: some time whatever the size,
// and some for each piece. Two averages tell both.
type pace struct {
	few, many average
	guessed   bool // nothing but some texts of a draft told it
}

type average struct{ n, pieces, time float64 }

func (p *pace) learn(chunks int, pieces, took float64, guess bool) {
	a := &p.few
	if chunks > embedBatch/2 {
		a = &p.many
	}
	p.guessed = p.guessed && guess
	const last = 16 // times that count
	a.n = min(a.n+1, last)
	a.pieces += (pieces - a.pieces) / a.n
	a.time += (took - a.time) / a.n
}

// at gives the time of what is done some times, with so many pieces in all.
func (p *pace) at(times, pieces float64) time.Duration {
	few, many := p.few, p.many
	switch {
	case many.n == 0:
		many = few
	case few.n > 0 && many.pieces > few.pieces:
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
type lap struct{ wall, share time.Duration }

// several tells whether others worked at the same time.
func (l lap) several() bool { return 2*l.wall > 3*l.share }

// cost is what it took on a processor of its own. Those who are more than run at a time have waited
// for each other.
func (l lap) cost(atATime int) time.Duration { return min(l.wall, l.share*time.Duration(atATime)) }

// stopwatch measures work in laps. It stands while its owner waits for a turn. A nil one measures
// nothing.
type stopwatch struct {
	of    *common
	runs  bool
	since time.Time
	from  time.Duration // of the common time
	lap   lap
}

func (w *stopwatch) start() {
	if w != nil && !w.runs {
		w.runs, w.since, w.from = true, time.Now(), w.of.read(1)
	}
}

func (w *stopwatch) stop() {
	if w != nil && w.runs {
		w.runs = false
		w.lap.share += w.of.read(-1) - w.from
		w.lap.wall += time.Since(w.since)
	}
}

// next ends a lap.
func (w *stopwatch) next() (l lap) {
	if w == nil {
		return lap{}
	}
	if w.runs {
		w.stop()
		defer w.start()
	}
	l, w.lap = w.lap, lap{}
	return l
}

func sumPieces(in []embed.Input) (n int) {
	for _, i := range in {
		n += piecesOf(i.Text)
	}
	return n
}

// piecesOf is about how many tokens a model makes of a text, which is what its time goes
// by: code has half as many again to a byte as prose.
func piecesOf(text string) (n int) {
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
