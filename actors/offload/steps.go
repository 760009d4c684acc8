package offload

import (
	"context"
	"fmt"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/embed"
	"granary.dev/granary/internal/pipeline/sandbox"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// Requester is the run that a step belongs to.
type Requester struct {
	Tenant, KB  string
	MaxSlots    int // the tenant's concurrency limit
	OwnerSlots  int // how many such steps the owner runs at a time
	LowPriority bool

	// BorrowPermit waits until the run may have one more step in progress. If it is nil, scans are not split.
	BorrowPermit func(context.Context) (release func(), err error)
}

func (r Requester) newStep() *nodev1.Step {
	return &nodev1.Step{
		Tenant:        r.Tenant,
		KnowledgeBase: r.KB,
		MaxSlots:      int64(r.MaxSlots),
		LowPriority:   r.LowPriority,
	}
}

// Source is a stored file.
type Source struct {
	Blob, Name, MediaType string
	Size                  int64
	OnlyScans             bool // see [pipeline.ScanPlan]
}

// LocalParse parses a source on the owner. It is called only on the goroutine of its run.
type LocalParse func(pipeline.ScanPlan) (*pipeline.Parsed, error)

// parseTask is one source, which may take several steps.
type parseTask struct {
	Requester
	dispatcher  *Dispatcher
	source      Source
	parser, ocr string // the owner's versions
	local       LocalParse
}

// Parse returns the text of a source, from helpers or from local. An error is that of ctx or of local.
func (d *Dispatcher) Parse(ctx context.Context, r Requester, from Source, local LocalParse) (*pipeline.Parsed, error) {
	own := d.server.cfg.Parser
	ocr, err := own.OCRVersion(ctx)
	if err != nil {
		return local(pipeline.ScanPlan{}) // which reports the broken OCR if the source needs it
	}

	t := parseTask{Requester: r, dispatcher: d, source: from, parser: own.Version(), ocr: ocr, local: local}
	parsed, err := t.runStep(ctx, pipeline.ScanPlan{MaySplit: r.BorrowPermit != nil && d.helperSlots() > 0})
	if err != nil || parsed.ScanPart == nil {
		return parsed, err
	}

	scan := newSplitScan(t, parsed)
	known := scan.read(ctx)
	if err := ctx.Err(); err != nil {
		return nil, err
	}

	if parsed, err = local(pipeline.ScanPlan{Known: known}); err != nil {
		return nil, err
	}
	parsed.OCRResults.Merge(scan.results)
	return parsed, nil
}

// runStep runs one parse on any node.
func (t parseTask) runStep(ctx context.Context, plan pipeline.ScanPlan) (parsed *pipeline.Parsed, err error) {
	step := t.newStep()
	step.Input = &nodev1.Step_Parse{Parse: &nodev1.ParseStep{
		Blob:      t.source.Blob,
		SizeBytes: t.source.Size,
		Name:      []byte(t.source.Name),
		MediaType: []byte(t.source.MediaType),
		Parser:    t.parser,
		Ocr:       t.ocr,
		MaySplit:  plan.MaySplit,
		FirstPage: int32(plan.FirstPage),
		LastPage:  int32(plan.LastPage),
		OnlyScans: t.source.OnlyScans,
	}}

	err = t.dispatcher.run(ctx, job{
		step:       step,
		engine:     need{needParser, t.parser},
		ownerSlots: t.OwnerSlots,
		accept: func(result *nodev1.StepResult) (err error) {
			if parsed, err = sandbox.DecodeParsed(result.GetParsed()); err == nil {
				parsed.OCRResults = result.GetOcrResults()
			}
			return err
		},
		runLocally: func() (err error) {
			parsed, err = t.local(plan)
			return err
		},
	})
	return parsed, err
}

// Embed returns the embeddings of passages, from a helper or from local. An error is that of ctx or of local.
func (d *Dispatcher) Embed(
	ctx context.Context,
	r Requester,
	model string,
	passages []embed.Input,
	local func() ([]pipeline.Embedding, error),
) (embeddings []pipeline.Embedding, err error) {
	step := r.newStep()
	step.Input = &nodev1.Step_Embed{Embed: &nodev1.EmbedStep{Model: model, Passages: encodePassages(passages)}}

	err = d.run(ctx, job{
		step:       step,
		engine:     need{needModel, model},
		ownerSlots: r.OwnerSlots,
		accept: func(result *nodev1.StepResult) error {
			if n := len(result.GetEmbeddings()); n != len(passages) {
				return fmt.Errorf("got %d embeddings for %d passages", n, len(passages))
			}
			embeddings = decodeEmbeddings(result.GetEmbeddings())
			return nil
		},
		runLocally: func() (err error) {
			embeddings, err = local()
			return err
		},
	})
	return embeddings, err
}

func encodePassages(in []embed.Input) []*nodev1.StepPassage {
	out := make([]*nodev1.StepPassage, len(in))
	for i, p := range in {
		out[i] = &nodev1.StepPassage{Text: []byte(p.Text), Language: p.Language, Context: []byte(p.Context)}
	}
	return out
}

func decodePassages(in []*nodev1.StepPassage) []embed.Input {
	out := make([]embed.Input, len(in))
	for i, p := range in {
		out[i] = embed.Input{Text: string(p.GetText()), Language: p.GetLanguage(), Context: string(p.GetContext())}
	}
	return out
}

func encodeEmbeddings(in []pipeline.Embedding) []*nodev1.StepEmbedding {
	out := make([]*nodev1.StepEmbedding, len(in))
	for i, e := range in {
		out[i] = &nodev1.StepEmbedding{Space: uint32(e.Space)}
		for _, v := range e.Vectors {
			out[i].Vectors = append(out[i].Vectors, &nodev1.StepVector{Values: v})
		}
	}
	return out
}

func decodeEmbeddings(in []*nodev1.StepEmbedding) []pipeline.Embedding {
	out := make([]pipeline.Embedding, len(in))
	for i, e := range in {
		out[i].Space = pipeline.Space(e.GetSpace())
		for _, v := range e.GetVectors() {
			out[i].Vectors = append(out[i].Vectors, v.GetValues())
		}
	}
	return out
}
