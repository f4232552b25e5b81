package sqldriver

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"ptwopdb/ptwop"
)

const (
	pageRows      = 100_000          // The daemon also ends a page after 4 MiB.
	cursorRefresh = 10 * time.Second // The daemon closes a cursor that is idle for 20 s or 60 s.
)

// rows holds one page of a result, and fetches the others through a cursor.
type rows struct {
	ctx            context.Context
	conn           *conn
	columns, types []string
	page           [][]any
	more           bool
	cursor         string
	fetched        time.Time
}

func newRows(ctx context.Context, c *conn, columns []string, declared []*string) *rows {
	r := &rows{ctx: ctx, conn: c, columns: columns, types: make([]string, len(columns))}
	for i := range min(len(columns), len(declared)) {
		if declared[i] != nil {
			name, _, _ := strings.Cut(*declared[i], "(")
			r.types[i] = strings.ToUpper(strings.TrimSpace(name))
		}
	}
	return r
}

func (r *rows) add(page ptwop.QueryNextResult) error {
	r.page, r.more, r.cursor, r.fetched = append(r.page, page.Rows...), page.More, page.Cursor, time.Now()
	if len(page.Omitted) > 0 {
		r.Close()
		return fmt.Errorf("ptwop: the result would be incomplete, because these partitions are unreachable: %q", page.Omitted)
	}
	return nil
}

func (r *rows) Columns() []string                       { return r.columns }
func (r *rows) ColumnTypeDatabaseTypeName(i int) string { return r.types[i] }

func (r *rows) Next(into []driver.Value) error {
	for r.cursor != "" && (len(r.page) == 0 || time.Since(r.fetched) > cursorRefresh) {
		params := ptwop.QueryNextParams{Cursor: r.cursor, Limit: pageRows, TimeoutMs: timeoutMs(r.ctx)}
		if len(r.page) > 0 {
			params.Limit = 1 // Only keep the cursor open for a slow reader.
		}
		page, err := r.conn.client.Query.Next(r.ctx, params)
		if err == nil {
			err = r.add(page)
		}
		if err != nil {
			return err
		}
	}
	if len(r.page) == 0 && r.more {
		return errors.New("ptwop: the statement has run, but its result exceeds one response; run it in a transaction to get all rows")
	} else if len(r.page) == 0 {
		return io.EOF
	}
	for i, value := range r.page[0][:min(len(into), len(r.page[0]))] {
		into[i] = fromColumn(value, r.types[i], r.conn.location)
	}
	r.page = r.page[1:]
	return nil
}

func (r *rows) Close() error {
	if r.cursor != "" {
		ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
		defer cancel()
		r.conn.client.Query.Close(ctx, ptwop.QueryCloseParams{Cursor: r.cursor})
		r.cursor = ""
	}
	return nil
}
