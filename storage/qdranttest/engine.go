package qdranttest

import (
	"bufio"
	"bytes"
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"strconv"
	"strings"
	"sync"
	"testing"

	qd "github.com/qdrant/go-client/qdrant"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"
)

// EngineVariable is the environment variable that names a directory with the Python package qdrant-edge-py,
// as "pip install --target" creates it.
const EngineVariable = "GRANARY_TEST_QDRANT_ENGINE"

// DefaultThresholdKB is Qdrant's default for indexing_threshold and full_scan_threshold.
const DefaultThresholdKB = 10_000

//go:embed engine.py
var engineScript string

// NewEngine starts a server whose points are stored and searched by Qdrant's own segment engine, with its HNSW
// graphs, payload indexes and optimizers. Collection settings and strict mode are those of the fake, and the
// optimizers run only in [Server.Optimize].
//
// The engine builds and uses a graph for more than thresholdKB of vectors. NewEngine skips the test unless
// [EngineVariable] is set.
func NewEngine(t testing.TB, thresholdKB int) *Server {
	t.Helper()
	packages := os.Getenv(EngineVariable)
	if packages == "" {
		t.Skipf("Qdrant's engine is not installed: %s is unset", EngineVariable)
	}

	cmd := exec.CommandContext(context.Background(),
		"python3", "-B", "-c", engineScript, t.TempDir(), strconv.Itoa(thresholdKB))
	cmd.Env = append(os.Environ(), "PYTHONPATH="+packages)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr

	stdin, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = stdin.Close() // ends the script
		if err := cmd.Wait(); err != nil {
			t.Errorf("Qdrant's engine: %v\n%s", err, &stderr)
		}
	})

	s := New(t, "")
	s.mu.Lock()
	defer s.mu.Unlock()
	s.thresholdKB = thresholdKB
	s.engine = &engine{requests: stdin, responses: bufio.NewReader(stdout)}
	return s
}

// engine is the connection to engine.py. A request is one line with the method and the message in protobuf's
// JSON. A response is one line with the message or an error.
type engine struct {
	mu        sync.Mutex
	requests  io.Writer
	responses *bufio.Reader
}

// handle sends requests for points to the engine. It lets the fake answer those for collections, and then
// repeats them in the engine.
func (e *engine) handle(ctx context.Context, fullMethod string, request any, fake grpc.UnaryHandler) (any, error) {
	method := strings.TrimPrefix(fullMethod, "/qdrant.")
	message := request.(proto.Message)

	if path.Dir(method) == "Points" {
		response := newPointsResponse(path.Base(method))
		return response, e.call(method, message, response)
	}

	response, err := fake(ctx, request)
	if err != nil {
		return nil, err
	}
	return response, e.call(method, message, &emptypb.Empty{})
}

func newPointsResponse(method string) proto.Message {
	switch method {
	case "Count":
		return &qd.CountResponse{}
	case "Facet":
		return &qd.FacetResponse{}
	case "Scroll":
		return &qd.ScrollResponse{}
	case "QueryBatch":
		return &qd.QueryBatchResponse{}
	}
	return &qd.PointsOperationResponse{}
}

func (e *engine) call(method string, request, response proto.Message) error {
	encoded, err := protojson.Marshal(request)
	if err != nil {
		return err
	}

	e.mu.Lock()
	defer e.mu.Unlock()
	if _, err := fmt.Fprintf(e.requests, "%s %s\n", method, encoded); err != nil {
		return err
	}
	line, err := e.responses.ReadBytes('\n')
	if err != nil {
		return err
	}

	var reply struct {
		Code     codes.Code
		Message  string
		Response json.RawMessage
	}
	if err := json.Unmarshal(line, &reply); err != nil {
		return err
	}
	if reply.Code != codes.OK {
		return status.Error(reply.Code, reply.Message)
	}
	return protojson.Unmarshal(reply.Response, response)
}
