package node

import (
	"cmp"
	"context"
	"errors"
	"regexp"
	"slices"
	"time"

	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/cmd/internal/parsing"
	"granary.dev/granary/internal/pipeline/sandbox"
	"granary.dev/granary/internal/pipeline/service"
	"granary.dev/granary/internal/pipeline/transcribe"
	"granary.dev/granary/internal/waits"
)

// TranscriptionConfig configures the transcription of audio and video files.
type TranscriptionConfig struct {
	// URL of an OpenAI-compatible service, such as https://api.openai.com/v1. Without it, recordings are refused.
	URL string `yaml:"url"`
	// Model is the name of the service's model. Default: gpt-transcribe at OpenAI, and elsewhere its Whisper model.
	Model string `yaml:"model"`
	// APIKeyFile holds its key; else the environment variable GRANARY_TRANSCRIPTION_API_KEY.
	APIKeyFile string `yaml:"api_key_file"`
	// Language of all recordings, as an ISO 639-1 code. Default: the service detects it.
	Language string `yaml:"language"`
	// ResponseFormat: verbose_json, diarized_json or json. Default: the best one that the model accepts.
	ResponseFormat string `yaml:"response_format"`
	// PartTime is the most sound in one request, and Timeout the wait for its response. Defaults 5m and 10m.
	PartTime time.Duration `yaml:"part_time"`
	Timeout  time.Duration `yaml:"timeout"`
	// MaxDuration is the length of the longest recording. Default 12h.
	MaxDuration time.Duration `yaml:"max_duration"`
	// Concurrency is how many recordings of one tenant a node transcribes at a time. Default 2.
	Concurrency int `yaml:"concurrency"`
	// FFmpeg is the path of ffmpeg. Default: the one in PATH.
	FFmpeg string `yaml:"ffmpeg"`
}

var languageCode = regexp.MustCompile(`^[a-z]{2,3}$`)

func (c *Completed) defaultTranscription() {
	t := &c.Transcription
	t.PartTime = cmp.Or(t.PartTime, transcribe.DefaultPartTime)
	t.Timeout = cmp.Or(t.Timeout, transcribe.DefaultTimeout)
	t.MaxDuration = cmp.Or(t.MaxDuration, transcribe.DefaultMaxDuration)
	t.Concurrency = cmp.Or(t.Concurrency, 2)
	t.FFmpeg = cmp.Or(t.FFmpeg, "ffmpeg")
}

func (c *Completed) checkTranscription() (err error) {
	t := c.Transcription
	formats := []string{transcribe.FormatVerbose, transcribe.FormatDiarized, transcribe.FormatPlain}
	switch {
	case t.ResponseFormat != "" && !slices.Contains(formats, t.ResponseFormat):
		return configErrorf("transcription.response_format: %q is not one of %s", t.ResponseFormat, joinNames(formats))
	case t.Language != "" && !languageCode.MatchString(t.Language):
		return configErrorf("transcription.language: %q must be a language code such as de", t.Language)
	case t.PartTime < transcribe.MinPartTime || t.PartTime > transcribe.MaxPartTime:
		return configErrorf("transcription.part_time must be between %v and %v",
			transcribe.MinPartTime, transcribe.MaxPartTime)
	case t.Timeout < 0 || t.MaxDuration < 0 || t.Concurrency < 0:
		return configErrorf("transcription: timeout, max_duration and concurrency must not be negative")
	case t.URL == "":
		return nil
	}

	if _, err := service.Address(t.URL); err != nil {
		return configErrorf("transcription.url: %w", err)
	}
	c.speechKey, err = c.readSecret("transcription.api_key_file", t.APIKeyFile, "GRANARY_TRANSCRIPTION_API_KEY")
	return err
}

func (c *Completed) newTranscriber(pool *sandbox.Pool, scratchDir string) (*transcribe.Transcriber, error) {
	t := c.Transcription
	return transcribe.New(transcribe.Config{
		URL:         t.URL,
		Model:       t.Model,
		Key:         c.speechKey,
		Language:    t.Language,
		Format:      t.ResponseFormat,
		PartTime:    t.PartTime,
		Timeout:     t.Timeout,
		MaxDuration: t.MaxDuration,
		Runner:      pool,
		FFmpeg:      t.FFmpeg,
		ScratchDir:  scratchDir,
	})
}

// newTranscription returns nil if no service is configured.
func (n *Node) newTranscription(p *parsing.Parser) (*ingest.Transcription, error) {
	if n.cfg.Transcription.URL == "" {
		return nil, nil
	}

	transcriber, err := n.cfg.newTranscriber(p.Pool, p.ScratchDir)
	if err != nil {
		return nil, err
	}
	n.push("transcription", func(context.Context) error { transcriber.Close(); return nil })

	slots := sched.NewSlots(waits.Transcription, n.cfg.Transcription.Concurrency)
	return &ingest.Transcription{Transcriber: transcriber, Slots: slots}, nil
}

// openOwnTranscriber returns a transcriber for the doctor's checks, and a function that closes it.
func (c *Completed) openOwnTranscriber() (*transcribe.Transcriber, func(), error) {
	pool, err := c.newOwnSandbox()
	if err != nil {
		return nil, nil, err
	}

	transcriber, err := c.newTranscriber(pool, "")
	if err != nil {
		return nil, nil, errors.Join(err, pool.Close())
	}
	return transcriber, func() { transcriber.Close(); _ = pool.Close() }, nil
}
