version: v2
inputs:
  - directory: proto
    # Its Go code is in a module of its makers.
    exclude_paths: [proto/buf]
# Without "strategy: all", buf starts a plugin for each folder at once, and each of them compiles it.
plugins:
  - local: [go, tool, protoc-gen-go]
    out: proto/gen
    opt: paths=source_relative
    strategy: all
  - local: [go, tool, protoc-gen-connect-go]
    out: proto/gen
    opt: paths=source_relative
    strategy: all
  # The Python client; what only the server reads is left out.
  - local: [go, run, ./cmd/dev/pythongen]
    out: clients/python/src/granary_client
    strategy: all
    exclude_types: [buf.validate, granary.v1.permission, granary.v1.Permission, granary.v1.PermissionRole, granary.v1.PermissionScope]
