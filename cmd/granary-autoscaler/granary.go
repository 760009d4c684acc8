package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"
)

// granary is a client of a Granary cluster's operator API.
type granary struct {
	server, tokenFile string
	client            *http.Client
}

const (
	callTime  = 10 * time.Second
	maxAnswer = 8 << 20
)

func newGranary(c config) (*granary, error) {
	t := http.DefaultTransport.(*http.Transport).Clone()
	if c.caFile != "" {
		pem, err := os.ReadFile(c.caFile)
		if err != nil {
			return nil, fmt.Errorf("--ca-file: %w", err)
		}
		t.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}
		if !t.TLSClientConfig.RootCAs.AppendCertsFromPEM(pem) {
			return nil, errors.New("--ca-file: no certificate found")
		}
	}

	return &granary{server: c.server, tokenFile: c.tokenFile, client: &http.Client{
		Transport: t,
		Timeout:   callTime,
		// The API never redirects, and following a redirect could send the token to another host.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}, nil
}

// size is what only the autoscaler knows about a group, and sends with its request for a plan.
type size struct {
	Group        group  `json:"group"`
	Instances    int    `json:"instances,omitempty"`
	Least        int    `json:"minInstances,omitempty"`
	Most         int    `json:"maxInstances,omitempty"`
	UnchangedFor string `json:"unchangedFor,omitempty"`
}

// decision is the recommended number of instances for a group.
type decision struct {
	Group      group    `json:"group"`
	Instances  int      `json:"instances"`
	Target     int      `json:"targetInstances"`
	SharedWith group    `json:"sharedWith"`
	Reasons    []reason `json:"reasons"`
}

type reason struct {
	Reason  string `json:"reason"`
	Message string `json:"message"`
}

func (d decision) why() string {
	all := make([]string, len(d.Reasons))
	for i, r := range d.Reasons {
		all[i] = r.Reason + ": " + r.Message
	}
	return strings.Join(all, "; ")
}

// plan fetches the scaling plan.
func (g *granary) plan(ctx context.Context, sizes []size) ([]decision, error) {
	var out struct {
		Decisions []decision `json:"decisions"`
	}
	err := g.call(ctx, "GetScalingPlan", map[string]any{"sizes": sizes}, &out)
	return out.Decisions, err
}

// The node states that matter when scaling down.
const (
	live     = "NODE_STATE_LIVE"
	left     = "NODE_STATE_LEFT"
	joining  = "NODE_STATE_JOINING"
	draining = "NODE_STATE_DRAINING"
)

// node is a node's membership state. alive reports whether gossip sees its process.
type node struct {
	state string
	alive bool
}

// nodes returns all nodes, by name.
func (g *granary) nodes(ctx context.Context) (map[string]node, error) {
	all := make(map[string]node)
	for page := ""; ; {
		var out struct {
			Nodes []struct {
				Name   string `json:"name"`
				State  string `json:"state"`
				Gossip string `json:"gossip"`
			} `json:"nodes"`
			Next string `json:"nextPageToken"`
		}
		if err := g.call(ctx, "ListNodes", map[string]any{"pageSize": 1000, "pageToken": page}, &out); err != nil {
			return nil, err
		}
		for _, n := range out.Nodes {
			all[strings.TrimPrefix(n.Name, "nodes/")] = node{n.State, n.Gossip == "GOSSIP_STATE_ALIVE"}
		}
		if page = out.Next; page == "" {
			return all, nil
		}
	}
}

// drain starts moving a node's partitions to other nodes.
func (g *granary) drain(ctx context.Context, name string) error {
	return g.call(ctx, "DrainNode", map[string]any{"name": name}, &struct{}{})
}

// call makes a Connect RPC as a plain JSON POST. The generated client would make this module depend on all of
// Granary's.
func (g *granary) call(ctx context.Context, method string, in, out any) error {
	token, err := os.ReadFile(g.tokenFile)
	if err != nil {
		return fmt.Errorf("read token: %w", err)
	}
	body, err := json.Marshal(in)
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(
		ctx,
		http.MethodPost,
		g.server+"/granary.v1.ClusterService/"+method,
		bytes.NewReader(body),
	)
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	res, err := g.client.Do(req)
	if err != nil {
		return fmt.Errorf("granary: %w", err)
	}
	defer func() { _ = res.Body.Close() }()
	raw, err := io.ReadAll(io.LimitReader(res.Body, maxAnswer))
	if err != nil {
		return fmt.Errorf("granary: %s: %w", method, err)
	}
	if res.StatusCode != http.StatusOK {
		var e struct {
			Code    string `json:"code"`
			Message string `json:"message"`
		}
		if json.Unmarshal(raw, &e) != nil || e.Code == "" {
			return fmt.Errorf("granary: %s: %s; check --server", method, res.Status)
		}
		return fmt.Errorf("granary: %s: %s: %s", method, e.Code, e.Message)
	}
	if err := json.Unmarshal(raw, out); err != nil {
		return fmt.Errorf("granary: %s: %w", method, err)
	}
	return nil
}
