package sandbox

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/internal/pipeline/parse"
)

// simulatedPool runs the pool's limits on a fake clock, with parsers that only take time.
type simulatedPool struct {
	Pool
	t                  *testing.T
	isService          bool
	slots              chan struct{} // the caller's
	processes, engines atomic.Int32
	drawn, read        atomic.Int32 // pages
}

const simulatedDraw, simulatedOCR = 100 * time.Millisecond, time.Second

func simulate(t *testing.T, size int, isService bool) *simulatedPool {
	p := &simulatedPool{t: t, isService: isService, slots: make(chan struct{}, size)}
	p.ctx, p.cfg = t.Context(), Config{Size: size, OCRTime: 310 * simulatedOCR}
	p.limit, p.programs = newWorkerLimit(size), make(chan struct{}, size)

	t.Cleanup(func() {
		if l := p.limit; l.turns+len(l.workers)+len(l.tenants)+len(l.forTurn)+len(p.resume.kept) > 0 {
			t.Errorf("left over: %+v, and %d transcripts", l, len(p.resume.kept))
		}
	})
	return p
}

func (p *simulatedPool) Recognize(ctx context.Context, _ parse.Picture) ([]parse.Recognized, error) {
	defer p.engines.Add(-1)
	if n := int(p.engines.Add(1)); n > p.cfg.Size && !p.isService {
		p.t.Errorf("%d OCR programs run", n)
	}

	p.read.Add(1)
	time.Sleep(simulatedOCR)
	return []parse.Recognized{{Text: "grain"}}, ctx.Err()
}

func (p *simulatedPool) yield(wait func() error) error {
	<-p.slots
	defer func() { p.slots <- struct{}{} }()
	return wait()
}

// process returns how long a file with some scanned pages took.
func (p *simulatedPool) process(ctx context.Context, tenant string, pages int) time.Duration {
	began := time.Now()
	p.slots <- struct{}{}
	defer func() { <-p.slots }()

	r := Request{Tenant: tenant, OCR: p, OCRIsService: p.isService, Yield: p.yield}
	c, err := p.acquire(ctx, r)
	if err == nil {
		defer c.release()
		s := p.newScan(r, c)
		for err = p.draw(ctx, s, pages); errors.Is(err, errSuspended) && p.suspend(ctx, s) == nil; {
			err = p.draw(ctx, s, pages)
		}
	}

	if err != nil && ctx.Err() == nil {
		p.t.Error(err)
	}
	return time.Since(began)
}

func (p *simulatedPool) draw(ctx context.Context, s *scan, pages int) error {
	defer p.processes.Add(-1)
	if n := int(p.processes.Add(1)); n > p.cfg.Size+1 {
		p.t.Errorf("%d parsers run", n)
	}

	s.beginAttempt()
	for page := range pages {
		p.drawn.Add(1)
		time.Sleep(simulatedDraw)
		if _, err := s.Recognize(ctx, parse.Picture{Data: fmt.Append(nil, page)}); err != nil {
			return err
		}
	}
	return nil
}

func forEachPool(t *testing.T, test func(*testing.T, *simulatedPool)) {
	for _, size := range []int{1, 2, 4} {
		for _, isService := range []bool{false, true} {
			t.Run(fmt.Sprintf("size=%d,service=%t", size, isService), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { test(t, simulate(t, size, isService)) })
			})
		}
	}
}

func TestScansDoNotStopOtherTenants_B6(t *testing.T) {
	forEachPool(t, func(t *testing.T, p *simulatedPool) {
		const scans, pages = 12, 300
		var all sync.WaitGroup
		for i := range scans {
			all.Go(func() { p.process(t.Context(), fmt.Sprint("noisy", i%3), pages) })
		}
		time.Sleep(time.Minute)

		total := scans * pages
		for _, file := range []struct {
			pages  int
			within time.Duration
		}{{0, 5 * time.Second}, {2, 10 * time.Second}, {30, 5 * time.Minute}} {
			if took := p.process(t.Context(), "quiet", file.pages); took > file.within {
				t.Errorf("a file with %d scanned pages took %v", file.pages, took)
			}
			total += file.pages
		}

		all.Wait()
		if read := int(p.read.Load()); read != total {
			t.Errorf("OCR read %d pages, want each of %d once", read, total)
		}
		repeated := time.Duration(int(p.drawn.Load())-total) * simulatedDraw
		if needed := time.Duration(total) * (simulatedDraw + simulatedOCR); repeated > needed*2/5 {
			t.Errorf("replays took %v, and the work itself %v", repeated, needed)
		}
	})
}

func TestTheScansOfALoneTenantAreNeverSuspended_B6(t *testing.T) {
	forEachPool(t, func(t *testing.T, p *simulatedPool) {
		const scans, pages = 6, 100
		began := time.Now()
		var all sync.WaitGroup
		for range scans {
			all.Go(func() { p.process(t.Context(), "acme", pages) })
		}
		all.Wait()

		want := scans * pages * (simulatedDraw + simulatedOCR) / time.Duration(max(1, p.cfg.Size-1))
		if took := time.Since(began); took != want {
			t.Errorf("took %v, want %v", took, want)
		}
	})
}

func TestAChangeOfTurnsDoesNotSuspendAShortScan_B6(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := simulate(t, 1, true)
		var all sync.WaitGroup
		for _, tenant := range []string{"a", "b", "c"} {
			all.Go(func() { p.process(t.Context(), tenant, 300) })
		}
		time.Sleep(time.Minute)

		const pages = 10
		for range 10 {
			if took := p.process(t.Context(), "quiet", pages); took > (pages+1)*(simulatedDraw+simulatedOCR) {
				t.Errorf("%d pages took %v", pages, took)
			}
		}
		all.Wait()
	})
}

func TestCanceledScansLeaveNothing_B6(t *testing.T) {
	forEachPool(t, func(t *testing.T, p *simulatedPool) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()

		var all sync.WaitGroup
		for i := range 12 {
			all.Go(func() { p.process(ctx, fmt.Sprint(i%6), 300) })
		}
		all.Wait() // the pool's cleanup checks
	})
}

// blankTIFF has pages of different widths.
func blankTIFF(pages uint32) []byte {
	const pixelsAt, pixelBytes, height, long = 8, 4096, 32, 4
	order := binary.LittleEndian

	out := order.AppendUint32([]byte("II*\x00"), pixelsAt+pixelBytes)
	out = append(out, make([]byte, pixelBytes)...)
	for page := range pages {
		if page > 0 {
			out = order.AppendUint32(out, uint32(len(out)+4))
		}
		tags := [][2]uint32{{256, 32 + page}, {257, height}, {258, 8}, {262, 0}, {273, pixelsAt}, {279, pixelBytes}}
		out = order.AppendUint16(out, uint16(len(tags)))
		for _, tag := range tags {
			out, _ = binary.Append(out, order, []uint32{tag[0] | long<<16, 1, tag[1]})
		}
	}
	return order.AppendUint32(out, 0)
}

func TestASuspendedScanGoesOnInAnotherProcess_B6(t *testing.T) {
	p := newPool(t, "parse-worker", Config{Size: 3})

	// Others have all turns. During the second page, one of them becomes the tenant's, which ends its spare time.
	var others []*claim
	addScan := func(tenant string) {
		c, err := p.limit.acquire(t.Context(), tenant, nil)
		if err != nil || !c.tryTurn() {
			t.Fatal("no turn: ", err)
		}
		p.limit.update(func() { p.limit.workers = without(p.limit.workers, c) })
		others = append(others, c)
	}
	for _, tenant := range []string{"a", "b", "c"} {
		addScan(tenant)
	}

	words, calls, hasSlot := []string{"Wheat.", "Barley.", "Oats."}, 0, true
	engine := recognizer(func(context.Context) ([]parse.Recognized, error) {
		switch calls++; {
		case calls == 2:
			others[0].release()
			addScan("acme")
		case calls == 3 && hasSlot:
			t.Error("the scan waits for the service with its slot")
		}
		return []parse.Recognized{{Text: words[(calls-1)%len(words)]}}, nil
	})

	freeTurn := sync.OnceFunc(others[1].release)
	file := blankTIFF(3)
	out, err := p.Parse(t.Context(), Request{
		Tenant:       "acme",
		Data:         bytes.NewReader(file),
		Size:         int64(len(file)),
		OCR:          engine,
		OCRIsService: true,
		NoResume:     true,
		Yield: func(wait func() error) error {
			hasSlot = false
			defer func() { hasSlot = true }()
			freeTurn()
			return wait()
		},
	})
	if err != nil {
		t.Fatal(err)
	}

	text := strings.Join(strings.Fields(out.Text), " ")
	if attempts := p.jobIDs.Load(); text != strings.Join(words, " ") || calls != 3 || attempts != 2 {
		t.Errorf("%q after %d calls in %d attempts", text, calls, attempts)
	}
}
