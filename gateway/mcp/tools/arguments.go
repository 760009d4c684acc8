package tools

import (
	"context"
	"encoding/json"
	"maps"

	"github.com/google/jsonschema-go/jsonschema"
	"github.com/modelcontextprotocol/go-sdk/mcp"
)

// lenient removes from the calls of a tool what its schema would reject although real clients send it:
// arguments of their own, and null for optional ones. The published schema stays strict, because some
// models require that.
func lenient(tool string, schema *jsonschema.Schema) mcp.Middleware {
	return func(next mcp.MethodHandler) mcp.MethodHandler {
		return func(ctx context.Context, method string, req mcp.Request) (mcp.Result, error) {
			call, ok := req.(*mcp.CallToolRequest)
			var arguments map[string]json.RawMessage
			if ok && call.Params != nil && call.Params.Name == tool && json.Unmarshal(call.Params.Arguments, &arguments) == nil {
				maps.DeleteFunc(arguments, func(name string, value json.RawMessage) bool {
					return string(value) == "null" || schema.Properties[name] == nil && !narrows[name]
				})
				if cleaned, err := json.Marshal(arguments); err == nil && arguments != nil {
					call.Params.Arguments = cleaned
				}
			}
			return next(ctx, method, req)
		}
	}
}

// narrows lists arguments that are still rejected by a tool that lacks them. Ignoring one would
// silently search more than the caller asked for.
var narrows = map[string]bool{"knowledge_base": true, "filter": true, "filters": true}
