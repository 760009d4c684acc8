package embedded

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"sync"
	"sync/atomic"

	"modernc.org/sqlite"
)

// The driver allocates a new slice for each blob, so reading an index would create as much garbage as the index
// is large. The SQL function copy_out(ticket, blob) appends the blob to a reusable buffer instead.
var (
	copyTickets atomic.Int64
	copyBuffers sync.Map // ticket → *[]byte

	errNoBuffer = errors.New("copy_out: no such ticket, or no blob")
)

// registerCopyOut must be called before a connection is opened.
var registerCopyOut = sync.OnceValue(func() error {
	return sqlite.RegisterFunction("copy_out", &sqlite.FunctionImpl{
		NArgs:        2,
		VolatileArgs: true,
		Scalar: func(_ *sqlite.FunctionContext, args []driver.Value) (driver.Value, error) {
			ticket, _ := args[0].(int64)
			found, _ := copyBuffers.Load(ticket)
			to, known := found.(*[]byte)
			blob, isBlob := args[1].([]byte)
			if !known || !isBlob {
				return nil, errNoBuffer
			}
			*to = append(*to, blob...)
			return int64(len(blob)), nil
		},
	})
})

// copyOut runs a query whose last parameter is a ticket for copy_out. It returns buf with the copied bytes
// appended.
func (r *reader) copyOut(
	ctx context.Context,
	buf []byte,
	query string,
	args []any,
	scan func(*sql.Rows) error,
) ([]byte, error) {
	ticket := copyTickets.Add(1)
	copyBuffers.Store(ticket, &buf)
	defer copyBuffers.Delete(ticket)
	err := r.eachByKey(ctx, query, append(args, ticket), scan)
	return buf, err
}
