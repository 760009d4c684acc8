package node

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"os"
	"strconv"
	"strings"

	"granary.dev/granary/cmd/internal/otlp"
	"granary.dev/granary/internal/reload"
	"granary.dev/granary/internal/tracing"
)

// TracingConfig configures trace export. Tracing is off unless Endpoint or OpenTelemetry's standard
// environment variables name a receiver.
type TracingConfig struct {
	// Endpoint is the address of the receiver, http(s)://HOST:PORT; "none": nowhere, whatever the
	// environment says.
	Endpoint string `yaml:"endpoint"`
	// Protocol: grpc or http/protobuf. Default: grpc with port 4317.
	Protocol string `yaml:"protocol"`
	// Sample is the sampling ratio, 0 to 1, of traces that no client started.
	// Default 0.1.
	Sample *float64 `yaml:"sample"`
	// HeadersFile has headers for the receiver, name=value on a line each, such as a key.
	HeadersFile string `yaml:"headers_file"`
	// CAFile has the authority of the receiver's certificate if the system does not know it.
	CAFile string `yaml:"ca_file"`
	// CertFile and KeyFile are this node's own certificate for the receiver.
	CertFile string `yaml:"cert_file"`
	KeyFile  string `yaml:"key_file"`
}

// noTracing is the endpoint that turns tracing off.
const noTracing = "none"

// defaultSample is the default sampling ratio.
const defaultSample = .1

// otelValue reads an OTLP exporter variable. The variant for traces wins over the general one.
func otelValue(name string) string {
	return cmp.Or(os.Getenv("OTEL_EXPORTER_OTLP_TRACES_"+name), os.Getenv("OTEL_EXPORTER_OTLP_"+name))
}

// checkTracing resolves the trace exporter. Invalid environment variables do not prevent the start, because
// they may be meant for other programs.
func (c *Completed) checkTracing() error {
	t := &c.Tracing
	if t.Endpoint == noTracing {
		return nil
	}
	named := t.Endpoint != ""
	if !named &&
		(otelValue("ENDPOINT") == "" || os.Getenv("OTEL_TRACES_EXPORTER") == "none" || strings.EqualFold(os.Getenv("OTEL_SDK_DISABLED"), "true")) {
		if t.HeadersFile != "" || t.CAFile != "" || t.CertFile != "" || t.Protocol != "" || t.Sample != nil {
			return configErrorf("tracing.endpoint is required")
		}
		return nil
	}
	out, err := t.exporterConfig(c.secrets)
	switch {
	case err == nil:
		out.Node, out.Version = c.Node, version()
		c.tracing = &out
	case named:
		return err
	default:
		c.noTracing = err
	}
	return nil
}

// exporterConfig combines the settings with the environment.
func (t *TracingConfig) exporterConfig(files *reload.Set) (c otlp.Config, err error) {
	var problems []error
	note := func(setting, variable string, err error) {
		if err != nil {
			problems = append(problems, configErrorf("%s, or %s: %w", setting, variable, err))
		}
	}
	exact := t.Endpoint == "" && os.Getenv("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT") != ""
	c.Address, err = otlp.ParseAddress(cmp.Or(t.Endpoint, otelValue("ENDPOINT")), exact)
	note("tracing.endpoint", "OTEL_EXPORTER_OTLP_ENDPOINT", err)
	c.Protocol, err = otlp.ParseProtocol(cmp.Or(t.Protocol, otelValue("PROTOCOL"), string(c.Address.Usual())))
	note("tracing.protocol", "OTEL_EXPORTER_OTLP_PROTOCOL", err)
	c.Sampling, err = t.sampling()
	note("tracing.sample", "OTEL_TRACES_SAMPLER", err)
	c.Headers, err = t.readHeaders(files)
	note("tracing.headers_file", "OTEL_EXPORTER_OTLP_HEADERS", err)
	c.TLS, err = clientTLS("tracing.ca_file", cmp.Or(t.CAFile, otelValue("CERTIFICATE")))
	if err != nil {
		problems = append(problems, err)
	}
	cert, key := cmp.Or(t.CertFile, otelValue("CLIENT_CERTIFICATE")), cmp.Or(t.KeyFile, otelValue("CLIENT_KEY"))
	if err == nil && (cert != "" || key != "") {
		own, err := reload.Add(files, keyPairReader(cert, key), cert, key)
		note("tracing.cert_file and tracing.key_file", "OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE and _KEY", err)
		c.TLS.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return own.Current(), nil
		}
	}
	return c, errors.Join(problems...)
}

// readHeaders returns a function for the current headers.
func (t *TracingConfig) readHeaders(files *reload.Set) (current func() otlp.Headers, err error) {
	check := func(_, text string) error {
		_, err := otlp.ParseHeaders(text)
		return err
	}

	text := files.Fixed(otelValue("HEADERS"))
	if t.HeadersFile != "" {
		if text, err = files.ReadSecret(t.HeadersFile, check); err != nil {
			return nil, err
		}
	}

	current = func() otlp.Headers {
		headers, _ := otlp.ParseHeaders(text.Current()) // checked when it was read
		return headers
	}
	return current, check("", text.Current())
}

func (t *TracingConfig) sampling() (otlp.Sampling, error) {
	name := os.Getenv("OTEL_TRACES_SAMPLER")
	switch {
	case t.Sample != nil:
		return otlp.ParseSampling("parentbased_traceidratio", strconv.FormatFloat(*t.Sample, 'g', -1, 64))
	case name != "":
		return otlp.ParseSampling(name, os.Getenv("OTEL_TRACES_SAMPLER_ARG"))
	}
	return otlp.Sampling{Share: defaultSample}, nil
}

// startTracing starts the trace exporter. It stops after all parts that create spans.
func (n *Node) startTracing(ctx context.Context) error {
	if n.cfg.noTracing != nil {
		n.log.Warn("tracing is disabled: invalid OpenTelemetry environment variables", "error", n.cfg.noTracing)
	}
	if n.cfg.tracing != nil {
		sender, err := otlp.Start(ctx, *n.cfg.tracing, n.log)
		if err != nil {
			return err
		}
		n.push("tracing", func(ctx context.Context) error { sender.Stop(ctx); return nil })
		n.spans, n.tracer = sender, sender.Tracer()
		n.log.Info(
			"exporting traces",
			"address",
			n.cfg.tracing.Address.Host,
			"protocol",
			string(n.cfg.tracing.Protocol),
			"share",
			n.cfg.tracing.Sampling.Share,
		)
	}
	return n.metrics.Tracing(n.spans.Stats)
}

// traceCall starts a span for a call to an external service.
func traceCall(ctx context.Context, service, operation string) (context.Context, func(string)) {
	if !tracing.FromContext(ctx).Recorded() {
		return ctx, func(string) {}
	}
	ctx, span := tracing.Call(ctx, service+" "+operation)
	return ctx, span.End
}
