package wire_test

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect/v2"
	"connectrpc.com/connect/v2/connectproto"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/gateway/openai/wire"
)

func refusal(t *testing.T, code connect.Code, reason string, wait time.Duration) error {
	t.Helper()
	info, err := connectproto.NewErrorDetail(&errdetails.ErrorInfo{Reason: reason})
	if err != nil {
		t.Fatal(err)
	}
	out := connect.NewError(code, "what is wrong").WithDetail(info)
	if wait > 0 {
		retry, err := connectproto.NewErrorDetail(&errdetails.RetryInfo{RetryDelay: durationpb.New(wait)})
		if err != nil {
			t.Fatal(err)
		}
		out = out.WithDetail(retry)
	}
	return out
}

func TestL1_ErrorsSayWhetherToComeBack(t *testing.T) {
	for _, c := range []struct {
		err                 error
		status              int
		kind, retry, waitMS string
	}{
		{refusal(t, connect.CodeNotFound, "KNOWLEDGE_BASE_NOT_FOUND", 0), 404, wire.TypeInvalid, "false", ""},
		{refusal(t, connect.CodeAlreadyExists, "DOCUMENT_DUPLICATE", 0), 409, wire.TypeInvalid, "false", ""},
		{refusal(t, connect.CodeResourceExhausted, "STORAGE_LIMIT", 0), 429, wire.TypeLimit, "false", ""},
		{refusal(t, connect.CodeResourceExhausted, "API_CALL_LIMIT", 40*time.Minute), 429, wire.TypeLimit, "false", ""},
		{refusal(t, connect.CodeResourceExhausted, "BUSY", 100*time.Millisecond), 429, wire.TypeLimit, "true", "100"},
		{refusal(t, connect.CodeUnavailable, "UNAVAILABLE", time.Second), 503, wire.TypeServer, "true", "1000"},
		{refusal(t, connect.CodeInvalidArgument, "UPLOAD_TOO_LARGE", 0), 413, wire.TypeInvalid, "false", ""},
		{errors.New("a secret"), 500, wire.TypeServer, "true", ""},
		{wire.Invalid("limit", "No."), 400, wire.TypeInvalid, "false", ""},
	} {
		w := httptest.NewRecorder()
		wire.Fail(w, c.err)
		var got struct {
			Error struct{ Message, Type, Code, Param string }
		}
		if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil {
			t.Fatal(err)
		}
		if w.Code != c.status || got.Error.Type != c.kind || w.Header().Get("X-Should-Retry") != c.retry ||
			w.Header().Get("Retry-After-Ms") != c.waitMS || strings.Contains(w.Body.String(), "secret") ||
			got.Error.Code == "" {
			t.Errorf("%v: %d %v %s", c.err, w.Code, w.Header(), w.Body)
		}
	}
}

func TestL1_BodiesThatAreWrongSayWhere(t *testing.T) {
	type request struct {
		Name  string `json:"name"`
		Limit int    `json:"limit"`
	}
	for body, want := range map[string]string{
		``: "", `{}`: "", ` {"name":"a"} `: "",
		`{"nam":"a"}`:                       "Unknown parameter: 'nam'.",
		`{"limit":"a"}`:                     "Invalid type for 'limit': got string.",
		`[]`:                                "The body must be a JSON object.",
		`{"name":}`:                         "The body is not valid JSON (at byte 9).",
		`{"name":"a"`:                       "The body is truncated or is not valid JSON.",
		`{"name":"a"}{}`:                    "The body must contain a single JSON value.",
		`{"name":"a"} more`:                 "The body must contain a single JSON value.",
		strings.Repeat(" ", wire.MaxBody+1): "The body is larger than 4194304 bytes.",
	} {
		r := httptest.NewRequest(http.MethodPost, "/v1/x", strings.NewReader(body))
		err := wire.Read(httptest.NewRecorder(), r, &request{})
		if got := message(err); got != want {
			t.Errorf("%.40q: %q, want %q", body, got, want)
		}
	}
	r := httptest.NewRequest(http.MethodPost, "/v1/x", strings.NewReader(`{"other":1,"limit":2}`))
	var got request
	if err := wire.ReadKnown(httptest.NewRecorder(), r, &got, wire.MaxBody); err != nil || got.Limit != 2 {
		t.Errorf("%v %+v", err, got)
	}
}

func message(err error) string {
	if err == nil {
		return ""
	}
	return wire.ErrorOf(err).Message
}
