package transport

import (
	"context"
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// databaseKey is the metadata key under which both sides of a connection name their database.
const databaseKey = "granary-database"

var errOtherDatabase = errors.New("the nodes use different databases, or one uses a copy of the other's")

// Database separates nodes that use different databases. A copy of a database has the addresses of the original's
// nodes, and often their certificates too.
type Database interface {
	// Token is equal on two nodes exactly if they use the same database.
	Token() string
	// AcceptsOlderNodes reports whether nodes of a release without tokens may be in the cluster.
	AcceptsOlderNodes() bool
	// IsUsedBy reports whether such a node, at addr, uses this database.
	IsUsedBy(ctx context.Context, addr string) (bool, error)
}

// checkCaller rejects a caller on another database, and returns the response header for any other.
func checkCaller(ctx context.Context, db Database) (metadata.MD, error) {
	if db == nil {
		return nil, nil
	}
	own, sent := db.Token(), metadata.ValueFromIncomingContext(ctx, databaseKey)
	if len(sent) == 0 && db.AcceptsOlderNodes() || len(sent) == 1 && sent[0] == own {
		return metadata.Pairs(databaseKey, own), nil
	}
	return nil, status.Error(codes.FailedPrecondition, errOtherDatabase.Error())
}

// checkGreeting rejects a server that has not checked this node's token, unless the database vouches for it.
func checkGreeting(ctx context.Context, db Database, addr string, header metadata.MD) error {
	if db == nil || len(header.Get(databaseKey)) > 0 {
		return nil
	}
	if db.AcceptsOlderNodes() {
		if same, err := db.IsUsedBy(ctx, addr); same || err != nil {
			return err
		}
	}
	return errOtherDatabase
}
