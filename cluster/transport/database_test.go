package transport

import (
	"context"
	"errors"
	"testing"
	"time"

	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

type fixedDatabase struct {
	token           string
	older, vouching bool
}

func (d fixedDatabase) Token() string           { return d.token }
func (d fixedDatabase) AcceptsOlderNodes() bool { return d.older }
func (d fixedDatabase) IsUsedBy(context.Context, string) (bool, error) {
	return d.vouching, nil
}

type pingOnly struct{ Handler }

func (pingOnly) View() int64 { return 0 }
func (pingOnly) Ping(context.Context, *nodev1.PingRequest) (*nodev1.PingResponse, error) {
	return &nodev1.PingResponse{}, nil
}

// A nil Database behaves like a node of a release without tokens.
func TestNodesOnDifferentDatabasesDoNotConnect_O2(t *testing.T) {
	for name, c := range map[string]struct {
		client, server Database
		connects       bool
	}{
		"the same database":                 {fixedDatabase{token: "a"}, fixedDatabase{token: "a"}, true},
		"a copy":                            {fixedDatabase{"a", true, true}, fixedDatabase{"b", true, true}, false},
		"an older caller during an upgrade": {nil, fixedDatabase{token: "a", older: true}, true},
		"an older caller after the upgrade": {nil, fixedDatabase{token: "a"}, false},
		"an older server that renews here":  {fixedDatabase{"a", true, true}, nil, true},
		"an older server that does not":     {fixedDatabase{"a", true, false}, nil, false},
		"an older server after the upgrade": {fixedDatabase{"a", false, true}, nil, false},
	} {
		t.Run(name, func(t *testing.T) {
			server, err := Listen(t.Context(), "127.0.0.1:0", ServerConfig{Handler: pingOnly{}, Database: c.server})
			if err != nil {
				t.Fatal(err)
			}
			served := make(chan error)
			go func() { served <- server.Serve() }()
			client := NewClient(Config{Database: c.client, DialTimeout: time.Minute})
			_, err = client.Ping(t.Context(), server.Addr().String(), &nodev1.PingRequest{})
			if c.connects && err != nil || !c.connects && !errors.Is(err, ErrNotSent) {
				t.Errorf("ping: %v", err)
			}
			client.Close()
			if err := errors.Join(server.Stop(t.Context()), <-served); err != nil {
				t.Error(err)
			}
		})
	}
}
