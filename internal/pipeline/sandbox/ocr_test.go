package sandbox

import (
	"context"
	"errors"
	"runtime"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse"
)

type recognizer func(context.Context) ([]parse.Recognized, error)

func (f recognizer) Recognize(ctx context.Context, _ parse.Picture) ([]parse.Recognized, error) {
	return f(ctx)
}

func askForPicture(ctx context.Context, p *Pool, f recognizer) (*pipeline.Parsed, error) {
	const picture = "\x89PNG\r\n\x1A\n0000"
	return p.Parse(ctx, Request{Data: strings.NewReader(picture), Size: int64(len(picture)), OCR: f})
}

func TestOCRHasItsOwnTimeLimit_K4(t *testing.T) {
	var g grace
	resume := g.pause(drawTime, drawTime/2)
	if cpu, wall, _ := g.granted(); cpu != drawTime/2 || wall < cpu {
		t.Errorf("granted %v and %v", cpu, wall)
	}
	resume()

	const limit = 2 * time.Second
	p := newPool(t, "parse-worker", Config{})
	wantText(t, p, "a.txt", "text") // worker startup counts towards the first job's time
	p.cfg.WallTime = limit
	out, err := askForPicture(t.Context(), p, func(context.Context) ([]parse.Recognized, error) {
		time.Sleep(limit + 5*watchEvery) // the test is about elapsed time
		return []parse.Recognized{{Text: "Grain is dry"}}, nil
	})
	if err != nil || out.Text != "Grain is dry" {
		t.Errorf("%+v, %v", out, err)
	}

	_, err = askForPicture(
		t.Context(),
		newPool(t, "parse-worker", Config{OCRTime: 300 * time.Millisecond}),
		func(ctx context.Context) ([]parse.Recognized, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		},
	)
	wantReason(t, err, parse.ReasonTimeout)
}

func TestCancelingDuringOCRIsNotACrash_K4(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	_, err := askForPicture(
		ctx,
		newPool(t, "parse-worker", Config{}),
		func(ctx context.Context) ([]parse.Recognized, error) {
			cancel()
			return nil, ctx.Err()
		},
	)
	if !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}

func TestProgramsAreConfined_K4(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("programs are confined on Linux")
	}
	t.Setenv("GRANARY_SECRET", "hush")
	p := newPool(t, "parse-worker", Config{})
	run := func(script string, limit time.Duration) (string, error) {
		out, err := p.Run(t.Context(), Program{
			Args:    []string{"/bin/sh", "-c", script},
			Env:     []string{"A=b"},
			Input:   []byte("grain\n"),
			CPUTime: limit,
			Output:  100,
		})
		return string(out), err
	}
	const look = `read in; echo $in $A $GRANARY_SECRET $(ulimit -f); while read key value; do [ $key != Seccomp: ] || echo $value; done </proc/self/status`
	if out, err := run(look, time.Minute); err != nil || out != "grain b 0\n2\n" {
		t.Errorf("%q, %v", out, err)
	}
	if _, err := run("exit 3", time.Minute); !errors.Is(err, ErrProgramFailed) {
		t.Error(err)
	}
	_, err := run("while :; do :; done", 200*time.Millisecond)
	wantReason(t, err, parse.ReasonTimeout)
	_, err = run("while :; do echo more; done", time.Minute)
	wantReason(t, err, parse.ReasonTextTooLarge)
}
