package ocr

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"granary.dev/granary/internal/pipeline/parse"
	"granary.dev/granary/internal/pipeline/service"
)

// Service is a client of an OCR service that accepts an image in JSON and returns its text.
type Service struct {
	client    *service.Client
	languages []string
	pageTime  time.Duration
}

// NewService makes a client of the service at an address that [service.Address] accepts.
func NewService(address string, key service.Key, languages []string, pageTime time.Duration) *Service {
	client := service.Client{
		Name:     "OCR service",
		Settings: "ocr",
		Stage:    "parse",
		Prefix:   "OCR",
		Endpoint: address,
		Key:      key,
	}
	return &Service{client: client.Open(), languages: languages, pageTime: pageTime}
}

// Close closes idle connections.
func (s *Service) Close() { s.client.Close() }

type request struct {
	Image     []byte   `json:"image"`
	MediaType string   `json:"media_type"`
	Languages []string `json:"languages,omitempty"`
}

// Recognize implements parse.Recognizer.
func (s *Service) Recognize(ctx context.Context, p parse.Picture) ([]parse.Recognized, error) {
	body, err := json.Marshal(request{Image: p.Data, MediaType: parse.PictureType(p.Data), Languages: s.languages})
	if err != nil {
		return nil, fmt.Errorf("OCR request: %w", err)
	}
	limit := s.pageTime * time.Duration(p.Pages)
	data, err := s.client.Post(ctx, body, limit, maxOutputBytes)
	if service.IsTransient(err) { // one broken connection should not discard the preceding pages
		data, err = s.client.Post(ctx, body, limit, maxOutputBytes)
	}
	if err != nil {
		return nil, s.classifyError(err)
	}
	var answer struct {
		Text  *string         `json:"text"`
		Words json.RawMessage `json:"words"`
	}
	if json.Unmarshal(data, &answer) != nil || answer.Text == nil {
		// the decoder's error may quote a tenant's text
		return nil, s.client.BadResponse(errors.New(`the response is not JSON with a "text" field`))
	}
	var pages []parse.Recognized
	for _, text := range strings.SplitN(*answer.Text, "\f", p.Pages) {
		pages = append(pages, parse.Recognized{Text: text})
	}
	var words []serviceWord
	if p.Pages == 1 && json.Unmarshal(answer.Words, &words) == nil { // a service may use the name for something else
		pages[0].Words = placedWords(words)
	}
	return pages, nil
}

// classifyError distinguishes a bad image from a service failure.
func (s *Service) classifyError(err error) error {
	status, ok := errors.AsType[*service.StatusError](err)
	if !ok {
		return err
	}
	switch status.Code {
	case http.StatusRequestEntityTooLarge, http.StatusUnsupportedMediaType, http.StatusUnprocessableEntity:
		return unreadable(status)
	case http.StatusNotFound:
		return s.client.Error("NOT_FOUND", status,
			"was not found at its URL. Check ocr.url in the server configuration.")
	}
	return err
}
