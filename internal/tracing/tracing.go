// Package tracing creates the spans of distributed traces, which show the steps of a request on
// all nodes and how long each took.
//
// It controls what a span may contain, and is therefore the only package that uses the
// OpenTelemetry API. Spans are exported by cmd/internal/otlp.
//
// # Invariants
//
// A span contains only constants from our code, numbers, and ids that also appear in logs. It
// contains no document or query text, name, address or credential, and no error message, which may
// quote any of them.
//
// An unsampled trace costs almost nothing: the context of its call is unchanged, and its [Span] is
// the zero value.
package tracing

import (
	"context"
	"math/rand/v2"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
)

// scope is the instrumentation scope of all spans.
const scope = "granary.dev/granary"

// Header is the header that propagates traces between processes (W3C Trace Context).
const Header = "Traceparent"

// Tracer starts traces and continues those of callers. A nil *Tracer does neither.
type Tracer struct {
	tracer      trace.Tracer
	sampleRatio float64
}

// New returns a tracer that samples sampleRatio (0 to 1) of new traces. The provider's sampler
// runs afterwards, so it should accept every trace that starts here.
func New(p trace.TracerProvider, sampleRatio float64) *Tracer {
	return &Tracer{tracer: p.Tracer(scope), sampleRatio: sampleRatio}
}

// sample decides randomly whether to start a trace.
func (t *Tracer) sample() bool { return t.sampleRatio >= 1 || rand.Float64() < t.sampleRatio }

// Serve starts the span of an incoming request. parent is the request's [Header]. Without a
// parent, a new trace may be sampled.
func (t *Tracer) Serve(ctx context.Context, parent, name string) (context.Context, Span) {
	if t == nil {
		return ctx, Span{}
	}
	ctx = withRemoteParent(ctx, parent)
	if !trace.SpanContextFromContext(ctx).IsValid() && !t.sample() {
		return ctx, Span{}
	}
	next, s := t.tracer.Start(ctx, name, trace.WithSpanKind(trace.SpanKindServer))
	return keepIfRecording(ctx, next, s)
}

// Resume starts the span of asynchronous work. parent is what [Parent] returned for the call that
// queued the work. Without a parent, nothing is recorded.
func (t *Tracer) Resume(ctx context.Context, parent, name string, since time.Time) (context.Context, Span) {
	if t == nil || parent == "" {
		return ctx, Span{}
	}
	ctx = withRemoteParent(ctx, parent)
	next, s := t.tracer.Start(ctx, name, trace.WithTimestamp(since))
	return keepIfRecording(ctx, next, s)
}

// StartLinked may start a separate trace for one of many tasks of a call or of the server, so that no
// trace has thousands of spans. The new trace links to the span of ctx.
func (t *Tracer) StartLinked(ctx context.Context, name string) (context.Context, Span) {
	if t == nil {
		return ctx, Span{}
	}
	alone := trace.ContextWithSpanContext(ctx, trace.SpanContext{})
	if !t.sample() {
		return alone, Span{}
	}
	next, s := t.tracer.Start(alone, name, trace.WithLinks(trace.LinkFromContext(ctx)))
	return keepIfRecording(alone, next, s)
}

// Start starts a child of the span of ctx, if that span is recorded.
func Start(ctx context.Context, name string) (context.Context, Span) {
	return startChild(ctx, name, trace.SpanKindInternal)
}

// Call is like [Start], for a call to another service or node.
func Call(ctx context.Context, name string) (context.Context, Span) {
	return startChild(ctx, name, trace.SpanKindClient)
}

func startChild(ctx context.Context, name string, kind trace.SpanKind) (context.Context, Span) {
	parent := trace.SpanFromContext(ctx)
	if !parent.IsRecording() {
		return ctx, Span{}
	}
	next, s := parent.TracerProvider().Tracer(scope).Start(ctx, name, trace.WithSpanKind(kind))
	return keepIfRecording(ctx, next, s)
}

// keepIfRecording discards a span that is not recorded, and then returns the previous context,
// whose chain of values is shorter.
func keepIfRecording(before, with context.Context, s trace.Span) (context.Context, Span) {
	if !s.IsRecording() {
		return before, Span{}
	}
	return with, Span{s}
}

// withRemoteParent puts the span that a traceparent header names into ctx. It ignores tracestate,
// which is meant for other systems.
func withRemoteParent(ctx context.Context, parent string) context.Context {
	if parent == "" {
		return ctx
	}
	return propagation.TraceContext{}.Extract(ctx, carrier(parent))
}

// carrier is a TextMapCarrier that holds only traceparent.
type carrier string

// Get implements propagation.TextMapCarrier.
func (c carrier) Get(key string) string {
	if key == "traceparent" {
		return string(c)
	}
	return ""
}

// Set implements propagation.TextMapCarrier.
func (carrier) Set(string, string) {}

// Keys implements propagation.TextMapCarrier.
func (carrier) Keys() []string { return []string{"traceparent"} }

// Parent returns the value of [Header] for outgoing calls under ctx, or "" if nothing is recorded.
func Parent(ctx context.Context) string {
	c := trace.SpanContextFromContext(ctx)
	if !c.IsSampled() || !c.IsValid() {
		return ""
	}
	return "00-" + c.TraceID().String() + "-" + c.SpanID().String() + "-01"
}

// ID returns the id of the recorded trace of ctx, or "" if there is none.
func ID(ctx context.Context) string {
	if c := trace.SpanContextFromContext(ctx); c.IsSampled() && c.HasTraceID() {
		return c.TraceID().String()
	}
	return ""
}

// Span is one step of a trace. The zero value is not recorded, and its methods do nothing.
type Span struct{ span trace.Span }

// FromContext returns the span of ctx, for work that belongs to it but does not run under ctx.
func FromContext(ctx context.Context) Span {
	if s := trace.SpanFromContext(ctx); s.IsRecording() {
		return Span{s}
	}
	return Span{}
}

// In returns ctx with the span attached.
func (s Span) In(ctx context.Context) context.Context {
	if s.span == nil {
		return ctx
	}
	return trace.ContextWithSpan(ctx, s.span)
}

// Recorded reports whether the span is recorded, so callers can skip computing attributes.
func (s Span) Recorded() bool { return s.span != nil }

// SetString sets a string attribute. The value must be a constant from our code or an id that also
// appears in logs. An empty value is omitted.
func (s Span) SetString(key, word string) {
	if s.span != nil && word != "" {
		s.span.SetAttributes(attribute.String(key, word))
	}
}

// SetInt sets an integer attribute.
func (s Span) SetInt(key string, n int) {
	if s.span != nil {
		s.span.SetAttributes(attribute.Int(key, n))
	}
}

// SetSeconds sets a duration attribute, in seconds.
func (s Span) SetSeconds(key string, d time.Duration) {
	if s.span != nil {
		s.span.SetAttributes(attribute.Float64(key, d.Seconds()))
	}
}

// Step adds a child span for work that ends now and lasted took.
func (s Span) Step(name string, took time.Duration) {
	if s.span != nil {
		_, step := s.span.TracerProvider().Tracer(
			scope,
		).Start(
			trace.ContextWithSpan(context.Background(), s.span),
			name,
			trace.WithTimestamp(time.Now().Add(-took)),
		)
		step.End()
	}
}

// Event adds an event to the span.
func (s Span) Event(name string) {
	if s.span != nil {
		s.span.AddEvent(name)
	}
}

// End ends the span. failure is a stable reason or a kind of error, never an error message. It is
// "" on success.
func (s Span) End(failure string) {
	if s.span == nil {
		return
	}
	if failure != "" {
		s.span.SetAttributes(attribute.String("error.type", failure))
		s.span.SetStatus(codes.Error, failure)
	}
	s.span.End()
}
