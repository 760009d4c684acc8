package gateway_test

import (
	"net/http"
	"testing"

	"granary.dev/granary/gateway"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestBatchChangeIsRejectedIfAmbiguousOrTheDiskIsFull_J1(t *testing.T) {
	env := start(t, func(c *gateway.Config) { c.Full = func() bool { return true } })
	env.grains.answer(
		&nodev1.KnowledgeBaseReply{
			Result: &nodev1.KnowledgeBaseReply_Changed{Changed: &v1.BatchChangeDocumentsResponse{}},
		},
	)
	const remove, own, other = `"action":"DOCUMENT_ACTION_DELETE",`, `["knowledgeBases/handbook/documents/d1"]`, `["knowledgeBases/other/documents/d1"]`
	for fields, want := range map[string]int{
		remove + `"filter":{}`:                                 http.StatusOK,
		remove + `"names":` + own:                              http.StatusOK,
		remove + `"names":[]`:                                  http.StatusBadRequest,
		remove + `"names":` + other:                            http.StatusBadRequest,
		remove + `"filter":{},"names":` + own:                  http.StatusBadRequest,
		remove + `"filter":{"exceptNames":` + other + `}`:      http.StatusBadRequest,
		remove + `"filter":{},"removeMetadata":["a"]`:          http.StatusBadRequest,
		`"filter":{}`:                                          http.StatusBadRequest,
		`"filter":{},"action":"DOCUMENT_ACTION_EDIT_METADATA"`: http.StatusBadRequest,
		`"filter":{},"action":"DOCUMENT_ACTION_RETRY"`:         http.StatusTooManyRequests,
		// A misspelled field must not become a filter that matches everything.
		remove + `"filter":{"state":["DOCUMENT_STATE_FAILED"]}`: http.StatusBadRequest,
		remove + `"filter":{"states":["BROKEN"]}`:               http.StatusBadRequest,
	} {
		res, body := env.post(
			env.token("editor"),
			"/granary.v1.DocumentService/BatchChangeDocuments",
			`{"parent":"handbook",`+fields+`}`,
		)
		if res.StatusCode != want {
			t.Errorf("%s: %d %s, want %d", fields, res.StatusCode, body, want)
		}
	}
}
