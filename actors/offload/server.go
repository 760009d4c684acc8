package offload

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/models"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/embed"
	"granary.dev/granary/internal/pipeline/sandbox"
	"granary.dev/granary/internal/tracing"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// Parser is a node's parser. Two that have the same versions give the same results.
type Parser interface {
	Version() string
	// OCRVersion identifies the OCR engine and its settings. It is "" if the node has none.
	OCRVersion(ctx context.Context) (string, error)
	// OCRTime is for how long OCR may work on one source.
	OCRTime() time.Duration
	// ParseStep parses a source for another node, and keeps nothing of it. A *pipeline.Error may be the source's fault,
	// and any other error but [ErrNeedsOCR] is the node's.
	ParseStep(ctx context.Context, r ParseRequest) (*pipeline.Parsed, error)
}

// ParseRequest is a source that another node wants parsed.
type ParseRequest struct {
	Source
	Tenant     string
	OCRVersion string // of that node
	Scan       pipeline.ScanPlan
	// Yield wraps a wait for a parser process or for OCR, and frees the slot meanwhile.
	Yield func(wait func() error) error
}

// ErrNeedsOCR means that a source has pictures to read, and that this node's OCR differs from the owner's.
var ErrNeedsOCR = errors.New("offload: the source needs the owner's OCR")

var (
	errIncompatible = errors.New("offload: this node would give another result")
	errBusy         = errors.New("offload: this node is busy")
	errStopping     = errors.New("offload: this node is stopping")
	errFailed       = errors.New("offload: the step failed")
)

const (
	// stepsPerSlot bounds the steps that one tenant has on a helper, and so their memory.
	stepsPerSlot = 4
	// maxResultBytes stays below the limit of a message between nodes.
	maxResultBytes = 48 << 20
)

// ServerConfig is what a node runs steps with.
type ServerConfig struct {
	Parser Parser
	Models *models.Set
	Slots  *sched.Slots // shared with the node's own runs
	// OfferedSlots is how many of them the steps of a tenant may use.
	OfferedSlots int
	// IsSaturated reports that requests leave hardly any CPU, so that a step had better run elsewhere.
	IsSaturated func() bool
	Logger      *slog.Logger
}

// Server runs steps for other nodes. It is safe for concurrent use.
type Server struct {
	cfg     ServerConfig
	ctx     context.Context // ends with Stop
	stop    context.CancelFunc
	running sync.WaitGroup
	served  atomic.Int64

	mu       sync.Mutex
	steps    int
	byTenant map[string]int
}

// NewServer returns a server that accepts steps until [Server.Stop].
func NewServer(cfg ServerConfig) *Server {
	s := &Server{cfg: cfg, byTenant: make(map[string]int)}
	s.ctx, s.stop = context.WithCancel(context.Background())
	return s
}

// Stop gives all steps back to their owners, and returns when none is running. It is idempotent.
func (s *Server) Stop() {
	s.mu.Lock()
	s.stop()
	s.mu.Unlock()

	s.running.Wait()
}

// Serve runs a step, until ctx ends at the latest.
func (s *Server) Serve(ctx context.Context, step *nodev1.Step) *nodev1.StepResult {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()

	result, err := grain.Guard(s.cfg.Logger, "step", func() (*nodev1.StepResult, error) { return s.run(ctx, step) })
	if err == nil {
		s.served.Add(1)
		result.Outcome = nodev1.StepOutcome_STEP_OUTCOME_DONE
	} else {
		result = &nodev1.StepResult{Outcome: s.classify(ctx, err)}
	}

	slots := s.cfg.Slots.Count()
	result.Load = int32(max(int64(s.load()), slots.InUse+slots.Waiting))
	return result
}

// classify returns the outcome of a step that has no result.
func (s *Server) classify(ctx context.Context, err error) nodev1.StepOutcome {
	failure, mayBeInput := errors.AsType[*pipeline.Error](err)
	switch {
	case ctx.Err() != nil, errors.Is(err, errStopping):
		return nodev1.StepOutcome_STEP_OUTCOME_UNAVAILABLE
	case errors.Is(err, errBusy):
		return nodev1.StepOutcome_STEP_OUTCOME_BUSY
	case errors.Is(err, ErrNeedsOCR):
		return nodev1.StepOutcome_STEP_OUTCOME_NEEDS_OCR
	case errors.Is(err, errIncompatible), mayBeInput && failure.Reason == embed.ReasonModelMissing:
		return nodev1.StepOutcome_STEP_OUTCOME_INCOMPATIBLE
	case mayBeInput, errors.Is(err, errFailed):
		s.cfg.Logger.Info("a processing step of another node failed", "reason", pipeline.ReasonOf(err))
		return nodev1.StepOutcome_STEP_OUTCOME_FAILED
	}

	s.cfg.Logger.Warn("cannot run a processing step of another node", "error", err)
	return nodev1.StepOutcome_STEP_OUTCOME_UNAVAILABLE
}

func (s *Server) run(ctx context.Context, step *nodev1.Step) (result *nodev1.StepResult, err error) {
	if err := s.admit(step.GetTenant()); err != nil {
		return nil, err
	}
	defer s.finish(step.GetTenant())

	switch {
	case step.GetParse() != nil:
		result, err = s.parse(ctx, step)
	case step.GetEmbed() != nil:
		result, err = s.embed(ctx, step)
	default:
		err = errIncompatible // a step of a later release
	}

	if err == nil && proto.Size(result) > maxResultBytes {
		return nil, errFailed
	}
	return result, err
}

func (s *Server) admit(tenant string) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.ctx.Err() != nil {
		return errStopping
	}
	if s.byTenant[tenant] >= stepsPerSlot*s.cfg.OfferedSlots || s.cfg.IsSaturated() {
		return errBusy
	}

	s.steps++
	s.byTenant[tenant]++
	s.running.Add(1)
	return nil
}

func (s *Server) finish(tenant string) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.steps--
	if s.byTenant[tenant]--; s.byTenant[tenant] == 0 {
		delete(s.byTenant, tenant)
	}
	s.running.Done()
}

// load returns the number of steps in progress.
func (s *Server) load() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.steps
}

func (s *Server) parse(ctx context.Context, step *nodev1.Step) (*nodev1.StepResult, error) {
	in := step.GetParse()
	if in.GetParser() != s.cfg.Parser.Version() {
		return nil, errIncompatible
	}

	slot := s.newSlot(ctx, step, sched.PriorityKeywords)
	defer slot.Release()
	if err := slot.Take(); err != nil {
		return nil, err
	}

	parsed, err := s.cfg.Parser.ParseStep(slot.Context(), ParseRequest{
		Source: Source{
			Blob:      in.GetBlob(),
			Name:      string(in.GetName()),
			MediaType: string(in.GetMediaType()),
			Size:      in.GetSizeBytes(),
		},
		Tenant:     step.GetTenant(),
		OCRVersion: in.GetOcr(),
		Yield:      slot.Yield,
		Scan: pipeline.ScanPlan{
			MaySplit:  in.GetMaySplit(),
			FirstPage: int(in.GetFirstPage()),
			LastPage:  int(in.GetLastPage()),
			OnlyScans: in.GetOnlyScans(),

			FindsHardPages: true, // only the owner knows whether an LLM reads them
		},
	})
	if err != nil {
		return nil, err
	}

	encoded, err := sandbox.EncodeParsed(parsed)
	return &nodev1.StepResult{Parsed: encoded, OcrResults: parsed.OCRResults}, err
}

func (s *Server) embed(ctx context.Context, step *nodev1.Step) (*nodev1.StepResult, error) {
	model := s.cfg.Models.FindInProcess(step.GetEmbed().GetModel())
	if model == nil {
		return nil, errIncompatible
	}

	slot := s.newSlot(ctx, step, sched.PriorityEmbedding)
	defer slot.Release()
	if err := slot.Take(); err != nil {
		return nil, err
	}

	ctx = embed.WithYield(slot.Context(), func(context.Context) error { return slot.Requeue() })
	ctx, span := tracing.Start(ctx, "embed")
	span.SetInt("texts", len(step.GetEmbed().GetPassages()))
	embeddings, err := model.Embedder.Passages(ctx, decodePassages(step.GetEmbed().GetPassages()))
	span.End(pipeline.FailureOf(err))

	return &nodev1.StepResult{Embeddings: encodeEmbeddings(embeddings)}, err
}

// newSlot returns a slot of the step's tenant. stage is its priority unless it belongs to a reindex.
func (s *Server) newSlot(ctx context.Context, step *nodev1.Step, stage sched.Priority) *sched.Slot {
	if step.GetLowPriority() {
		stage = sched.PriorityReindex
	}

	return s.cfg.Slots.New(ctx, sched.Work{
		Tenant:   step.GetTenant(),
		KB:       step.GetKnowledgeBase(),
		Priority: stage,
		Limit:    int(min(step.GetMaxSlots(), int64(s.cfg.OfferedSlots))),
	})
}
