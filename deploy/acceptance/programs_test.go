//go:build unix

package acceptance

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"

	"github.com/itchyny/gojq"
	"github.com/spf13/pflag"
)

// The manual's commands use curl and jq. The test program provides what they use of both, and rejects other flags,
// so that Go stays the only requirement. deploy/e2e runs the examples of the API with the real programs.

func asProgram(run func(args []string) error) func() {
	return func() {
		if err := run(os.Args[1:]); err != nil {
			fmt.Fprintf(os.Stderr, "%s (see programs_test.go): %v\n", os.Args[0], err)
			os.Exit(1)
		}
	}
}

func curl(args []string) error {
	flags := pflag.NewFlagSet("curl", pflag.ContinueOnError)
	lines := flags.StringArrayP("header", "H", nil, "")
	data := flags.StringP("data", "d", "", "")
	flags.BoolP("silent", "s", false, "")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if flags.NArg() != 1 || *data == "" {
		return errors.New("expected -d and one URL")
	}

	header := http.Header{"Content-Type": {"application/x-www-form-urlencoded"}} // curl's default
	for _, line := range *lines {
		name, value, _ := strings.Cut(line, ":")
		header.Set(name, strings.TrimSpace(value))
	}

	_, err := post(os.Stdout, flags.Arg(0), header, *data)
	return err
}

// post copies the response's body to out, and returns its status.
func post(out io.Writer, url string, header http.Header, body string) (int, error) {
	req, err := http.NewRequest(http.MethodPost, url, strings.NewReader(body))
	if err != nil {
		return 0, err
	}
	req.Header = header

	res, err := (&http.Client{Timeout: waitLimit}).Do(req)
	if err != nil {
		return 0, err
	}
	defer res.Body.Close()

	_, err = io.Copy(out, res.Body)
	return res.StatusCode, err
}

func jq(args []string) error {
	flags := pflag.NewFlagSet("jq", pflag.ContinueOnError)
	raw := flags.BoolP("raw-output", "r", false, "")
	flags.BoolP("compact-output", "c", false, "")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if flags.NArg() != 1 {
		return errors.New("expected one filter")
	}

	results, err := query(flags.Arg(0), os.Stdin, *raw)
	for _, result := range results {
		fmt.Println(result)
	}
	return err
}

// query applies a jq filter to each JSON value of the input. With raw, it returns strings without quotes.
func query(filter string, input io.Reader, raw bool) ([]string, error) {
	parsed, err := gojq.Parse(filter)
	if err != nil {
		return nil, err
	}

	var results []string
	for decoder := json.NewDecoder(input); decoder.More(); {
		var value any
		if err := decoder.Decode(&value); err != nil {
			return nil, err
		}

		values := parsed.Run(value)
		for result, ok := values.Next(); ok; result, ok = values.Next() {
			text, err := formatResult(result, raw)
			if err != nil {
				return nil, err
			}
			results = append(results, text)
		}
	}
	return results, nil
}

func formatResult(result any, raw bool) (string, error) {
	if err, ok := result.(error); ok {
		return "", err
	}
	if text, ok := result.(string); ok && raw {
		return text, nil
	}
	encoded, err := gojq.Marshal(result)
	return string(encoded), err
}
