package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

// example is a sample call of a method, taken from docs/reference/api.md.
type example struct {
	Shell    string            // the message, quoted for a shell
	Messages []json.RawMessage // more than one for a client stream
	position int               // its position on the page
}

var (
	callLine  = regexp.MustCompile(`\bcall (\w+/\w+) ('.*)`)
	shellCode = regexp.MustCompile(`'"(\$\(?\w+).*?"'`)
)

// values replace the shell variables and command substitutions in the page's examples. The curl examples keep
// command substitutions for the shell to run.
var values = map[string]string{
	"$key":     "apiKeys/rmmte5szszkvxxe4",
	"$receipt": "erasureReceipts/0123456789abcdef0123456789abcdef",
	"$link":    "grni_dev_x4kq2mzt7bnw5hd3ry6cfa2plv_5f0c9e1a7b3d4c28",
	"$session": "grnm_dev_h6wd3zq5nkt2yb7rc4mxe2ajuf_9b2e4d7c1a6f3e80",
	"$id":      "c5xk2mzt7bnw4hd3ry6cfa2plv",
	"$item":    "5f0c9e1a7b3d4c289b2e4d7c",
	"$hook":    "webhooks/tqz5x7k2m4ab",
	"$file":    "files/file-0199c1f2a3b47c5d8e6f708192a3b4c5",
	"$(base64": "KLUv/SAAAQAA",
}

// readExamples returns the first example of each method in the page's Methods section.
func readExamples(page string) (map[string]example, error) {
	found := map[string]example{}
	_, list, _ := strings.Cut(page, "\n## Methods\n")
	for _, line := range callLine.FindAllStringSubmatch(list, -1) {
		if _, ok := found[line[1]]; ok {
			continue
		}
		e, unknown := example{position: len(found) + 1}, ""
		text := shellCode.ReplaceAllStringFunc(line[2], func(s string) string {
			name := shellCode.FindStringSubmatch(s)[1]
			if values[name] == "" {
				unknown = name
			}
			return values[name]
		})
		if unknown != "" {
			return nil, fmt.Errorf("the example of %s has %s, whose value is not known", line[1], unknown)
		}
		message, _, _ := strings.Cut(text[1:], "'")
		if e.Shell = "'" + message + "'"; strings.Contains(line[2], "$(") {
			e.Shell = line[2]
		}
		for d := json.NewDecoder(strings.NewReader(message)); ; {
			var m json.RawMessage
			err := d.Decode(&m)
			if errors.Is(err, io.EOF) {
				break
			}
			if err != nil {
				return nil, fmt.Errorf("the example of %s: %w", line[1], err)
			}
			e.Messages = append(e.Messages, m)
		}
		found[line[1]] = e
	}
	return found, nil
}

// check verifies that the example parses as the method's input message.
func (e example) check(input protoreflect.MessageDescriptor) error {
	for _, m := range e.Messages {
		if err := protojson.Unmarshal(m, dynamicpb.NewMessage(input)); err != nil {
			return err
		}
	}
	return nil
}

// lines returns the messages as newline-delimited JSON, the body of a client stream.
func (e example) lines() string {
	var out bytes.Buffer
	for _, m := range e.Messages {
		out.Write(m)
		out.WriteByte('\n')
	}
	return out.String()
}

// reason is an error reason, with its code and advice.
type reason struct{ Name, Code, Help string }

var (
	reasonRow = regexp.MustCompile("(?m)^\\| ((?:`[A-Z_]+`(?:, )?)+) \\| (\\w+) \\| (.*) \\|$")
	pageLink  = regexp.MustCompile(`\[([^\]]*)\]\([^)]*\)`)
)

// readReasons parses the tables of error reasons. It strips their links, whose targets servers do not serve.
func readReasons(page string) (all []reason) {
	_, tables, _ := strings.Cut(page, "\n### Reasons\n")
	tables, _, _ = strings.Cut(tables, "\n### ")
	for _, row := range reasonRow.FindAllStringSubmatch(tables, -1) {
		for name := range strings.SplitSeq(row[1], ", ") {
			all = append(all, reason{strings.Trim(name, "`"), row[2], pageLink.ReplaceAllString(row[3], "$1")})
		}
	}
	slices.SortFunc(all, func(a, b reason) int { return strings.Compare(a.Name, b.Name) })
	return all
}
