package cli

import (
	"context"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// oneConnector stores the exclude patterns of a connector.
type oneConnector struct {
	granaryv1connect.UnimplementedConnectorServiceHandler
	exclude []string
}

func (c *oneConnector) GetConnector(
	context.Context,
	*granaryv1.GetConnectorRequest,
) (*granaryv1.GetConnectorResponse, error) {
	return &granaryv1.GetConnectorResponse{Connector: &granaryv1.Connector{Exclude: c.exclude}}, nil
}

func (c *oneConnector) UpdateConnector(
	_ context.Context,
	r *granaryv1.UpdateConnectorRequest,
) (*granaryv1.UpdateConnectorResponse, error) {
	c.exclude = r.GetConnector().GetExclude()
	return &granaryv1.UpdateConnectorResponse{}, nil
}

func TestDeletingAConnectorsDocumentWarnsOrExcludesIt_M4(t *testing.T) {
	connector := &oneConnector{exclude: []string{"*.tmp"}}
	f := &fake{connectors: connector, answer: func(req proto.Message) (proto.Message, error) {
		if _, ok := req.(*granaryv1.GetDocumentRequest); ok {
			return &granaryv1.GetDocumentResponse{
				Document: &granaryv1.Document{
					DisplayName: "hr/[draft] pay.md",
					Connector:   "knowledgeBases/handbook/connectors/files",
				},
			}, nil
		}
		return script(req)
	}}
	url := f.serve(t, false)
	wantContains(t, granary(t, url, testEnv{}, "doc", "delete", "handbook", "a").stderr,
		"connector files adds this document again", "--exclude")
	r := granary(t, url, testEnv{}, "doc", "delete", "handbook", "a", "--exclude")
	if r.stderr != "" || !slices.Equal(connector.exclude, []string{"*.tmp", `/hr/\[draft] pay.md`}) {
		t.Errorf("the connector excludes %q: %s", connector.exclude, r.stderr)
	}
}
