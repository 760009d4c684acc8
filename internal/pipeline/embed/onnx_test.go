package embed

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/internal/pipeline/embed/minilm"
)

// runsInTurn is how often one side embeds a text before the other does, so that both meet the
// same noise of the machine.
const runsInTurn = 5

// timed is what one side made of its turn.
type timed struct {
	Nanos  time.Duration
	Vector []float32
}

// startONNX returns a function that gives ONNX Runtime a turn.
func startONNX(b *testing.B) func(b *testing.B, model string, tokens []int32) timed {
	python := os.Getenv("GRANARY_BENCH_PYTHON")
	if python == "" {
		b.Skip("GRANARY_BENCH_PYTHON names no Python with tools/onnx/requirements.txt")
	}
	peer := exec.Command(python, "../../../tools/onnx/peer.py")
	peer.Stderr = os.Stderr
	in, _ := peer.StdinPipe()
	out, _ := peer.StdoutPipe()
	if err := peer.Start(); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { in.Close(); peer.Wait() })
	answers := json.NewDecoder(out)
	return func(b *testing.B, model string, tokens []int32) (t timed) {
		json.NewEncoder(in).Encode(map[string]any{"Model": model, "Tokens": tokens, "Times": runsInTurn})
		if err := answers.Decode(&t); err != nil {
			b.Fatalf("ONNX Runtime does not answer: %v", err)
		}
		return t
	}
}

// ourTurn has the tokenizer in its time, which the peer is spared.
func ourTurn(b *testing.B, s *Rescorer, text string) timed {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	vector, err := s.Passage(b.Context(), text)
	if err != nil {
		b.Fatal(err)
	}
	before := threadCPU()
	for range runsInTurn {
		s.Passage(b.Context(), text)
	}
	return timed{threadCPU() - before, vector}
}

// BenchmarkBesideONNX runs the second model by our kernels and by ONNX Runtime, in floats and in
// 8 bits, each on one thread. Cosines are to the vector of the floats.
func BenchmarkBesideONNX(b *testing.B) {
	theirTurn, second := startONNX(b), NewRescorer()
	loaded, err := second.load()
	if err != nil {
		b.Fatal(err)
	}
	for _, text := range []string{question, paragraph, strings.Repeat(paragraph, 4)} {
		tokens := loaded.tokenizer.Encode(text, minilm.MaxTokens)
		b.Run(fmt.Sprint("tokens=", len(tokens)), func(b *testing.B) {
			sums := make(map[string]float64)
			for b.Loop() {
				floats := theirTurn(b, "model", tokens)
				for side, t := range map[string]timed{"floats": floats, "bytes": theirTurn(b, "model_quantized", tokens), "our": ourTurn(b, second, text)} {
					sums[side+"-cpu-ns"] += float64(t.Nanos) / runsInTurn
					sums[side+"-cosine"] += dot(t.Vector, floats.Vector)
				}
			}
			for unit, sum := range sums {
				b.ReportMetric(sum/float64(b.N), unit)
			}
		})
	}
}
