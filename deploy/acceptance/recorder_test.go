//go:build unix

package acceptance

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"granary.dev/granary/deploy/acceptance/recording"
)

var recordAs = flag.String("record", "", "save the results as those of this `release`, instead of comparing them")

const (
	// recordedPrefix begins the names of the scenarios that released binaries run too.
	recordedPrefix  = "recorded-"
	recordingsDir   = "testdata/releases"
	correctionsFile = recordingsDir + "/corrections.yaml"
)

type recordingKey struct{}

// startRecorder collects the steps of a recorded scenario, and compares or saves them when it has ended.
func startRecorder(env *testscript.Env, name string) {
	scenario, isRecorded := strings.CutPrefix(name, recordedPrefix)
	if !isRecorded {
		return
	}
	var today recording.Recording
	env.Values[recordingKey{}] = &today

	t := env.T().(testing.TB)
	t.Cleanup(func() {
		switch {
		case t.Failed(): // the later steps are missing
		case *recordAs == "":
			compareWithReleases(t, scenario, today)
		case parseRelease(*recordAs) == nil:
			t.Errorf("%q is not a release such as 0.7.0", *recordAs)
		default:
			if err := today.Save(recordingsDir, *recordAs, scenario); err != nil {
				t.Error(err)
			}
		}
	})
}

func compareWithReleases(t testing.TB, scenario string, today recording.Recording) {
	releases, err := recording.Load(recordingsDir, scenario)
	if err != nil {
		t.Fatal(err)
	}
	corrections, err := recording.LoadCorrections(correctionsFile)
	if err != nil {
		t.Fatal(err)
	}
	corrections = slices.DeleteFunc(corrections, func(c recording.Correction) bool { return c.Scenario != scenario })

	if failures := recording.Check(today, releases, corrections); len(failures) > 0 {
		t.Errorf("Restore these results, or say in %s why they were wrong.\n%s",
			correctionsFile, strings.Join(failures, "\n"))
	}
}

// cmdRecord runs a command, and keeps its result under a name. Any exit code is a result.
func cmdRecord(ts *testscript.TestScript, args []string) {
	today, ok := ts.Value(recordingKey{}).(*recording.Recording)
	if !ok {
		ts.Fatalf("the name of a scenario that records must begin with %s", recordedPrefix)
	}
	name, command := args[0], args[1:]
	if _, isTaken := today.Find(name); isTaken {
		ts.Fatalf("another step is named %s", name)
	}

	var exit int
	var stdout, stderr string
	if len(command) == 3 && command[0] == "listing" {
		stdout = listFolder(ts, command[1], command[2])
	} else {
		exit = runGranary(ts, granaryArgs(ts, args))
		stdout, stderr = ts.ReadFile("stdout"), ts.ReadFile("stderr")
	}

	portable := strings.NewReplacer(ts.Getenv("WORK"), "$WORK", ts.Getenv("GRANARY_SERVER"), "$GRANARY_SERVER").Replace
	step := recording.NewStep(name, portable(strings.Join(command, " ")), exit, portable(stdout), portable(stderr))
	*today = append(*today, step)
}

// sinceRelease is the condition [since:0.7.0], which is false only while an earlier release is recorded.
func sinceRelease(condition string) (bool, error) {
	release, ok := strings.CutPrefix(condition, "since:")
	if !ok || parseRelease(release) == nil {
		return false, fmt.Errorf("unknown condition %q", condition)
	}
	return *recordAs == "" || slices.Compare(parseRelease(*recordAs), parseRelease(release)) >= 0, nil
}

// parseRelease returns the three numbers of a release, or nil.
func parseRelease(name string) []int {
	var major, minor, patch int
	if _, err := fmt.Sscanf(name, "%d.%d.%d\n", &major, &minor, &patch); err != nil {
		return nil
	}
	return []int{major, minor, patch}
}

// Without this test, renaming a scenario would end its comparison in silence.
func TestEachRecordingAndCorrectionHasItsScenario_I5(t *testing.T) {
	corrections, err := recording.LoadCorrections(correctionsFile)
	if err != nil {
		t.Fatal(err)
	}
	files, _ := filepath.Glob(recordingsDir + "/*/*.jsonl")

	var scenarios []string
	for _, c := range corrections {
		scenarios = append(scenarios, c.Scenario)
	}
	for _, file := range files {
		scenarios = append(scenarios, strings.TrimSuffix(filepath.Base(file), ".jsonl"))
	}

	for _, scenario := range scenarios {
		if _, err := os.Stat("testdata/" + recordedPrefix + scenario + ".txtar"); err != nil {
			t.Error(err)
		}
	}
}
