package chat

import (
	"encoding/json"
	"testing"

	"granary.dev/granary/gateway/openai/wire"
)

// L1: a client that forces a function call would mistake prose for an empty result.
func TestAForcedFunctionIsRefused_L1(t *testing.T) {
	for field, wantParam := range map[string]string{
		`"tool_choice":"required"`: "tool_choice",
		`"tool_choice":"any"`:      "tool_choice",
		`"tool_choice":{"type":"function","function":{"name":"Payday"}}`:             "tool_choice",
		`"tool_choice":{"type":"allowed_tools","allowed_tools":{"mode":"required"}}`: "tool_choice",
		`"function_call":{"name":"Payday"}`:                                          "function_call",

		`"tools":[{"type":"function","function":{"name":"Payday"}}]`:             "",
		`"tool_choice":{"type":"allowed_tools","allowed_tools":{"mode":"auto"}}`: "",
		`"tool_choice":"auto"`:   "",
		`"tool_choice":"none"`:   "",
		`"tool_choice":null`:     "",
		`"function_call":"auto"`: "",
	} {
		var r request
		body := `{"model":"k","messages":[{"role":"user","content":"When?"}],` + field + `}`
		if err := json.Unmarshal([]byte(body), &r); err != nil {
			t.Fatal(err)
		}

		switch _, err := r.question(nil); {
		case err == nil && wantParam != "":
			t.Errorf("%s is ignored", field)
		case err != nil && (wantParam == "" || wire.ErrorOf(err).Param != wantParam):
			t.Errorf("%s: %v", field, err)
		}
	}
}
