package offload

import (
	"cmp"
	"context"
	"strconv"
	"testing"
	"time"

	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/pipeline"
)

const bookPages = 100

// readBook follows the plan for a scan whose pages each take n.work. The result's Pages counts those with text.
func (n *testNode) readBook(ctx context.Context, r ParseRequest) (*pipeline.Parsed, error) {
	part := &pipeline.ScanPart{PageCount: bookPages, LastPage: cmp.Or(r.Scan.LastPage, bookPages)}
	part.ByPicture = make(map[string][]byte)
	if r.Scan.MaySplit {
		part.LastPage = 2
	}

	began := time.Now()
	for page := max(1, r.Scan.FirstPage); page <= part.LastPage; page++ {
		key := strconv.Itoa(page)
		if r.Scan.Known.ByPicture[key] != nil || r.Scan.Known.OCRTime >= n.OCRTime() {
			continue
		}
		if err := n.work(ctx, r.Tenant); err != nil {
			return nil, err
		}
		n.pagesRead.Add(1)
		part.ByPicture[key], part.OCRTime = []byte(key), time.Since(began)
	}

	if r.Scan.AllowsPart() {
		return &pipeline.Parsed{MediaType: "application/pdf", ScanPart: part, OCRResults: part.ByPicture}, nil
	}
	return &pipeline.Parsed{Pages: len(part.ByPicture) + len(r.Scan.Known.ByPicture), OCRResults: part.ByPicture}, nil
}

// parseBook returns the number of pages with text, and the simulated time that they took.
func (c *testCluster) parseBook(t *testing.T, sparePermits int) (pages int, took time.Duration) {
	t.Helper()

	borrowed := make(chan struct{}, sparePermits)
	r := Requester{Tenant: "acme", MaxSlots: 9, OwnerSlots: 1}
	r.BorrowPermit = func(ctx context.Context) (func(), error) {
		select {
		case borrowed <- struct{}{}:
			return func() { <-borrowed }, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}

	began := time.Now()
	parsed, err := c.Parse(t.Context(), r, Source{Name: "book"}, func(p pipeline.ScanPlan) (*pipeline.Parsed, error) {
		return c.owner.readBook(t.Context(), ParseRequest{Scan: p})
	})
	if err != nil || len(borrowed) > 0 {
		t.Fatalf("error %v, and %d permits were not returned", err, len(borrowed))
	}
	if len(parsed.OCRResults) != parsed.Pages {
		t.Errorf("the owner can store the results for %d of %d pages", len(parsed.OCRResults), parsed.Pages)
	}
	return parsed.Pages, time.Since(began)
}

func TestALongScanUsesAsManyNodesAsItsTenantHasPermits_A10_B6(t *testing.T) {
	for permits := 1; permits <= 4; permits++ {
		withCluster(t, 4, func(t *testing.T, c *testCluster) {
			c.setWork(takeASecond)

			ideal := bookPages * time.Second / time.Duration(permits)
			if pages, took := c.parseBook(t, permits-1); pages != bookPages || took < ideal || took > ideal*5/4 {
				t.Errorf("%d permits: %d pages in %v, ideally %v", permits, pages, took, ideal)
			}
		})
	}
}

func TestASplitScanReadsEachPageOnceDespiteUnfitWorkers_A10(t *testing.T) {
	withCluster(t, 4, func(t *testing.T, c *testCluster) {
		c.setWork(takeASecond)
		c.workers[1].version = "v0"
		c.workers[2].isLost = true
		c.workers[3].work = func(context.Context, string) error { return &pipeline.Error{Reason: "CRASHED"} }

		pages, _ := c.parseBook(t, 8)
		if read := c.owner.pagesRead.Load() + c.workers[0].pagesRead.Load(); pages != bookPages || read != bookPages {
			t.Errorf("%d pages have text, and the sound nodes have read %d", pages, read)
		}
	})
}

func TestTheRangesOfAScanShareItsTimeLimit_K4(t *testing.T) {
	withCluster(t, 2, func(t *testing.T, c *testCluster) {
		c.setWork(func(ctx context.Context, _ string) error { return ctxtime.Sleep(ctx, 3*time.Minute) })

		const inAnHour = 20
		if pages, _ := c.parseBook(t, 1); pages < inAnHour || pages > inAnHour+2*maxRangePages {
			t.Errorf("%d pages were read", pages)
		}
	})
}
