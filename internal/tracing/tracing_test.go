package tracing_test

import (
	"context"
	"testing"
	"time"

	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"granary.dev/granary/internal/tracing"
)

const parent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"

// An unsampled span leaves the context unchanged, allocates nothing, and accepts every method call.
func TestF3_UnsampledSpansCostNothing(t *testing.T) {
	none := tracing.New(sdk.NewTracerProvider(), 0)
	ctx := t.Context()
	for name, begin := range map[string]func() (context.Context, tracing.Span){
		"no tracer":       func() (context.Context, tracing.Span) { return (*tracing.Tracer)(nil).Serve(ctx, parent, "x") },
		"no share":        func() (context.Context, tracing.Span) { return none.Serve(ctx, "", "x") },
		"nothing above":   func() (context.Context, tracing.Span) { return tracing.Start(ctx, "x") },
		"nothing to call": func() (context.Context, tracing.Span) { return tracing.Call(ctx, "x") },
		"nothing was left": func() (context.Context, tracing.Span) {
			return none.Resume(ctx, "", "x", time.Time{})
		},
	} {
		if n := testing.AllocsPerRun(100, func() {
			within, span := begin()
			if within != ctx || span.Recorded() || tracing.Parent(within) != "" {
				t.Errorf("%s: recorded", name)
			}
			span.SetString("a", "b")
			span.SetInt("a", 1)
			span.SetSeconds("a", time.Second)
			span.Event("a")
			span.Step("a", time.Second)
			span.End("failed")
		}); n > 0 {
			t.Errorf("%s: %v allocations", name, n)
		}
	}
}

func TestF3_OneOfManyHasATraceOfItsOwn(t *testing.T) {
	recorded := tracetest.NewInMemoryExporter()
	tracer := tracing.New(sdk.NewTracerProvider(sdk.WithSyncer(recorded)), 1)
	ctx, all := tracer.Serve(t.Context(), parent, "all")
	within, one := tracer.StartLinked(ctx, "one")
	if tracing.ID(within) == tracing.ID(ctx) || tracing.ID(within) == "" {
		t.Errorf("the traces are %s and %s", tracing.ID(ctx), tracing.ID(within))
	}
	one.End("")
	all.End("")
	spans := recorded.GetSpans()
	if len(spans) != 2 || len(spans[0].Links) != 1 ||
		spans[0].Links[0].SpanContext.TraceID() != spans[1].SpanContext.TraceID() {
		t.Errorf("%+v", spans)
	}
	if within, _ := tracing.New(sdk.NewTracerProvider(), 0).StartLinked(ctx, "one"); tracing.Parent(within) != "" {
		t.Error("one that is not recorded is in the trace of all")
	}
}
