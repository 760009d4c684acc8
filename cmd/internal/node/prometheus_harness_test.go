package node_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"granary.dev/granary/cmd/testkit/nodetest"
)

// prometheus is a Prometheus server that a test has started.
type prometheus struct{ url string }

// startPrometheus starts a Prometheus that scrapes targets as the job granary, and evaluates alerts.yaml.
func startPrometheus(t *testing.T, targets ...string) prometheus {
	t.Helper()
	program := prometheusTool(t, "prometheus")
	rules, err := filepath.Abs(alertsFile)
	if err != nil {
		t.Fatal(err)
	}
	config, err := json.Marshal(map[string]any{ // JSON is YAML
		"global":     map[string]string{"scrape_interval": "1s", "evaluation_interval": "1s"},
		"rule_files": []string{rules},
		"scrape_configs": []any{map[string]any{"job_name": "granary",
			"static_configs": []any{map[string]any{"targets": targets}}}},
	})
	if err != nil {
		t.Fatal(err)
	}
	dir, addr := t.TempDir(), nodetest.FreeAddr(t)
	file := filepath.Join(dir, "prometheus.yaml")
	if err := os.WriteFile(file, config, 0o600); err != nil {
		t.Fatal(err)
	}
	// The shell kills Prometheus when its input closes, at the end of the test or of this process.
	var log bytes.Buffer
	cmd := exec.Command(
		"sh",
		"-c",
		`"$@" & read -r _; kill $!; wait`,
		"sh",
		program,
		"--config.file="+file,
		"--storage.tsdb.path="+filepath.Join(dir, "data"),
		"--web.listen-address="+addr,
		"--log.level=warn",
	)
	cmd.Stdout, cmd.Stderr = &log, &log
	input, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = input.Close()
		if err := cmd.Wait(); err != nil || t.Failed() {
			t.Logf("Prometheus: %v\n%s", err, log.Bytes())
		}
	})
	p := prometheus{"http://" + addr}
	nodetest.Await(t, "Prometheus is ready", func() bool {
		r, err := http.Get(p.url + "/-/ready")
		if err == nil {
			_ = r.Body.Close()
		}
		return err == nil && r.StatusCode == http.StatusOK
	})
	return p
}

// get decodes a response of the Prometheus API.
func (p prometheus) get(path string, into any) error {
	r, err := http.Get(p.url + "/api/v1/" + path)
	if err != nil {
		return err
	}
	defer r.Body.Close()
	answer := struct {
		Status, Error string
		Data          any
	}{Data: into}
	if err := json.NewDecoder(r.Body).Decode(&answer); err != nil {
		return err
	}
	if answer.Status != "success" {
		return fmt.Errorf("prometheus: %s", answer.Error)
	}
	return nil
}

// ask runs an instant query, and returns one value for each series.
func (p prometheus) ask(expr string) ([]float64, error) {
	var data struct {
		Result []struct{ Value [2]any }
	}
	if err := p.get("query?query="+url.QueryEscape(expr), &data); err != nil {
		return nil, err
	}
	var values []float64
	for _, series := range data.Result {
		v, err := strconv.ParseFloat(fmt.Sprint(series.Value[1]), 64)
		if err != nil {
			return nil, err
		}
		values = append(values, v)
	}
	return values, nil
}
