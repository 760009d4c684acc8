package doctor

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"image"
	"image/png"
	"log/slog"

	"granary.dev/granary/gateway/answering/prompts"
	"granary.dev/granary/gateway/auth"
	"granary.dev/granary/internal/llm"
	"granary.dev/granary/internal/pipeline/embed"
	"granary.dev/granary/internal/pipeline/hub"
	"granary.dev/granary/internal/pipeline/parse"
	"granary.dev/granary/internal/pipeline/rerank"
	"granary.dev/granary/internal/pipeline/transcribe"
	"granary.dev/granary/internal/pipeline/transformer"
	"granary.dev/granary/internal/pipeline/vision"
)

// probeText is what checks send in place of a document or a query.
const probeText = "This is a connection test."

// Embedding embeds one text, which also checks the number of dimensions.
func Embedding(cfg embed.RemoteConfig) Check {
	return Probe(
		"models",
		"embedding service",
		"Start the service, or correct embedding.url, model, dims and api_key_file.",
		func(ctx context.Context) error {
			remote, err := embed.NewRemote(cfg)
			if err == nil {
				defer remote.Close()
				_, err = remote.Query(ctx, embed.Input{Text: probeText})
			}
			return err
		},
	)
}

// Reranking scores one text.
func Reranking(cfg rerank.Config) Check {
	return Probe(
		"models",
		"reranking service",
		"Start the service, or correct rerank.url, model and api_key_file.",
		func(ctx context.Context) error {
			cfg.Log, cfg.Timeout = slog.New(slog.DiscardHandler), checkTimeout
			reranker, err := rerank.New(cfg)
			if err == nil {
				defer reranker.Close()
				_, err = reranker.Scores(ctx, probeText, []string{probeText})
			}
			return err
		},
	)
}

// LocalModel checks that a model of some kind is downloaded and, if load is set, that it loads. A running node does not set
// load, because it may lack the memory for a second copy.
func LocalModel(cache hub.Cache, name, commit string, kind transformer.Kind, load bool) Check {
	fix := "Run: granary model pull " + name
	if commit != "" {
		fix += " --revision " + commit
	}

	return Probe("models", "model "+name, fix, func(context.Context) error {
		m, err := cache.FindRevision(name, commit)
		if err != nil {
			return err
		}
		if m.Kind != kind {
			return fmt.Errorf("it is of the kind %s, but the setting needs the kind %s", m.Kind, kind)
		}
		if !load {
			return nil
		}

		loaded, err := m.Open(1)
		if err != nil {
			return err
		}
		return loaded.Close()
	})
}

// LLM requests one short answer from the language model, has it call a tool, and read an image if it gets any.
// Of a local model, it also measures the speed.
func LLM(cfg llm.Config) Check {
	const (
		fix      = "Start the service, or correct answers.url, model and api_key_file."
		toolsFix = "Use a model with tool calls, and enable them in its server. Answers without research mode are not affected."
		slowFix  = "Try it with granary ask, which waits longer. For faster answers, use a GPU or a smaller model."
		imageFix = "Use a model with vision, or remove answers.max_images. Until then, answers use only the text of figures."
	)
	return Check{"llm", "language model " + cfg.Model, func(ctx context.Context, r *Report) {
		model, err := llm.New(cfg)
		if r.Failed(fix, err) {
			return
		}
		defer model.Close()

		speed, err := model.MeasureSpeed(ctx)
		if r.Failed(fix, err) {
			return
		}
		if speed > 0 {
			r.Notef("%s responds. %s", r.Subject, speed.Advice(model.Config.MaxPrompt))
		}

		writer := prompts.New(model)
		hasTime := speed.AllowsChecks(ctx)
		if hasTime {
			err = writer.CheckAnswer(ctx)
		}
		if speed > 0 && (!hasTime || ctx.Err() != nil) {
			r.Warnf(slowFix, "%s is too slow to test a whole answer, tools and images", r.Subject)
			return
		}
		if r.Failed(fix, err) {
			return
		}

		switch err := writer.CheckTools(ctx); {
		case errors.Is(err, context.DeadlineExceeded):
			r.Warnf(
				"Run the check again when the model is loaded and idle.",
				"%s: the test of a tool call timed out",
				r.Subject,
			)
		case err != nil:
			r.Warnf(toolsFix, "%s: research mode cannot call tools: %s", r.Subject, withServiceReason(err))
		}

		if cfg.MaxImages == 0 {
			return
		}
		if err := vision.CheckImages(ctx, model); err != nil {
			r.Warnf(imageFix, "%s: the test with an image failed: %s", r.Subject, withServiceReason(err))
		}
	}}
}

// OCR runs text recognition on a blank image. open returns a nil recognizer if none is installed.
func OCR(open func() (_ parse.Recognizer, closeIt func(), _ error)) Check {
	const fix = "Install tesseract-ocr and the data for ocr.languages, or correct ocr.url. To do without OCR, set ocr.provider to none."
	return Check{"ocr", "OCR", func(ctx context.Context, r *Report) {
		recognizer, closeIt, err := open()
		if r.Failed(fix, err) {
			return
		}
		defer closeIt()
		if recognizer == nil {
			r.Warnf(fix, "tesseract is not installed, so the text in scans and images is not extracted")
			return
		}
		var blank bytes.Buffer
		if err = png.Encode(&blank, image.NewGray(image.Rect(0, 0, 64, 64))); err == nil {
			_, err = recognizer.Recognize(ctx, parse.Picture{Data: blank.Bytes(), Pages: 1})
		}
		r.Failed(fix, err)
	}}
}

// Transcription has ffmpeg decode a short silence, and sends one to the transcription service.
func Transcription(open func() (_ *transcribe.Transcriber, closeIt func(), _ error)) Check {
	const (
		fix       = "Start the service, or correct transcription.url, model and api_key_file."
		ffmpegFix = "Install ffmpeg on this node, or correct transcription.ffmpeg."
		timesFix  = "For exact times, use a model that supports verbose_json, such as Whisper in whisper.cpp or vLLM."
	)
	return Check{"transcription", "transcription service and ffmpeg", func(ctx context.Context, r *Report) {
		transcriber, closeIt, err := open()
		if r.Failed(fix, err) {
			return
		}
		defer closeIt()

		r.Failed(ffmpegFix, transcriber.CheckFFmpeg(ctx))

		timed, err := transcriber.CheckService(ctx)
		if !r.Failed(fix, err) && !timed {
			r.Warnf(timesFix, "the transcription model gives no times, so they are estimated")
		}
	}}
}

// Issuer fetches an issuer's signing keys.
func Issuer(cfg auth.IssuerConfig) Check {
	return Probe("issuers", "signing keys of "+cfg.Issuer,
		"Correct jwks_url, jwks_file or discovery in auth.issuers, and allow this machine to reach the issuer.",
		cfg.Probe)
}
