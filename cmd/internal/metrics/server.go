package metrics

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
)

const (
	// By default, Prometheus has a scrape timeout of 10 s and sends one scrape at a time.
	scrapeTimeout = 10 * time.Second
	maxScrapes    = 4
	maxHeader     = 16 << 10
	readTimeout   = 5 * time.Second
	idleTimeout   = 2 * time.Minute
	stopTimeout   = time.Second
)

// Server serves a node's metrics and health probes. A node without a gateway has no other port for probes.
type Server struct {
	http *http.Server
	done chan struct{}
}

// Serve serves GET /metrics, /health and /ready on l until [Server.Stop]. The error of ready is sent to
// unauthenticated clients.
func (r *Registry) Serve(l net.Listener, ready func() error, log *slog.Logger) *Server {
	peers := slog.NewLogLogger(log.Handler(), slog.LevelDebug) // errors caused by clients
	gather := prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		all, err := r.reg.Gather()
		if err != nil {
			log.Warn("some metrics are not shown", "error", err)
		}
		return all, err
	})
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(gather, promhttp.HandlerOpts{
		ErrorLog:            peers,
		ErrorHandling:       promhttp.ContinueOnError,
		MaxRequestsInFlight: maxScrapes,
		EnableOpenMetrics:   true,
	})) // exemplars require OpenMetrics
	mux.HandleFunc(
		"GET /health",
		func(w http.ResponseWriter, _ *http.Request) { writeStatus(w, http.StatusOK, "alive", "") },
	)
	mux.HandleFunc("GET /ready", func(w http.ResponseWriter, _ *http.Request) {
		if err := ready(); err != nil {
			writeStatus(w, http.StatusServiceUnavailable, "not ready", err.Error())
			return
		}
		writeStatus(w, http.StatusOK, "ready", "")
	})
	s := &Server{
		done: make(chan struct{}),
		http: &http.Server{
			Handler:           withNoStore(mux),
			ReadHeaderTimeout: readTimeout,
			ReadTimeout:       readTimeout,
			WriteTimeout:      scrapeTimeout,
			IdleTimeout:       idleTimeout,
			MaxHeaderBytes:    maxHeader,
			ErrorLog:          peers,
		},
	}
	go func() {
		defer close(s.done)
		if err := s.http.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			log.Error("metrics are not served any more", "error", err)
		}
	}()
	return s
}

// WriteText writes the metrics as a scrape returns them.
func (r *Registry) WriteText(w io.Writer) error {
	families, _ := r.reg.Gather() // skip metrics that fail, as a scrape does
	for _, family := range families {
		if _, err := expfmt.MetricFamilyToText(w, family); err != nil {
			return err
		}
	}
	return nil
}

func writeStatus(w http.ResponseWriter, code int, status, reason string) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	_ = json.NewEncoder(w).Encode(struct { // the client may have disconnected
		Status string `json:"status"`
		Reason string `json:"reason,omitempty"`
	}{status, reason})
}

// withNoStore disables caching and content sniffing of responses.
func withNoStore(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "no-store")
		w.Header().Set("X-Content-Type-Options", "nosniff")
		next.ServeHTTP(w, r)
	})
}

// Stop waits briefly for scrapes in flight, and then closes the server. It is idempotent.
func (s *Server) Stop(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, stopTimeout)
	defer cancel()
	err := s.http.Shutdown(ctx)
	if err != nil {
		err = s.http.Close() // a client has stalled
	}
	<-s.done
	return err
}
