package gateway_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

func TestOversizedRequestsGetSmallErrors_O3(t *testing.T) {
	env := start(t)
	metadata := func(entries, keyLength int) string {
		var b strings.Builder
		for i := range entries {
			fmt.Fprintf(&b, `"%d%s":"v",`, i, strings.Repeat("k", keyLength))
		}
		return `{"spec":{"knowledgeBase":"kb","metadata":{` + b.String() + `"a":"v"}},"text":"x"}`
	}
	binary, err := proto.Marshal(&v1.CreateDocumentRequest{Spec: &v1.DocumentSpec{KnowledgeBase: "kb",
		Access: &v1.AccessRule{Deny: make([]string, 100_001)}}})
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct{ body, codec, want string }{
		"too many values in JSON":   {metadata(100_001, 0), "json", "more than 100000 fields"},
		"too many values in binary": {string(binary), "proto", "more than 100000 fields"},
		"many violations":           {metadata(2000, 70), "json", "spec.metadata"},
		"a long key":                {metadata(1, 200_000), "json", "the key "},
		"long vectors":              {`{"spec":{},"chunks":{"chunks":[{"vector": [` + strings.Repeat("1,", 100_001) + `1]}]}}`, "json", "spec.knowledge_base"},
		"objects as a vector":       {`{"vector":[` + strings.Repeat("{},", 100_001) + `1]}`, "json", "more than 100000 fields"},
		"commas in a text":          {`{"spec":{},"text":"\"` + strings.Repeat(",", 100_001) + `"}`, "json", "spec.knowledge_base"},
	} {
		res, body := env.do(http.MethodPost, granaryv1connect.DocumentServiceCreateDocumentProcedure, c.body,
			"Authorization", "Bearer "+env.token("admin"), "Content-Type", "application/"+c.codec)
		if res.StatusCode != http.StatusBadRequest || !strings.Contains(body, c.want) ||
			!strings.Contains(body, "REQUEST_INVALID") ||
			len(body) > 8<<10 {
			t.Errorf("%s: status %d, %d bytes: %.500s", name, res.StatusCode, len(body), body)
		}
	}
}
