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

// The driver gives each blob new memory, so that to read an index would make as much garbage as
// it is large. The SQL function copy_out(ticket, blob) appends a blob to a buffer instead.
var (
	copyTickets atomic.Int64
	copyBuffers sync.Map // ticket → *[]byte

	errNoBuffer = errors.New("copy_out: no such ticket, or no blob")
)

// registerCopyOut comes before connections are opened.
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

// copyOut runs a query whose last argument is a ticket for copy_out, and gives buf with what that appended.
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
