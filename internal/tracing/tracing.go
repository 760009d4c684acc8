// Package tracing makes spans: what a call led to, on all nodes that had a part in it, and how
// long each step took.
//
// It decides what a span can say, and so is the only package that knows OpenTelemetry's
// interfaces. Where spans go is none of its business; see cmd/internal/otlp.
//
// # What always holds
//
// A span has names of our own code, numbers, and ids that logs have, too. It has no text of a
// document or a question, no name, no address, no credential and no text of an error: those may
// repeat any of them.
//
// What is not recorded costs next to nothing: a trace that is not begun leaves the context of
// its call as it was, and a [Span] of it is empty.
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

// scope names who makes the spans.
const scope = "granary.dev/granary"

// Header is the name of the header in which traces travel between programs (W3C Trace Context).
const Header = "Traceparent"

// Tracer begins traces, and goes on with those of others. A nil *Tracer does neither.
type Tracer struct {
	tracer trace.Tracer
	share  float64
}

// New makes a tracer that begins a share (0 to 1) of the traces that it could. The provider
// decides once more, so that it should take all that begin here.
func New(p trace.TracerProvider, share float64) *Tracer {
	return &Tracer{tracer: p.Tracer(scope), share: share}
}

// begins draws whether a trace begins.
func (t *Tracer) begins() bool { return t.share >= 1 || rand.Float64() < t.share }

// Serve begins the span of a request from outside of this process. Its parent is what the
// request has in [Header]; without one a trace may begin.
func (t *Tracer) Serve(ctx context.Context, parent, name string) (context.Context, Span) {
	if t == nil {
		return ctx, Span{}
	}
	ctx = within(ctx, parent)
	if !trace.SpanContextFromContext(ctx).IsValid() && !t.begins() {
		return ctx, Span{}
	}
	next, s := t.tracer.Start(ctx, name, trace.WithSpanKind(trace.SpanKindServer))
	return begun(ctx, next, s)
}

// Resume begins the span of work that a call has left to be done; its parent is what [Parent]
// said then. Without one nothing is recorded.
func (t *Tracer) Resume(ctx context.Context, parent, name string, since time.Time) (context.Context, Span) {
	if t == nil || parent == "" {
		return ctx, Span{}
	}
	ctx = within(ctx, parent)
	next, s := t.tracer.Start(ctx, name, trace.WithTimestamp(since))
	return begun(ctx, next, s)
}

// Apart may begin a trace of its own for one of many things that a call or the server itself
// does, so that no trace has thousands of spans. It is linked to the span of ctx.
func (t *Tracer) Apart(ctx context.Context, name string) (context.Context, Span) {
	if t == nil {
		return ctx, Span{}
	}
	alone := trace.ContextWithSpanContext(ctx, trace.SpanContext{})
	if !t.begins() {
		return alone, Span{}
	}
	next, s := t.tracer.Start(alone, name, trace.WithLinks(trace.LinkFromContext(ctx)))
	return begun(alone, next, s)
}

// Start begins a span below that of ctx, if that is recorded.
func Start(ctx context.Context, name string) (context.Context, Span) {
	return below(ctx, name, trace.SpanKindInternal)
}

// Call is [Start] for a call of another service or node.
func Call(ctx context.Context, name string) (context.Context, Span) {
	return below(ctx, name, trace.SpanKindClient)
}

func below(ctx context.Context, name string, kind trace.SpanKind) (context.Context, Span) {
	parent := trace.SpanFromContext(ctx)
	if !parent.IsRecording() {
		return ctx, Span{}
	}
	next, s := parent.TracerProvider().Tracer(scope).Start(ctx, name, trace.WithSpanKind(kind))
	return begun(ctx, next, s)
}

// begun drops a span that is not recorded: the context from before is a shorter way to all else
// that it has.
func begun(before, with context.Context, s trace.Span) (context.Context, Span) {
	if !s.IsRecording() {
		return before, Span{}
	}
	return with, Span{s}
}

// within puts the span that a header names into ctx. Of that header alone: what tracestate says
// is for others.
func within(ctx context.Context, parent string) context.Context {
	if parent == "" {
		return ctx
	}
	return propagation.TraceContext{}.Extract(ctx, carrier(parent))
}

// carrier is a set of headers with this one only.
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

// Parent is what those who are called under ctx get as [Header]; "" if nothing is recorded.
func Parent(ctx context.Context) string {
	c := trace.SpanContextFromContext(ctx)
	if !c.IsSampled() || !c.IsValid() {
		return ""
	}
	return "00-" + c.TraceID().String() + "-" + c.SpanID().String() + "-01"
}

// ID is the id of a trace that is recorded; "" if none is.
func ID(ctx context.Context) string {
	if c := trace.SpanContextFromContext(ctx); c.IsSampled() && c.HasTraceID() {
		return c.TraceID().String()
	}
	return ""
}

// Span is one step. The zero value is not recorded, and all its methods do nothing.
type Span struct{ span trace.Span }

// Of gives the span of ctx, to which others may belong that do not run under ctx.
func Of(ctx context.Context) Span {
	if s := trace.SpanFromContext(ctx); s.IsRecording() {
		return Span{s}
	}
	return Span{}
}

// In puts the span into another context.
func (s Span) In(ctx context.Context) context.Context {
	if s.span == nil {
		return ctx
	}
	return trace.ContextWithSpan(ctx, s.span)
}

// Recorded reports whether it is worth finding out what to say.
func (s Span) Recorded() bool { return s.span != nil }

// Text says something in a word of our own code, or an id that logs have, too. An empty one is
// left out.
func (s Span) Text(key, word string) {
	if s.span != nil && word != "" {
		s.span.SetAttributes(attribute.String(key, word))
	}
}

// Number says how many.
func (s Span) Number(key string, n int) {
	if s.span != nil {
		s.span.SetAttributes(attribute.Int(key, n))
	}
}

// Seconds says how long.
func (s Span) Seconds(key string, d time.Duration) {
	if s.span != nil {
		s.span.SetAttributes(attribute.Float64(key, d.Seconds()))
	}
}

// Step adds a span below this one for what ends now and took so long.
func (s Span) Step(name string, took time.Duration) {
	if s.span != nil {
		_, step := s.span.TracerProvider().Tracer(scope).Start(trace.ContextWithSpan(context.Background(), s.span), name, trace.WithTimestamp(time.Now().Add(-took)))
		step.End()
	}
}

// Event marks a moment.
func (s Span) Event(name string) {
	if s.span != nil {
		s.span.AddEvent(name)
	}
}

// End ends the span. Failure is the stable reason or the sort of what went wrong, never the
// text of an error; "" when nothing did.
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
