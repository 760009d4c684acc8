package answers

import (
	"cmp"
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/emptypb"

	"granary.dev/granary/gateway/inprocess"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/domain/chathistory"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// turnName is a request that names a turn.
type turnName interface {
	GetConversationId() string
	GetTurnId() string
}

// findTurn returns the key of one of the caller's turns, or "" if there is none.
func (s conversations) findTurn(ctx context.Context, name turnName) (chathistory.Turn, error) {
	owner, ok := s.historyOwner(ctx)
	if !ok {
		return "", nil
	}

	keys, err := s.history(ctx).Turns(ctx, owner, name.GetConversationId())
	at := slices.IndexFunc(keys, func(t chathistory.Turn) bool { return t.ID() == name.GetTurnId() })
	if at < 0 {
		return "", err
	}
	return keys[at], err
}

// readTurn returns a turn as the caller may read it, or nil if the key is empty or has expired.
func (s conversations) readTurn(ctx context.Context, key chathistory.Turn) (*v1.ConversationTurn, error) {
	if key == "" {
		return nil, nil
	}

	turns, _, err := s.readTurns(ctx, []chathistory.Turn{key})
	if len(turns) == 0 {
		return nil, err
	}
	return turns[0], err
}

// CancelTurn implements the service.
func (s conversations) CancelTurn(ctx context.Context, req *v1.CancelTurnRequest) (*emptypb.Empty, error) {
	key, err := s.findTurn(ctx, req)
	if key == "" || err != nil {
		return &emptypb.Empty{}, err
	}
	return &emptypb.Empty{}, s.history(ctx).Cancel(ctx, key)
}

// WatchTurn implements the service. It polls the store, because the answer may run on any node.
func (s conversations) WatchTurn(
	ctx context.Context,
	req *v1.WatchTurnRequest,
	stream granaryv1connect.ConversationServiceWatchTurnServerStream,
) error {
	client := rpc.ConnectionOf(ctx)
	if _, _, _, ok := inprocess.Caller(ctx); ok {
		client = rpc.Connection{} // the adapter manages its connection's deadlines
	}
	client.Streaming()

	release, err := s.turnWatches.acquire(ctx)
	if err != nil {
		return err
	}
	defer release()

	key, err := s.findTurn(ctx, req)
	if err != nil {
		return err
	}
	if key == "" {
		return conversationNotFound()
	}

	for shown := ""; ; {
		turn, err := s.readTurn(ctx, key)
		if err != nil {
			return err
		}
		if turn == nil {
			return conversationNotFound()
		}
		if !turn.GetInProgress() {
			owner, _ := s.historyOwner(ctx)
			keys, err := s.history(ctx).Turns(ctx, owner, req.GetConversationId())
			if err = cmp.Or(err, s.showAttachments(ctx, keys, turn)); err != nil {
				return err
			}
		}

		err = client.Send(func() error { return stream.Send(&v1.WatchTurnResponse{Turn: turn}) })
		if err != nil || !turn.GetInProgress() {
			return err
		}
		if shown, err = s.awaitChange(ctx, key, shown); err != nil {
			return err
		}
	}
}

// awaitChange returns the stored answer of a turn once it differs from known, or the turn has ended. It also returns
// when a heartbeat is due, because proxies close idle connections.
func (s conversations) awaitChange(ctx context.Context, key chathistory.Turn, known string) (string, error) {
	for began := time.Now(); ; {
		if err := ctxtime.Sleep(ctx, turnPollInterval); err != nil {
			return "", err
		}
		if err := s.Auth.Reauthenticate(ctx); err != nil {
			return "", err
		}

		inProgress, err := s.history(ctx).InProgress(ctx, key)
		if err != nil {
			return "", err
		}
		answer, err := s.history(ctx).Answer(ctx, key)
		if err != nil || !inProgress || answer != known || time.Since(began) >= queueHeartbeat {
			return answer, err
		}
	}
}
