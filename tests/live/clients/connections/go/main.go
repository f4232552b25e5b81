// The agent for database/sql. See tests/support/connection_scenarios.py.
package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/signal"
	"sync"
	"time"

	_ "github.com/mattn/go-sqlite3"
	_ "ptwopdb/ptwop/sqldriver"
)

type command struct {
	Op, SQL, Mode         string
	File, Channel, Socket string
	WaitMs                int `json:"wait_ms"`
	StatementMs           int `json:"statement_ms"`
	Count                 int
	Cancel                bool
}

type outcome map[string]any

type runner interface {
	ExecContext(context.Context, string, ...any) (sql.Result, error)
	QueryContext(context.Context, string, ...any) (*sql.Rows, error)
}

// agent holds one connection of a pool. Streams and crowds take further ones.
type agent struct {
	db      *sql.DB
	conn    *sql.Conn
	tx      *sql.Tx
	streams []*sql.Rows
	timeout time.Duration
}

func main() {
	var a agent
	input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		var c command
		if input.Decode(&c) != nil {
			return
		}
		ctx, stop := context.Background(), func() {}
		if c.Cancel {
			ctx, stop = signal.NotifyContext(ctx, os.Interrupt)
			output.Encode(outcome{})
		}
		result, err := a.perform(ctx, c)
		stop()
		if err != nil {
			result = outcome{"error": err.Error()}
		} else if result == nil {
			result = outcome{}
		}
		output.Encode(result)
	}
}

func (a *agent) perform(ctx context.Context, c command) (result outcome, err error) {
	switch c.Op {
	case "open":
		err = a.open(ctx, c)
	case "close":
		err = a.close()
	case "release":
		a.conn.Close()
		a.conn, err = a.db.Conn(ctx)
	case "define":
		err = a.conn.Raw(define)
	case "begin":
		a.tx, err = a.conn.BeginTx(ctx, &sql.TxOptions{ReadOnly: c.Mode == "read only"})
	case "commit":
		a.tx, err = nil, a.tx.Commit()
	case "rollback":
		a.tx, err = nil, a.tx.Rollback()
	case "exec", "query":
		return a.statement(ctx, c)
	case "stream":
		return a.stream(ctx, c)
	case "read":
		return a.read(c.Count)
	case "crowd":
		return a.crowd(ctx, c)
	default:
		panic(c.Op)
	}
	return nil, err
}

func (a *agent) open(ctx context.Context, c command) (err error) {
	*a = agent{timeout: time.Duration(c.StatementMs) * time.Millisecond}
	if c.File != "" {
		a.db, err = sql.Open("sqlite3", fmt.Sprintf("%s?_busy_timeout=%d", c.File, c.WaitMs))
	} else {
		a.db, err = sql.Open("ptwop", fmt.Sprintf("%s?socket=%s&busy_timeout=%dms", c.Channel, url.QueryEscape(c.Socket), c.WaitMs))
	}
	if err == nil {
		a.conn, err = a.db.Conn(ctx)
	}
	return err
}

// close ends the transaction first, because database/sql would wait for it.
func (a *agent) close() error {
	for _, rows := range a.streams {
		rows.Close()
	}
	if a.tx != nil {
		a.tx.Rollback()
	}
	a.conn.Close()
	return a.db.Close()
}

// define does nothing if the driver has no way to register a function.
func define(conn any) error {
	if registry, ok := conn.(interface{ RegisterFunc(string, any, bool) error }); ok {
		return registry.RegisterFunc("twice", func(n int64) int64 { return 2 * n }, true)
	}
	return nil
}

func (a *agent) statement(ctx context.Context, c command) (outcome, error) {
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	var on runner = a.conn
	if a.tx != nil {
		on = a.tx
	}
	if c.Op == "query" {
		rows, err := query(ctx, on, c.SQL)
		return outcome{"rows": rows}, err
	}
	result, err := on.ExecContext(ctx, c.SQL)
	if err != nil {
		return nil, err
	}
	changed, _ := result.RowsAffected()
	id, _ := result.LastInsertId()
	return outcome{"changed": changed, "last_id": id}, nil
}

func query(ctx context.Context, on runner, text string) ([][]any, error) {
	rows, err := on.QueryContext(ctx, text)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	columns, _ := rows.Columns()
	all := [][]any{}
	for rows.Next() {
		row := make([]any, len(columns))
		for i := range row {
			row[i] = new(any)
		}
		if err := rows.Scan(row...); err != nil {
			return nil, err
		}
		all = append(all, row)
	}
	return all, rows.Err()
}

func (a *agent) stream(ctx context.Context, c command) (outcome, error) {
	for range max(c.Count, 1) {
		rows, err := a.db.QueryContext(ctx, c.SQL)
		if err != nil {
			return nil, err
		}
		a.streams = append(a.streams, rows)
	}
	return a.read(1)
}

// read takes count rows from each stream, or all if count is 0.
func (a *agent) read(count int) (outcome, error) {
	total := 0
	for _, rows := range a.streams {
		for i := 0; (count == 0 || i < count) && rows.Next(); i++ {
			total++
		}
		if err := rows.Err(); err != nil {
			return nil, err
		}
	}
	return outcome{"rows": [][]int{{total}}}, nil
}

func (a *agent) crowd(ctx context.Context, c command) (outcome, error) {
	var group sync.WaitGroup
	var mutex sync.Mutex
	var failures error
	total := 0
	for range c.Count {
		group.Go(func() {
			rows, err := query(ctx, a.db, c.SQL)
			mutex.Lock()
			defer mutex.Unlock()
			total, failures = total+len(rows), errors.Join(failures, err)
		})
	}
	group.Wait()
	return outcome{"rows": [][]int{{total}}}, failures
}
