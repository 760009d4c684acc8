package offload

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/actors/models"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/embed"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// testNode is a node whose parser and model do what a test says.
type testNode struct {
	Peer
	server       *Server
	version, ocr string
	model        string
	work         func(ctx context.Context, tenant string) error // of each step; nil: none
	isLost       bool
	isSaturated  atomic.Bool
	received     atomic.Int64
	pagesRead    atomic.Int64
}

func (n *testNode) Version() string                            { return n.version }
func (n *testNode) OCRVersion(context.Context) (string, error) { return n.ocr, nil }
func (n *testNode) OCRTime() time.Duration                     { return time.Hour }
func (n *testNode) Model() string                              { return n.model }

func (n *testNode) Query(context.Context, embed.Input) ([]pipeline.QueryVector, error) {
	return nil, nil
}

func (n *testNode) Passages(ctx context.Context, in []embed.Input) ([]pipeline.Embedding, error) {
	return embed.NewStub().Passages(ctx, in)
}

// ParseStep returns the node's id as the title.
func (n *testNode) ParseStep(ctx context.Context, r ParseRequest) (_ *pipeline.Parsed, err error) {
	if r.Name == "scan" && r.OCRVersion != n.ocr {
		return nil, ErrNeedsOCR
	}
	if r.Name == "book" {
		return n.readBook(ctx, r)
	}
	if n.work != nil {
		err = n.work(ctx, r.Tenant)
	}
	return &pipeline.Parsed{MediaType: "text/plain", Title: n.ID}, err
}

func newTestNode(id string) *testNode {
	n := &testNode{Peer: Peer{ID: id, Slots: 1, IsWorker: true}, version: "v1", ocr: "eng", model: "m1"}
	n.server = NewServer(ServerConfig{
		Parser:       n,
		Models:       &models.Set{Default: &models.Model{Embedder: n}},
		Slots:        sched.NewSlots("", 1),
		OfferedSlots: 1,
		IsSaturated:  n.isSaturated.Load,
		Logger:       slog.New(slog.DiscardHandler),
	})
	return n
}

// testCluster is an owner and the workers w0, w1 …, each with one slot.
type testCluster struct {
	*Dispatcher
	owner   *testNode
	workers []*testNode
}

func withCluster(t *testing.T, workers int, test func(*testing.T, *testCluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := &testCluster{owner: newTestNode("owner")}
		for i := range workers {
			c.workers = append(c.workers, newTestNode(fmt.Sprint("w", i)))
		}
		c.Dispatcher = NewDispatcher(c, c.owner.server)
		test(t, c)
	})
}

func (c *testCluster) Peers() (peers []Peer) {
	for _, n := range c.workers {
		peers = append(peers, n.Peer)
	}
	return peers
}

func (c *testCluster) Send(ctx context.Context, to Peer, step *nodev1.Step) (*nodev1.StepResult, error) {
	n := c.workers[slices.Index(c.Peers(), to)]
	if n.received.Add(1); n.isLost {
		return nil, io.ErrUnexpectedEOF
	}
	return n.server.Serve(ctx, step), nil
}

// parse returns the id of the node that has parsed a file, or the error.
func (c *testCluster) parse(ctx context.Context, name string) string {
	local := func(pipeline.ScanPlan) (*pipeline.Parsed, error) { return c.owner.ParseStep(ctx, ParseRequest{}) }
	parsed, err := c.Parse(ctx, Requester{Tenant: "acme", MaxSlots: 9, OwnerSlots: 1}, Source{Name: name}, local)
	if err != nil {
		return err.Error()
	}
	return parsed.Title
}

func (c *testCluster) wantParse(t *testing.T, name, want string) {
	t.Helper()
	if got := c.parse(t.Context(), name); got != want {
		t.Errorf("parsing %s gives %q, want %q", name, got, want)
	}
}

func (c *testCluster) wantReceived(t *testing.T, want ...int64) {
	t.Helper()
	for i, n := range c.workers {
		if got := n.received.Load(); got != want[i] {
			t.Errorf("%s has received %d steps, want %d", n.ID, got, want[i])
		}
	}
}

func (c *testCluster) setWork(work func(context.Context, string) error) {
	for _, n := range append([]*testNode{c.owner}, c.workers...) {
		n.work = work
	}
}

func takeASecond(ctx context.Context, _ string) error { return ctxtime.Sleep(ctx, time.Second) }

func TestStepsGoToWorkersThenTheOwnerThenOtherHosts_A10(t *testing.T) {
	withCluster(t, 2, func(t *testing.T, c *testCluster) {
		c.workers[0].IsWorker = false
		c.setWork(takeASecond)

		var steps sync.WaitGroup
		for _, want := range []string{"w1", "owner", "w0", "owner", "w0", "w1"} {
			steps.Go(func() { c.wantParse(t, "file", want) })
			synctest.Wait()
		}
		steps.Wait()
	})
}

func TestALostStepRunsElsewhereButNotEverywhere_A10(t *testing.T) {
	withCluster(t, 4, func(t *testing.T, c *testCluster) {
		for _, n := range c.workers[:3] {
			n.isLost = true
		}
		c.wantParse(t, "first", "owner")
		c.wantReceived(t, 1, 1, 0, 0)

		c.wantParse(t, "second", "w3")
		c.wantReceived(t, 1, 1, 1, 1)

		c.workers[0].isLost = false
		time.Sleep(failurePause)
		c.wantParse(t, "third", "w0")
	})
}

func TestOnlyTheOwnerFailsAFile_A5_A10(t *testing.T) {
	withCluster(t, 3, func(t *testing.T, c *testCluster) {
		crash := &pipeline.Error{Stage: "parse", Reason: "CRASHED"}
		c.setWork(func(context.Context, string) error { return crash })
		c.wantParse(t, "poison", crash.Error())
		c.wantReceived(t, 1, 0, 0)

		// The same error is the worker's fault if the owner can parse the file.
		c.owner.work, c.workers[1].work = nil, nil
		c.wantParse(t, "sound", "owner")
		c.wantParse(t, "next", "w1")
		c.wantReceived(t, 2, 1, 0)
	})
}

func TestAPanicOnAHelperFreesItsSlot_A5(t *testing.T) {
	withCluster(t, 1, func(t *testing.T, c *testCluster) {
		c.workers[0].work = func(context.Context, string) error { panic("a bug") }
		c.wantParse(t, "file", "owner")

		c.workers[0].work = nil
		time.Sleep(failurePause)
		c.wantParse(t, "file", "w0")
	})
}

func TestNodesGetOnlyWorkWithTheSameResult_A10(t *testing.T) {
	withCluster(t, 3, func(t *testing.T, c *testCluster) {
		c.workers[0].version, c.workers[0].model = "v2", "m2"
		c.workers[1].ocr = ""

		c.wantParse(t, "scan", "w2")
		c.wantParse(t, "text", "w1")
		c.wantReceived(t, 1, 2, 1)

		passages := []embed.Input{{Text: "barley and oats", Language: "en"}, {Text: "ქერი და შვრია", Language: "ka"}}
		want, _ := c.owner.Passages(t.Context(), passages)
		for _, model := range []string{"m1", "m2"} {
			got, err := c.Embed(t.Context(), Requester{OwnerSlots: 1}, model, passages, nil)
			if err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("the vectors of %s differ: %v", model, err)
			}
		}
		c.wantReceived(t, 3, 3, 1)
	})
}

func TestCancellationAndStopEndAStep_A10(t *testing.T) {
	withCluster(t, 1, func(t *testing.T, c *testCluster) {
		worker := c.workers[0]
		worker.work = takeASecond

		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Millisecond, cancel)
		if got := c.parse(ctx, "file"); got != context.Canceled.Error() || worker.server.load() != 0 {
			t.Errorf("a cancelled step gives %q, and leaves %d", got, worker.server.load())
		}

		time.AfterFunc(time.Millisecond, worker.server.Stop)
		c.wantParse(t, "file", "owner")
		c.wantReceived(t, 2)
	})
}

func TestSearchesOnAHelperComeFirst_A10(t *testing.T) {
	withCluster(t, 1, func(t *testing.T, c *testCluster) {
		helper := c.workers[0]
		c.wantParse(t, "file", "w0")

		helper.isSaturated.Store(true)
		c.wantParse(t, "file", "owner")
	})
}

func TestAHelperIsSharedFairlyAndBoundsEachTenant_A10_B3(t *testing.T) {
	withCluster(t, 1, func(t *testing.T, c *testCluster) {
		var mu sync.Mutex
		var order []string
		c.workers[0].work = func(ctx context.Context, tenant string) error {
			mu.Lock()
			order = append(order, tenant)
			mu.Unlock()
			return takeASecond(ctx, tenant)
		}

		var steps sync.WaitGroup
		for _, tenant := range append(slices.Repeat([]string{"bulk"}, 9), "small") {
			step := &nodev1.Step{Tenant: tenant, Input: &nodev1.Step_Parse{Parse: &nodev1.ParseStep{Parser: "v1"}}}
			steps.Go(func() { c.workers[0].server.Serve(t.Context(), step) })
			synctest.Wait()
		}
		steps.Wait()

		if want := []string{"bulk", "small", "bulk", "bulk", "bulk"}; !slices.Equal(order, want) {
			t.Errorf("served %v, want %v", order, want)
		}
	})
}

func TestABacklogIsCountedByWhatLimitsIt_G1(t *testing.T) {
	for name, test := range map[string]struct {
		activity                      Activity
		isAtLimit, isSaturated, other bool
		extraRuns                     int
		want                          *nodev1.NodeBacklog
	}{
		"steps":             {InStep, false, false, false, 4, &nodev1.NodeBacklog{Nodes: 700}},
		"concurrency limit": {InStep, true, false, false, 4, &nodev1.NodeBacklog{Tenant: 700}},
		"all CPUs are busy": {InStep, true, true, false, 4, &nodev1.NodeBacklog{Nodes: 700}},
		"other versions":    {InStep, false, true, true, 4, &nodev1.NodeBacklog{Mismatch: 700}},
		"service":           {activity: InService, want: &nodev1.NodeBacklog{Service: 700}},
		"rate limit":        {activity: RateLimited, want: &nodev1.NodeBacklog{Tenant: 700}},
		"owner":             {activity: Running, want: &nodev1.NodeBacklog{Owner: 500, Hosts: 200}},
	} {
		withCluster(t, 2, func(t *testing.T, c *testCluster) {
			if test.other {
				c.owner.version = "v2"
			}
			if test.isSaturated {
				c.setWork(takeASecond)
				for range 30 {
					go c.parse(t.Context(), "file")
				}
			}

			for _, documents := range []int{200, 500} {
				p := c.NewProfile()
				p.Begin(Running)
				time.Sleep(time.Second)
				p.Begin(test.activity)
				time.Sleep(5 * time.Second)

				p.SetWaiting(Waiting{Documents: documents})
				if got := p.ExtraRuns(); got != test.extraRuns {
					t.Errorf("%s: %d extra runs, want %d", name, got, test.extraRuns)
				}
			}

			if got := c.Backlog(func(sched.PermitKey) bool { return test.isAtLimit }); !proto.Equal(got, test.want) {
				t.Errorf("%s: got %v, want %v", name, got, test.want)
			}
		})
	}
}

func TestABacklogIsWeighedByItsWork_G1(t *testing.T) {
	for name, test := range map[string]struct {
		waiting, batch int
		runTime        time.Duration
		want           int64
	}{
		"short files":  {90, 1, time.Second, 90},
		"batches":      {90, 50, 12 * time.Second, 90},
		"long reports": {90, 1, 12 * time.Second, 450},
		"two books":    {2, 1, time.Hour, 40},
	} {
		withCluster(t, 2, func(t *testing.T, c *testCluster) {
			p := c.NewProfile()
			p.SetWaiting(Waiting{Documents: test.waiting})
			queue := func() int64 { return c.Backlog(func(sched.PermitKey) bool { return false }).GetNodes() }

			var ends []func()
			for range 4 {
				ends = append(ends, p.BeginRun(test.batch), p.Begin(InStep))
			}
			time.Sleep(test.runTime)
			if got := queue(); got != test.want {
				t.Errorf("%s: the queue is %d, want %d", name, got, test.want)
			}

			for _, end := range ends {
				end()
			}
			if got := queue(); got < test.want {
				t.Errorf("%s: the queue falls to %d between runs", name, got)
			}

			time.Sleep(time.Minute)
			p.BeginRun(1)
			if got := queue(); got != int64(test.waiting) {
				t.Errorf("%s: a later import starts with a queue of %d", name, got)
			}
		})
	}
}

func TestParsesThatWaitForAnOCRServiceAskForNoNodes_G1(t *testing.T) {
	for inService, want := range map[time.Duration]*nodev1.NodeBacklog{
		200 * time.Millisecond: {Nodes: 500},
		800 * time.Millisecond: {Service: 500},
	} {
		withCluster(t, 2, func(t *testing.T, c *testCluster) {
			p := c.NewProfile()
			p.SetWaiting(Waiting{Documents: 500})
			for range 9 {
				p.Begin(Running)
				p.Begin(InStep)
				p.Begin(InParseStep)
			}

			// One of the runs waits for the owner's parser, and then uses it for a second.
			p.Begin(InOwnParser)
			resume := p.Pause(InOwnParser)
			time.Sleep(5 * time.Second)
			resume()
			time.Sleep(time.Second - inService)
			p.Begin(InOCRService)
			time.Sleep(inService)

			if got := c.Backlog(func(sched.PermitKey) bool { return false }); !proto.Equal(got, want) {
				t.Errorf("with %v in the service: got %v, want %v", inService, got, want)
			}
		})
	}
}
