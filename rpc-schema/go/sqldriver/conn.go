package sqldriver

import (
	"context"
	"database/sql/driver"
	"errors"
	"sync"
	"time"

	"ptwopdb/ptwop"
)

// conn never returns driver.ErrBadConn. Its client reconnects, and database/sql would repeat a
// write without the idempotency key.
type conn struct {
	*connector
	client    *ptwop.Client
	session   *ptwop.Session // SQLite's per-connection state, which travels with the requests.
	tx        *tx            // The open transaction, if any.
	releasing sync.WaitGroup // Rollbacks that run in the background.
}

// exec has the daemon stop the statements if ctx ends, which closes the call's socket.
func (c *conn) exec(ctx context.Context, params ptwop.SQLExecParams) (ptwop.SQLExecResult, error) {
	params.CancelOnClose = true
	return c.client.SQL.Exec(ctx, params)
}

func (c *conn) Close() error {
	if c.tx != nil {
		c.tx.Rollback()
	}
	c.releasing.Wait() // Closing the client would cancel them, and leave the lock held.
	return c.client.Close()
}

func (c *conn) Ping(ctx context.Context) error {
	_, err := c.ExecContext(ctx, "SELECT 1", nil)
	return err
}

func (c *conn) ExecContext(ctx context.Context, script string, args []driver.NamedValue) (driver.Result, error) {
	rows, changed, err := c.run(ctx, script, args)
	if err != nil {
		return nil, err
	}
	rows.Close()
	done := result{changed: changed}
	if c.session != nil && c.session.LastInsertRowid != nil {
		done.lastID = *c.session.LastInsertRowid
	}
	return done, nil
}

func (c *conn) QueryContext(ctx context.Context, script string, args []driver.NamedValue) (driver.Rows, error) {
	rows, _, err := c.run(ctx, script, args)
	if err != nil {
		return nil, err
	}
	return rows, nil
}

// run returns the rows of the script's last statement, and how many rows the script has changed.
func (c *conn) run(ctx context.Context, script string, args []driver.NamedValue) (*rows, int64, error) {
	statements := parse(script)
	bound, err := bind(statements, args)
	if err != nil || len(statements) == 0 {
		return &rows{}, 0, err
	}
	if c.tx == nil && len(statements) == 1 && statements[0].isReadOnly() {
		rows, err := c.query(ctx, bound[0])
		return rows, 0, err
	}
	if c.tx == nil && hasVerb(statements, "savepoint") && !hasVerb(statements, "release") {
		return nil, 0, errors.New("ptwop: the savepoint was not set, and nothing was run; set it within a transaction from BeginTx")
	}
	if c.tx != nil {
		return c.runInTx(ctx, statements, bound)
	}
	return c.send(ctx, statements, bound)
}

// runInTx may send a script in parts. In a transaction, a script is not atomic anyway.
func (c *conn) runInTx(ctx context.Context, statements []statement, bound []ptwop.SQLExecStatements) (*rows, int64, error) {
	var total int64
	for {
		count := c.tx.keys.nextPart(statements)
		rows, changed, err := c.send(ctx, statements[:count], bound[:count])
		if err != nil {
			return nil, 0, err
		}
		c.session.ForeignKeys = c.tx.keys.after(statements[count-1], c.session.ForeignKeys)
		total, statements, bound = total+changed, statements[count:], bound[count:]
		if len(statements) == 0 {
			return rows, total, nil
		}
		rows.Close()
	}
}

// send runs statements in one sql.exec, and returns what run does.
func (c *conn) send(ctx context.Context, statements []statement, bound []ptwop.SQLExecStatements) (_ *rows, changed int64, err error) {
	params := ptwop.SQLExecParams{Channel: c.channel, Statements: bound, Session: c.session, TimeoutMs: timeoutMs(ctx)}
	var reply ptwop.SQLExecResult
	if c.tx != nil {
		reply, err = c.tx.exec(ctx, statements, params)
	} else {
		params.Partition, params.Split, params.Migration = c.partition, c.split, c.migration
		params.BusyTimeoutMs = c.busyTimeout.Milliseconds()
		reply, err = c.exec(ctx, params)
	}
	if err != nil {
		var refusal *ptwop.Error
		if c.session != nil && errors.As(err, &refusal) && refusal.Data["constraint"] != nil {
			c.noteViolation(ctx)
		}
		return nil, 0, err
	}
	if len(reply.Results) != len(bound) {
		return nil, 0, &ptwop.OutcomeUnknownError{Cause: errors.New("the response lacks a statement's result")}
	}
	if reply.Session != nil {
		c.session = reply.Session
	}
	for _, one := range reply.Results {
		changed += one.Changed
	}
	last := reply.Results[len(bound)-1]
	rows := newRows(ctx, c, last.Columns, last.DeclaredTypes)
	return rows, changed, rows.add(ptwop.QueryNextResult{Rows: last.Rows, More: last.More, Cursor: reply.Cursor})
}

// noteViolation updates the counters after a violated constraint, because an error carries no
// session. In a transaction, OR FAIL may have kept rows, so the daemon is asked.
func (c *conn) noteViolation(ctx context.Context) {
	c.session.Changes = ptwop.Ptr(int64(0))
	if c.tx == nil {
		return
	}
	params := ptwop.SQLExecParams{
		Channel: c.channel, Statements: []ptwop.SQLExecStatements{{SQL: "SELECT 1"}},
		Session: &ptwop.Session{DeclaredTypes: c.session.DeclaredTypes}, TimeoutMs: timeoutMs(ctx),
	}
	if reply, err := c.tx.exec(ctx, nil, params); err == nil && reply.Session != nil {
		c.session = reply.Session
	}
}

func (c *conn) query(ctx context.Context, s ptwop.SQLExecStatements) (*rows, error) {
	params := ptwop.SQLQueryParams{
		Channel: c.channel, Partition: c.partition, SQL: s.SQL, Args: s.Args, Session: c.session, Stale: c.stale,
		Cursor: true, Limit: pageRows, TimeoutMs: timeoutMs(ctx), BusyTimeoutMs: c.busyTimeout.Milliseconds(),
	}
	reply, err := c.client.SQL.Query(ctx, params)
	if c.migration && errors.Is(err, ptwop.ErrAppBehind) { // The first attempt has waited for the first sync.
		params.Stale = true
		reply, err = c.client.SQL.Query(ctx, params)
	}
	if err != nil {
		return nil, err
	}
	rows := newRows(ctx, c, reply.Columns, reply.DeclaredTypes)
	return rows, rows.add(ptwop.QueryNextResult{Rows: reply.Rows, More: reply.More, Cursor: reply.Cursor, Omitted: reply.Omitted})
}

// timeoutMs lets the daemon end a statement just after the deadline of ctx.
func timeoutMs(ctx context.Context) int64 {
	const margin = 100 * time.Millisecond
	deadline, ok := ctx.Deadline()
	if !ok {
		return timeoutMax.Milliseconds()
	}
	return min(max(time.Until(deadline), 0)+margin, timeoutMax).Milliseconds()
}

type result struct{ lastID, changed int64 }

func (r result) LastInsertId() (int64, error) { return r.lastID, nil }
func (r result) RowsAffected() (int64, error) { return r.changed, nil }

func (c *conn) Prepare(script string) (driver.Stmt, error) {
	return c.PrepareContext(context.Background(), script)
}

// PrepareContext only keeps the text, because the protocol has no prepared statements. Outside a
// transaction, it has the daemon compile a single statement, with one argument too many to run.
func (c *conn) PrepareContext(ctx context.Context, script string) (driver.Stmt, error) {
	if statements := parse(script); c.tx == nil && len(statements) == 1 {
		_, err := c.query(ctx, ptwop.SQLExecStatements{SQL: script, Args: make([]any, len(statements[0].parameters())+1)})
		var refusal *ptwop.Error
		if errors.Is(err, ptwop.ErrNoResponse) || errors.As(err, &refusal) && refusal.Data["offset"] != nil { // SQLite has located a mistake.
			return nil, err
		}
	}
	return stmt{c, script}, nil
}

type stmt struct {
	conn   *conn
	script string
}

func (stmt) Close() error  { return nil }
func (stmt) NumInput() int { return -1 }

func (s stmt) ExecContext(ctx context.Context, args []driver.NamedValue) (driver.Result, error) {
	return s.conn.ExecContext(ctx, s.script, args)
}

func (s stmt) QueryContext(ctx context.Context, args []driver.NamedValue) (driver.Rows, error) {
	return s.conn.QueryContext(ctx, s.script, args)
}

func (s stmt) Exec(args []driver.Value) (driver.Result, error) {
	return s.ExecContext(context.Background(), numbered(args))
}

func (s stmt) Query(args []driver.Value) (driver.Rows, error) {
	return s.QueryContext(context.Background(), numbered(args))
}

func numbered(values []driver.Value) (args []driver.NamedValue) {
	for i, value := range values {
		args = append(args, driver.NamedValue{Ordinal: i + 1, Value: value})
	}
	return args
}
