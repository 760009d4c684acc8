package node_test

import (
	"archive/tar"
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/klauspost/compress/zstd"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// send makes a request, and returns the status and the JSON values of the response. It reads a Connect stream
// until its end, or until the last event of the history.
func (env *tenantEnv) send(method, path, contentType string, body []byte, authorization string) (values []any) {
	env.Helper()
	req := ok(http.NewRequestWithContext(env.Context(), method, env.w.base+path, bytes.NewReader(body)))(env.T)
	req.Header = http.Header{
		"Content-Type":    {contentType},
		"Authorization":   {authorization},
		"X-Request-Id":    {"matrix"},
		"Accept":          {"application/json, text/event-stream"},
		"Accept-Encoding": {"identity"},
	}
	res := ok(env.w.http1.Do(req))(env.T)
	defer func() { _ = res.Body.Close() }()
	values = []any{res.Status}
	if res.Header.Get("Content-Type") != "application/connect+json" {
		for line := range strings.Lines(compactJSON(ok(io.ReadAll(res.Body))(env.T))) {
			values = append(values, parseJSON([]byte(strings.TrimPrefix(line, "data: "))))
		}
		return values
	}
	for head := make([]byte, 5); ; {
		if _, err := io.ReadFull(res.Body, head); err != nil {
			return values
		}
		frame := ok(io.ReadAll(io.LimitReader(res.Body, int64(binary.BigEndian.Uint32(head[1:])))))(env.T)
		if message, _ := parseJSON(frame).(map[string]any); message["heartbeat"] == nil { // heartbeats depend on timing
			values = append(values, message)
		}
		if strings.HasSuffix(path, "/WatchEvents") && bytes.Contains(frame, []byte("/documents/last")) {
			return values
		}
	}
}

func compactJSON(text []byte) string {
	var b bytes.Buffer
	if json.Compact(&b, text) != nil {
		return string(text)
	}
	return b.String()
}

func parseJSON(text []byte) (v any) {
	if json.Unmarshal(text, &v) != nil {
		return string(text)
	}
	return v
}

// callJSON calls a method over Connect with JSON. It unpacks the archive of a knowledge base.
func (env *tenantEnv) callJSON(
	rpc protoreflect.MethodDescriptor,
	authorization string,
	messages []proto.Message,
) []any {
	env.Helper()
	contentType, body := "application/json", ok(protojson.Marshal(messages[0]))(env.T)
	if rpc.IsStreamingClient() || rpc.IsStreamingServer() {
		contentType, body = "application/connect+json", nil
		for _, m := range messages {
			text := ok(protojson.Marshal(m))(env.T)
			body = append(binary.BigEndian.AppendUint32(append(body, 0), uint32(len(text))), text...)
		}
	}
	values := env.send(
		http.MethodPost,
		fmt.Sprintf("/%s/%s", rpc.Parent().FullName(), rpc.Name()),
		contentType,
		body,
		authorization,
	)
	var data []byte
	values = slices.DeleteFunc(values, func(v any) bool {
		message, _ := v.(map[string]any)
		piece, isData := message["data"].(string)
		data = append(data, ok(base64.StdEncoding.DecodeString(piece))(env.T)...)
		return isData
	})
	if rpc.Name() == "ExportKnowledgeBase" && len(data) > 0 {
		return append(values, env.unpack(data)...)
	}
	return append(values, string(data))
}

func (env *tenantEnv) unpack(archive []byte) (values []any) {
	env.Helper()
	z := ok(zstd.NewReader(bytes.NewReader(archive), zstd.WithDecoderConcurrency(1)))(env.T)
	defer z.Close()
	for files := tar.NewReader(z); ; {
		h, err := files.Next()
		if err == io.EOF {
			return values
		}
		values = append(values, ok(h, err)(env.T).Name)
		for line := range strings.Lines(compactJSON(ok(io.ReadAll(files))(env.T))) {
			values = append(values, parseJSON([]byte(line)))
		}
	}
}

var (
	// incomparable matches the fields that differ between any two tenants, or that docs/concepts/permissions.md lists
	// as inferable: times, random ids, revisions, timings, and hashes over them.
	incomparable = regexp.MustCompile(
		`(?i)^(.*time|.*_at|created|.*revision|uid|etag|requestId|resumeToken|uploadToken|took|.*duration|meanLatency|` +
			`entries|sessions|turnId|waitReason|hours|days)$`,
	)
	randomID = regexp.MustCompile(
		`[0-9a-f]{8}-[0-9a-f-]{27}|(file|chatcmpl)-[\w-]+|webhooks/[\w/-]+|erasureReceipts/\w+|upload_[\w.-]{20,}|part_[\w.-]{20,}|\d{4}-\d\d-\d\dT[\d:.]+Z|vs_[0-9a-z-]{20,}|grn[sp]_[\w.-]+|apiKeys/\w+`,
	)

	isIncomparable = memoize(incomparable.MatchString)
	maskIDs        = memoize(func(s string) string { return randomID.ReplaceAllString(s, "ID") })
)

// memoize caches the results of f. Responses repeat their strings, and regexp is slow under the race detector.
func memoize[T any](f func(string) T) func(string) T {
	var results sync.Map
	return func(s string) T {
		result, ok := results.Load(s)
		if !ok {
			result, _ = results.LoadOrStore(s, f(s))
		}
		return result.(T)
	}
}

// comparable returns what must be equal in both tenants.
func (env *tenantEnv) comparable(v any) any {
	switch v := v.(type) {
	case string:
		if inner, isObject := parseJSON([]byte(v)).(map[string]any); isObject { // the text of an MCP result
			return env.comparable(inner)
		}
		return maskIDs(strings.ReplaceAll(v, env.tenant, "TENANT"))
	case []any:
		var out []any
		for _, item := range v {
			if !isSharedQuota(item) && !isVectorStore(item) {
				out = append(out, env.comparable(item))
			}
		}
		return out
	case map[string]any:
		return env.comparableFields(v)
	}
	return v
}

func (env *tenantEnv) comparableFields(fields map[string]any) map[string]any {
	out := make(map[string]any)
	for name, value := range fields {
		switch {
		case name == "nextPageToken":
			out[name] = "TOKEN"
		case name == "envelope":
			out[name] = "SIGNED"
		case name == "value" && fields["debug"] != nil: // the same error detail in binary, with its map in random order
		case name == "steps": // whether a query's embedding was cached depends on timing
			out[name] = slices.DeleteFunc(env.comparable(value).([]any), func(s any) bool {
				return s.(map[string]any)["name"] == "embed"
			})
		case !isIncomparable(name):
			out[name] = env.comparable(value)
		}
	}
	return out
}

// isSharedQuota reports whether a line of a usage report is a total of the tenant.
func isSharedQuota(v any) bool {
	line, _ := v.(map[string]any)
	return line["metric"] != nil && line["knowledgeBase"] == nil
}

var generatedName = regexp.MustCompile(`^knowledgeBases/[a-z0-9]{24}$`)

// isVectorStore reports whether v is a knowledge base that the OpenAI API created. Its place in a list is random.
func isVectorStore(v any) bool {
	fields, _ := v.(map[string]any)
	name, _ := fields["name"].(string)
	return generatedName.MatchString(name)
}

// firstDifference shows where the JSON forms of two values begin to differ. It returns "" if they do not.
func firstDifference(a, b any) string {
	left, _ := json.Marshal(a)
	right, _ := json.Marshal(b)
	if bytes.Equal(left, right) {
		return ""
	}
	at := 0
	for at < min(len(left), len(right)) && left[at] == right[at] {
		at++
	}
	from := max(0, at-120)
	return fmt.Sprintf("- %.300s\n+ %.300s", left[from:], right[from:])
}
