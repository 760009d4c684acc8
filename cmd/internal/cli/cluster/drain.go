package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	"granary.dev/granary/internal/domain/apierror"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// drainPoll is the polling interval of "drain --wait".
const drainPoll = 500 * time.Millisecond

func newDrainCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "drain NODE",
		Short: "Drain a node and remove it from the cluster",
		Long: `Moves the node's partitions to other nodes in steps, then removes the node from the cluster. Clients
see at most added latency. The drained node fails /ready, but keeps forwarding requests until you
stop it.

With --wait, the command first waits for any membership change in progress, and returns when the
node has left. --json prints the response, or with --wait the node's final state.`,
		Example: `  granary cluster drain n2
  granary cluster drain n2 --wait --server https://n1.example.com`,
		Args: cmdutil.ExactArgs("NODE"),
	}
	wait := cmd.Flags().Bool("wait", false, "wait until the node has left; exit with 1 if it dies instead")
	cmd.RunE = a.RunAsOperator(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		d := &drain{session: s, out: out, name: resource.NodeID(args[0])}
		if *wait {
			return d.runAndWait(ctx)
		}
		res, err := d.begin(ctx)
		return out.Show(res, err, func() { out.Printf("draining %s\n", d.name) })
	})
	return cmd
}

// drain tracks the removal of one node from the cluster.
type drain struct {
	session *cmdutil.Session
	out     *output.Printer
	name    string
	id      string // id of the incarnation that is being drained
	self    bool   // whether the drained node is the one that serves this command
	last    string // the last progress line printed
}

func (d *drain) begin(ctx context.Context) (*granaryv1.DrainNodeResponse, error) {
	return cmdutil.Call(
		ctx,
		d.session,
		d.session.Cluster.DrainNode,
		&granaryv1.DrainNodeRequest{Name: resource.NodePrefix + d.name},
	)
}

// runAndWait drains the node and watches it until it has left.
func (d *drain) runAndWait(ctx context.Context) error {
	node, _, err := d.fetchNode(ctx)
	if err != nil {
		return err
	}

	d.id, d.self = node.GetId(), node.GetSelf()
	if err := d.beginWhenSettled(ctx); err != nil {
		return err
	}

	for {
		node, left, err := d.fetchNode(ctx)
		switch {
		case err != nil && d.self && ctx.Err() == nil:
			return &cmdutil.Failure{
				Message: d.name + " was serving this command and stopped responding; ask another node whether it has left",
				Notes:   []string{"last seen: " + d.last, "granary cluster nodes --server URL"},
				Cause:   err,
			}
		case err != nil:
			return err
		case left:
			return d.reportOutcome(node)
		}
		d.progress(fmt.Sprintf("%s: %s, %d partitions, %d grains active", d.name, output.Enum(node.GetState()),
			node.GetPartitions(), node.GetActivations()))
		if err := d.session.Sleep(ctx, drainPoll); err != nil {
			return err
		}
	}
}

// beginWhenSettled starts the drain, retrying while another membership change is moving partitions.
func (d *drain) beginWhenSettled(ctx context.Context) error {
	for {
		_, err := d.begin(ctx)
		if cmdutil.ReasonOf(err) != apierror.ReasonClusterMoving {
			return err
		}
		d.progress("waiting for another membership change to finish")
		if err := d.session.Sleep(ctx, drainPoll); err != nil {
			return err
		}
	}
}

// progress prints text to standard error, unless it repeats the previous line.
func (d *drain) progress(text string) {
	if text != d.last {
		d.last = text
		d.out.Notef("%s", text)
	}
}

// fetchNode fetches the drained node, and reports whether it has left the cluster. Until d.id is known, it looks up
// the node's newest incarnation by name. It retries after a short loss of the connection.
func (d *drain) fetchNode(ctx context.Context) (found *granaryv1.Node, left bool, err error) {
	var all *granaryv1.ListNodesResponse
	err = d.session.Retry(ctx, func(ctx context.Context) error {
		var err error
		all, err = listNodes(ctx, d.session)
		return err
	})
	if err != nil {
		return nil, false, err
	}

	for _, n := range all.GetNodes() {
		switch {
		case d.id != "" && n.GetId() == d.id:
			found = n
		case d.id == "" && resource.NodeID(n.GetName()) == d.name && (found == nil || hasLeft(found)):
			found = n
		}
	}

	if found == nil && d.id == "" {
		return nil, false, &cmdutil.Failure{Reason: apierror.ReasonNodeNotFound, Message: "no such node: " + d.name}
	}

	// An incarnation that is no longer listed was replaced by a newer one with the same name.
	return found, found == nil || hasLeft(found), nil
}

// hasLeft reports whether a node is in a state in which it cannot own partitions.
func hasLeft(n *granaryv1.Node) bool {
	switch n.GetState() {
	case granaryv1.NodeState_NODE_STATE_LEFT,
		granaryv1.NodeState_NODE_STATE_DEAD,
		granaryv1.NodeState_NODE_STATE_ABSENT:
		return true
	}
	return false
}

// reportOutcome prints the outcome of the drain. node is nil if its incarnation is no longer listed.
func (d *drain) reportOutcome(node *granaryv1.Node) error {
	if node.GetState() == granaryv1.NodeState_NODE_STATE_DEAD {
		return &cmdutil.Failure{
			Message: d.name + " died before the drain finished; other nodes take over its partitions",
		}
	}
	if !d.out.JSON {
		d.out.Printf("%s has left\n", d.name)
		return nil
	}
	if node == nil {
		node = &granaryv1.Node{Name: resource.NodePrefix + d.name, Id: d.id, State: granaryv1.NodeState_NODE_STATE_LEFT}
	}
	return d.out.Message(node)
}
