package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"time"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/internal/llm/llmtest"
	"granary.dev/granary/internal/pipeline/embed"
)

// server is a whole node with the embedded store. Its embedder and its LLM are fakes.
type server struct {
	cfg     node.Completed
	node    *node.Node
	handler http.Handler
	llm     *httptest.Server
	token   string
}

func startServer(ctx context.Context, dir string) (s *server, err error) {
	s = &server{llm: httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		llmtest.Whole(w, "The silo is beside the river [1].")
	}))}

	cfg := node.Config{Dev: true, Tier: "unlimited", Data: filepath.Join(dir, "data"), Listen: "127.0.0.1:0"}
	cfg.Metrics.Listen = "127.0.0.1:0"
	cfg.Tracing.Endpoint = "none"
	cfg.Embedding.SecondModel = "none"
	cfg.OCR.Provider = "none"
	cfg.Answers = node.AnswersConfig{Provider: "openai", URL: s.llm.URL, Model: "fake"}
	cfg.Cache.MaxBytes = -1 // each round repeats the same requests
	if s.cfg, err = cfg.Complete(); err != nil {
		return nil, err
	}

	s.cfg.Doubles = node.Doubles{
		Embedder:      embed.NewStub(),
		AccessTimeout: time.Minute,
		OnServe:       func(h http.Handler) { s.handler = h },
	}
	if s.node, err = node.Start(ctx, s.cfg, io.Discard); err != nil {
		return nil, err
	}

	welcomeErr := s.node.Welcome(io.Discard)
	token, err := os.ReadFile(filepath.Join(cfg.Data, "dev-token"))
	s.token = strings.TrimSpace(string(token))
	return s, errors.Join(welcomeErr, err)
}

func (s *server) stop(ctx context.Context) error {
	defer s.llm.Close()
	return s.node.Stop(ctx)
}

type object = map[string]any

// call sends JSON without a socket. The response must contain want, so that a request cannot get cheap by failing.
func (s *server) call(ctx context.Context, method string, message object, want string) error {
	body, err := json.Marshal(message)
	if err != nil {
		return err
	}
	mediaType := "application/json"
	if method == "AskService/Ask" { // a stream has an envelope around each message
		mediaType = "application/connect+json"
		body = append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(body))), body...)
	}

	address := s.node.URL() + "/granary.v1." + method
	request := httptest.NewRequestWithContext(ctx, http.MethodPost, address, bytes.NewReader(body))
	request.Header.Set("Authorization", "Bearer "+s.token)
	request.Header.Set("Content-Type", mediaType)
	response := httptest.NewRecorder()
	s.handler.ServeHTTP(response, request)

	if response.Code != http.StatusOK || !bytes.Contains(response.Body.Bytes(), []byte(want)) {
		return fmt.Errorf("%s: status %d, and no %q in %.500q", method, response.Code, want, response.Body)
	}
	return nil
}
