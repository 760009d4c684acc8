package client

import (
	"context"
	"fmt"
	"slices"
	"time"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// CreateConnector tests the connection to a source and adds a connector for it. It requires the admin role.
func (k *KB) CreateConnector(ctx context.Context, id string, c *granaryv1.Connector) (*granaryv1.Connector, error) {
	answer, err := Call(ctx, granaryv1connect.NewConnectorServiceClient(k.client.conn).CreateConnector,
		&granaryv1.CreateConnectorRequest{Parent: k.ID, ConnectorId: id, Connector: c})
	return answer.GetConnector(), err
}

// RunConnector syncs a connector, and returns the run once it has ended. Check its Error and FailedCount. Its
// documents may still be processing. force confirms the deletion of most documents.
func (k *KB) RunConnector(ctx context.Context, id string, force bool) (*granaryv1.ConnectorRun, error) {
	const poll = 500 * time.Millisecond
	service, name := granaryv1connect.NewConnectorServiceClient(k.client.conn), "knowledgeBases/"+k.ID+"/connectors/"+id
	begun, err := Call(ctx, service.RunConnector, &granaryv1.RunConnectorRequest{Name: name, Force: force})
	if err != nil {
		return nil, err
	}
	run := begun.GetRun()
	for run.GetEndTime() == nil {
		if err := sleep(ctx, poll); err != nil {
			return nil, err
		}
		list, err := Call(ctx, service.ListConnectorRuns, &granaryv1.ListConnectorRunsRequest{Parent: name})
		if err != nil {
			return nil, err
		}
		at := slices.IndexFunc(list.GetRuns(), func(r *granaryv1.ConnectorRun) bool {
			return r.GetNumber() == run.GetNumber()
		})
		if at < 0 {
			return nil, fmt.Errorf("client: run %d is no longer in the history of %s", run.GetNumber(), name)
		}
		run = list.GetRuns()[at]
	}
	return run, nil
}
