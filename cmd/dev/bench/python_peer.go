package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"granary.dev/granary/internal/testkit/childproc"
)

// LanceDB's vector indexes. Both quantize the vectors to one byte per dimension, as Granary does.
const (
	indexIVF  = "IVF_SQ"
	indexHNSW = "HNSW"
)

// pythonPeer is the process of a script in tools/peers. lancedb_peer.py describes the protocol.
type pythonPeer struct {
	synthetic *syntheticEmbedder
	in        *json.Encoder
	out       *json.Decoder
	stop      func() error // ends the process, and leaves its files to the next one
}

type peerRequest struct {
	Action   string              `json:"action"`
	Texts    []string            `json:"texts"`
	Vectors  [][dims]int32       `json:"vectors"` // of Texts; set by ask
	Metadata []map[string]string `json:"metadata"`
	Index    string              `json:"index"`
	Column   string              `json:"column"`
	Filter   string              `json:"filter"`
	Table    string              `json:"table"`
}

type peerResponse struct {
	CPU   time.Duration `json:"cpu"`
	Texts []string      `json:"texts"`
	Bytes int64         `json:"bytes"`
}

// startPeer starts a peer whose files are removed at the end of the run.
func (e *env) startPeer(ctx context.Context, python, name string) (*pythonPeer, error) {
	dir := filepath.Join(e.dir, name)
	e.onExit(func() error { return os.RemoveAll(dir) })
	return e.startPeerIn(ctx, python, name, dir)
}

// startPeerIn starts a peer that leaves its files in dir.
func (e *env) startPeerIn(ctx context.Context, python, name, dir string) (*pythonPeer, error) {
	cmd := exec.CommandContext(ctx, python, "tools/peers/"+name+"_peer.py", dir)
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = childproc.Attributes(syscall.SIGKILL)
	cmd.Env = append(os.Environ(), "LANCEDB_LOG=error") // it warns twice for each query that selects columns

	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		return nil, err
	}

	stop := sync.OnceValue(func() error { return errors.Join(in.Close(), cmd.Wait()) })
	e.onExit(stop)
	return &pythonPeer{synthetic: e.synthetic, in: json.NewEncoder(in), out: json.NewDecoder(out), stop: stop}, nil
}

// ask sends a request with the vectors of its texts, and waits for the response.
func (p *pythonPeer) ask(req peerRequest) (res peerResponse, err error) {
	req.Vectors = make([][dims]int32, len(req.Texts))
	for i, text := range req.Texts {
		req.Vectors[i] = p.synthetic.of(text)
	}

	if err := p.in.Encode(req); err != nil {
		return res, err
	}
	if err := p.out.Decode(&res); err != nil {
		return res, fmt.Errorf("read the response of the peer: %w", err)
	}
	return res, nil
}
