package main

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// runSample returns the events of a real go test over packages in testdata.
func runSample(t *testing.T, setting string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", append([]string{"test", "-json", "-vet=off"}, args...)...)
	cmd.Env = append(os.Environ(), "SAMPLE="+setting)

	events, err := cmd.Output()
	if len(events) == 0 {
		t.Fatal(err)
	}
	return string(events)
}

func TestFailuresCrashesAndCompileErrorsArePrinted(t *testing.T) {
	events := runSample(t, "crash", "./testdata/sample", "./testdata/broken") +
		runSample(t, "", "-run=Passes", "./testdata/sample")

	var out strings.Builder
	if err := printResults(&out, strings.NewReader(events), false); err != nil {
		t.Fatal(err)
	}

	const sample = "\tgranary.dev/granary/cmd/dev/testreport/testdata/sample"
	for _, want := range []string{
		"--- FAIL: TestFails", "wrong sum", "panic: crashed", "\nFAIL" + sample, "\nok  " + sample,
		"undefined: missing", "[build failed]",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("there is no %q in\n%s", want, &out)
		}
	}
	for _, noise := range []string{"chatter", "=== RUN", "PASS", "SKIP"} {
		if strings.Contains(out.String(), noise) {
			t.Errorf("there is %q in\n%s", noise, &out)
		}
	}
}

func TestOnlyTestsThatNeverRanCountAsSkipped(t *testing.T) {
	events := runSample(t, "all", "./testdata/sample") + runSample(t, "", "./testdata/sample")

	var out strings.Builder
	if err := printSkips(&out, strings.NewReader(events)); err != nil {
		t.Fatal(err)
	}

	const want = `test: skipped 3: no database
        cmd/dev/testreport/testdata/sample TestSkips
        cmd/dev/testreport/testdata/sample TestSubtests (2 subtests)
test: 3 passed, 1 failed, 3 skipped, counting subtests
`
	if out.String() != want {
		t.Errorf("got\n%swant\n%s", &out, want)
	}
}

func TestSlowestAddsUpRunsAndIgnoresCachedResults(t *testing.T) {
	const run = `{"Action":"start","Package":"a"}
{"Action":"start","Package":"cached"}
{"Action":"pass","Package":"cached","Test":"TestOld","Elapsed":90}
{"Action":"output","Package":"cached","Output":"ok  \tcached\t(cached)\n"}
{"Action":"pass","Package":"cached"}
{"Action":"pass","Package":"a","Test":"TestQuick","Elapsed":1}
{"Action":"fail","Package":"a","Test":"TestFails","Elapsed":2}
{"Action":"pass","Package":"a","Test":"TestParallel/sub","Elapsed":3}
{"Action":"pass","Package":"a","Test":"TestParallel","Elapsed":0}
{"Action":"fail","Package":"a","Elapsed":6}
`
	var out strings.Builder
	if err := printSlowest(&out, strings.NewReader(run+run), 2); err != nil {
		t.Fatal(err)
	}

	const want = `test: the slowest packages:
       12.0 s  a
test: the slowest tests:
        6.0 s  a TestParallel
        4.0 s  a TestFails
`
	if out.String() != want {
		t.Errorf("got\n%swant\n%s", &out, want)
	}
}
