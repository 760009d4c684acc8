package otlp

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/sdk/resource"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"granary.dev/granary/internal/tracing"
)

const (
	stopTimeout    = 2 * time.Second // longest wait for the last spans to be sent
	requestTimeout = 10 * time.Second
	warnInterval   = time.Minute // minimum interval between warnings about dropped spans
	maxErrorText   = 300
)

// Sender exports spans. Create it with [Start].
type Sender struct {
	provider  *sdk.TracerProvider
	out       *exporter
	closeIdle func() // closes idle connections
	share     float64
	ended     counter
}

// Stats counts spans since the start. A span that is neither sent nor pending was dropped.
type Stats struct {
	Ended int64
	Sent  int64 // accepted by the receiver
}

// Start creates a Sender. It connects on the first export.
func Start(ctx context.Context, c Config, log *slog.Logger) (*Sender, error) {
	client, closeIdle := c.client()
	to, err := otlptrace.New(ctx, client)
	if err != nil {
		return nil, fmt.Errorf("tracing: %w", err)
	}

	res, err := resource.New(
		ctx,
		resource.WithTelemetrySDK(),
		resource.WithAttributes(
			attribute.String("service.name", "granary"),
			attribute.String("service.version", c.Version),
			attribute.String("service.instance.id", c.Node),
		),
		resource.WithFromEnv(),
	) // last, so that OTEL_SERVICE_NAME and OTEL_RESOURCE_ATTRIBUTES take precedence
	if err != nil {
		log.Warn("ignoring entries of OTEL_RESOURCE_ATTRIBUTES that are not name=value")
	}

	out := &exporter{SpanExporter: to, log: log, headers: c.Headers}
	out.exportCtx, out.cancelExports = context.WithCancel(context.Background())
	s := &Sender{out: out, closeIdle: closeIdle, share: c.Sampling.Share}
	sampler := sdk.ParentBased(sdk.AlwaysSample())
	if c.Sampling.Alone {
		// Sampling by trace id lets all services with the same ratio reach the same decision.
		sampler, s.share = sdk.TraceIDRatioBased(c.Sampling.Share), 1
	}

	s.provider = sdk.NewTracerProvider(
		sdk.WithSpanProcessor(&s.ended),
		sdk.WithBatcher(out),
		sdk.WithSampler(sampler),
		sdk.WithResource(res),
	)
	return s, nil
}

// client returns the OTLP client, and a function that closes the connections that it leaves open after shutdown.
func (c Config) client() (client otlptrace.Client, closeIdle func()) {
	if c.Protocol == GRPC {
		options := []otlptracegrpc.Option{
			otlptracegrpc.WithEndpoint(c.Address.Host),
			otlptracegrpc.WithHeaders(nil), // not those of the environment
			otlptracegrpc.WithDialOption(grpc.WithUnaryInterceptor(addMetadata)),
		}
		if c.Address.Secure {
			options = append(options, otlptracegrpc.WithTLSCredentials(credentials.NewTLS(c.TLS)))
		} else {
			options = append(options, otlptracegrpc.WithInsecure())
		}
		return otlptracegrpc.NewClient(options...), func() {}
	}

	transport := &http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		TLSClientConfig:     c.TLS,
		ForceAttemptHTTP2:   true,
		TLSHandshakeTimeout: requestTimeout,
		IdleConnTimeout:     90 * time.Second,
	}

	// A redirect would carry the headers to an address that nobody configured.
	noRedirects := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	options := []otlptracehttp.Option{
		otlptracehttp.WithEndpoint(c.Address.Host),
		otlptracehttp.WithURLPath(c.Address.Path),
		otlptracehttp.WithHeaders(nil), // not those of the environment
		otlptracehttp.WithHTTPClient(
			&http.Client{Transport: headerTransport{transport}, Timeout: requestTimeout, CheckRedirect: noRedirects},
		),
	}
	if !c.Address.Secure {
		options = append(options, otlptracehttp.WithInsecure())
	}
	return otlptracehttp.NewClient(options...), transport.CloseIdleConnections
}

// Tracer returns a tracer whose spans this Sender exports.
func (s *Sender) Tracer() *tracing.Tracer { return tracing.New(s.provider, s.share) }

// Stats reads the counters. A nil sender has sent nothing.
func (s *Sender) Stats() Stats {
	if s == nil {
		return Stats{}
	}
	return Stats{Ended: s.ended.Load(), Sent: s.out.sent.Load()}
}

// Stop flushes the pending spans, for at most two seconds or until ctx is done, and stops all goroutines. Spans
// that the receiver did not accept are not an error.
func (s *Sender) Stop(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, stopTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, s.out.cancelExports)()
	// With an expired context, the provider would leave its processors running. The deadline cancels the exports instead.
	_ = s.provider.Shutdown(context.WithoutCancel(ctx)) // the exporter logs what is lost
	s.out.cancelExports()
	s.closeIdle()
}

// exporter wraps a SpanExporter to count spans and log failures. Its requests can be canceled at once.
type exporter struct {
	sdk.SpanExporter
	log     *slog.Logger
	headers func() Headers

	exportCtx     context.Context // cancels all requests
	cancelExports context.CancelFunc

	sent        atomic.Int64
	lastWarning time.Time // time of the last warning; needs no lock, because exports are serial
	failing     bool
}

// ExportSpans implements sdk.SpanExporter. It returns no error, because the library would write
// that to the standard error of the process.
func (e *exporter) ExportSpans(ctx context.Context, spans []sdk.ReadOnlySpan) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(e.exportCtx, cancel)()

	var headers Headers
	if e.headers != nil {
		headers = e.headers()
	}

	err := e.SpanExporter.ExportSpans(context.WithValue(ctx, headersKey{}, headers), spans)
	if err == nil {
		e.sent.Add(int64(len(spans)))
		if e.failing {
			e.failing = false
			e.log.Info("trace export has recovered")
		}
		return nil
	}

	if !e.failing || time.Since(e.lastWarning) > warnInterval {
		e.failing, e.lastWarning = true, time.Now()
		e.log.Warn("failed to export traces; spans are dropped", "error", headers.redact(err))
	}

	return nil
}

// redact formats err without the header values, which a receiver may have echoed.
func (h Headers) redact(err error) string {
	text := err.Error()
	for _, secret := range h {
		if secret != "" {
			text = strings.ReplaceAll(text, secret, redacted)
		}
	}
	return text[:min(len(text), maxErrorText)]
}

// counter counts all spans that ended, including those that a full queue drops before the exporter.
type counter struct{ atomic.Int64 }

// OnStart implements sdk.SpanProcessor.
func (*counter) OnStart(context.Context, sdk.ReadWriteSpan) {}

// OnEnd implements sdk.SpanProcessor.
func (c *counter) OnEnd(sdk.ReadOnlySpan) { c.Add(1) }

// Shutdown implements sdk.SpanProcessor.
func (*counter) Shutdown(context.Context) error { return nil }

// ForceFlush implements sdk.SpanProcessor.
func (*counter) ForceFlush(context.Context) error { return nil }
