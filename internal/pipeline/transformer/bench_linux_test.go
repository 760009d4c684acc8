package transformer_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"granary.dev/granary/internal/pipeline/embed/minilm"
	"granary.dev/granary/internal/pipeline/transformer"
)

const (
	question  = "how do I bring back the behaviour of an older release?"
	paragraph = "A knowledge base is a place where a team keeps what it knows. Documents are cut into passages of about a hundred words, " +
		"and each passage becomes a vector. A question becomes one as well, and the passages whose vectors are nearest answer it. " +
		"Words still matter: names, numbers and error codes are found by them. " // 58 words

	// runsInTurn is how often one side runs before the other does, so that both meet the same noise.
	runsInTurn = 2
	// goalP12 is the least ratio of ONNX Runtime's CPU time to ours.
	goalP12 = 1.3
)

// cpuTime returns the process's CPU time for f on one core. Other work on the machine disturbs it
// less than the clock. It does not lock the thread, which would turn each yield into a context switch.
func cpuTime(f func()) time.Duration {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	var before, after unix.Timespec
	unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &before)
	f()
	unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &after)
	return time.Duration(after.Nano() - before.Nano())
}

// timed is the result of one side's turn.
type timed struct {
	Nanos  time.Duration
	Vector []float32
}

// startONNX returns a function that gives ONNX Runtime a turn.
func startONNX(b *testing.B) func(b *testing.B, folder string, tokens []int32) timed {
	python := os.Getenv("GRANARY_BENCH_PYTHON")
	if python == "" {
		b.Skip("GRANARY_BENCH_PYTHON names no Python with tools/onnx/requirements.txt")
	}
	peer := exec.Command(python, "-B", "../../../tools/onnx/peer.py")
	peer.Stderr = os.Stderr
	in, answers := must(peer.StdinPipe()), json.NewDecoder(must(peer.StdoutPipe()))
	if err := peer.Start(); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { in.Close(); peer.Wait() })
	return func(b *testing.B, folder string, tokens []int32) (t timed) {
		json.NewEncoder(in).Encode(map[string]any{"Folder": folder, "Tokens": tokens, "Times": runsInTurn})
		if err := answers.Decode(&t); err != nil {
			b.Fatalf("ONNX Runtime does not answer: %v", err)
		}
		return t
	}
}

// BenchmarkAgainstONNXRuntime_P12 embeds the same texts with the same model, each side on one thread
// and in int8. Our time includes the tokenizer, and the peer's does not.
func BenchmarkAgainstONNXRuntime_P12(b *testing.B) {
	theirTurn := startONNX(b)
	run := func(name, folder string, m *transformer.Model) {
		defer m.Close()
		for _, text := range []string{question, strings.Repeat(paragraph, 2), strings.Repeat(paragraph, 4)} {
			tokens := must(m.Tokens(text))
			b.Run(fmt.Sprintf("%s/tokens=%d", name, len(tokens)), func(b *testing.B) {
				var ours, theirs time.Duration
				for b.Loop() {
					peer := theirTurn(b, folder, tokens)
					b.ReportMetric(dot(peer.Vector, must(m.EmbedPassages(b.Context(), []string{text}))[0]), "cosine")
					theirs += peer.Nanos
					for range runsInTurn {
						ours += cpuTime(func() { must(m.EmbedPassages(b.Context(), []string{text})) })
					}
				}
				b.ReportMetric(ours.Seconds()*1000/float64(runsInTurn*b.N), "our-cpu-ms")
				b.ReportMetric(theirs.Seconds()*1000/float64(runsInTurn*b.N), "onnx-cpu-ms")
				b.ReportMetric(theirs.Seconds()/ours.Seconds(), "ratio")
				b.ReportMetric(goalP12, "goal")
			})
		}
	}
	models, _ := publishedModels(b)
	for _, m := range models {
		if m.Kind == transformer.Embedder {
			run(path.Base(m.Name), m.Dir, must(m.Open(1)))
		}
	}
	run("built-in-MiniLM", "", must(minilm.Open()))
}

func residentMegabytes() float64 {
	debug.FreeOSMemory()
	var size, resident int
	fmt.Sscan(string(must(os.ReadFile("/proc/self/statm"))), &size, &resident)
	return float64(resident*os.Getpagesize()) / 1e6
}

// BenchmarkSizing measures each published model for the sizing guide. A chunk has 116 words. Memory
// is what the process has gained after texts in 27 languages.
func BenchmarkSizing(b *testing.B) {
	models, _ := publishedModels(b)
	for _, model := range models {
		b.Run(path.Base(model.Name), func(b *testing.B) {
			var m *transformer.Model
			before := residentMegabytes()
			load := cpuTime(func() { m = must(model.Open(1)) })
			defer m.Close()
			loaded := residentMegabytes() - before
			run := func(texts ...string) { must(m.EmbedPassages(b.Context(), texts)) }
			if model.Kind == transformer.CrossEncoder {
				run = func(texts ...string) { must(m.Score(b.Context(), question, texts)) }
			}
			run(readTexts(b)...)
			used := residentMegabytes() - before
			var chunk, query time.Duration
			for b.Loop() {
				chunk += cpuTime(func() { run(strings.Repeat(paragraph, 2)) })
				if model.Kind == transformer.Embedder {
					query += cpuTime(func() { must(m.EmbedQuery(b.Context(), question)) })
				}
			}
			b.ReportMetric(float64(b.N)/chunk.Seconds(), "chunks/cpu-s")
			b.ReportMetric(query.Seconds()*1000/float64(b.N), "query-cpu-ms")
			b.ReportMetric(load.Seconds()*1000, "load-cpu-ms")
			b.ReportMetric(loaded, "loaded-MB")
			b.ReportMetric(used, "used-MB")
			b.ReportMetric(float64(model.Size())/1e6, "disk-MB")
		})
	}
}
