package node_test

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"granary.dev/granary/cmd/internal/node"
)

func TestPortInUseIsReportedBeforeAnythingIsWritten(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	taken := l.Addr().String()
	data := filepath.Join(t.TempDir(), "data")
	shared := func(c *node.Config) {
		c.Store = "postgres://127.0.0.1:1/none" // never contacted, since the ports are checked first
		c.Cluster.Actors, c.Cluster.Gossip = "127.0.0.1:0", "127.0.0.1:0"
	}
	for flag, set := range map[string]func(*node.Config){
		"--listen":  func(c *node.Config) { c.Listen = taken },
		"--metrics": func(c *node.Config) { c.Metrics.Listen = taken },
		"--actors":  func(c *node.Config) { shared(c); c.Cluster.Actors = taken },
		"--gossip":  func(c *node.Config) { shared(c); c.Cluster.Gossip = taken },
	} {
		cfg := node.Config{Dev: true, Data: data, Listen: "127.0.0.1:0", Metrics: node.MetricsConfig{Listen: "none"}}
		set(&cfg)
		complete, err := cfg.Complete()
		if err != nil {
			t.Fatal(err)
		}
		_, err = node.Start(t.Context(), complete, io.Discard)
		if err == nil {
			t.Fatalf("%s: started on a port that is taken", flag)
		}
		who := "another process"
		if runtime.GOOS == "linux" {
			who = fmt.Sprintf("process %d (", os.Getpid())
		}
		for _, part := range []string{taken + " is in use by " + who, ", for example " + flag + " 127.0.0.1:"} {
			if !strings.Contains(err.Error(), part) {
				t.Errorf("%s: %q is missing in: %v", flag, part, err)
			}
		}
		if _, err := os.Stat(data); !os.IsNotExist(err) {
			t.Fatalf("%s: the data folder is there, %v", flag, err)
		}
	}
}
