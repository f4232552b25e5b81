package sqldriver

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"slices"
	"time"

	"ptwopdb/ptwop"
)

// How long to try to release a transaction or a cursor. The daemon expires them anyway.
const releaseTimeout = 5 * time.Second

// tx holds the partition's write lock, as BEGIN IMMEDIATE does. database/sql cannot run a
// transaction again, so it must not lose to other writers. A read-only one has a snapshot instead.
type tx struct {
	conn     *conn
	ctx      context.Context
	id       string
	readOnly bool
	keys     keyHistory
	failure  error // Why the driver has rolled it back.
}

func (c *conn) Begin() (driver.Tx, error) { return c.BeginTx(context.Background(), driver.TxOptions{}) }

func (c *conn) BeginTx(ctx context.Context, options driver.TxOptions) (driver.Tx, error) {
	if c.tx != nil {
		return nil, errors.New("ptwop: this connection is already in a transaction; use a savepoint")
	}
	if sql.IsolationLevel(options.Isolation) > sql.LevelSerializable {
		return nil, errors.New("ptwop: the highest isolation level is sql.LevelSerializable")
	}
	params := ptwop.SQLBeginParams{
		Channel: c.channel, Partition: c.partition, WaitMs: c.busyTimeout.Milliseconds(),
		ReadOnly: options.ReadOnly, CancelOnClose: true,
	}
	if options.ReadOnly && c.migration { // On a device whose app is behind, only a migration may read all tables.
		info, err := c.client.Channel.Info(ctx, ptwop.ChannelInfoParams{Channel: c.channel})
		if err != nil {
			return nil, err
		}
		params.ReadOnly = !info.AppBehind
	}
	if !params.ReadOnly {
		params.Immediate, params.Split, params.Migration = true, c.split, c.migration
	}
	begun, err := c.client.SQL.Begin(ctx, params)
	if err != nil {
		return nil, err
	}
	c.tx = &tx{conn: c, ctx: ctx, id: begun.Tx, readOnly: options.ReadOnly, keys: keyHistory{atBegin: c.session.ForeignKeys}}
	return c.tx, nil
}

func (t *tx) exec(ctx context.Context, statements []statement, params ptwop.SQLExecParams) (reply ptwop.SQLExecResult, err error) {
	if t.failure != nil {
		return reply, t.failure
	}
	if t.readOnly && slices.ContainsFunc(statements, func(s statement) bool { return !s.isReadOnly() }) {
		return reply, errors.New("ptwop: the transaction is read-only, so the statement was not run")
	}
	params.Tx, params.Cursor = t.id, true
	reply, err = t.conn.exec(ctx, params)
	var unknown *ptwop.OutcomeUnknownError
	if errors.As(err, &unknown) { // The statement may have run, so the transaction must not commit.
		t.conn.releasing.Add(1)
		go func() { // The rollback waits for the statement, and the caller must not.
			defer t.conn.releasing.Done()
			t.release()
		}()
		t.failure = notCommitted(unknown.Cause)
		return reply, t.failure
	}
	return reply, err
}

func (t *tx) Rollback() error {
	t.conn.tx, t.conn.session.ForeignKeys = nil, t.keys.atBegin
	if t.failure == nil {
		t.release()
	}
	return nil
}

func (t *tx) release() {
	ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
	defer cancel()
	t.conn.client.SQL.Rollback(ctx, ptwop.SQLRollbackParams{Tx: t.id})
}

// Commit has written nothing if it fails, unless the error matches ptwop.ErrOutcomeUnknown.
func (t *tx) Commit() error {
	t.conn.tx = nil
	err := t.commit()
	if err != nil {
		t.conn.session.ForeignKeys = t.keys.atBegin
	}
	return err
}

func (t *tx) commit() error {
	if t.failure != nil {
		return t.failure
	}
	if t.readOnly {
		t.release()
		return nil
	}
	_, err := t.conn.client.SQL.Commit(t.ctx, ptwop.SQLCommitParams{
		Tx: t.id, TimeoutMs: timeoutMax.Milliseconds(), BusyTimeoutMs: t.conn.busyTimeout.Milliseconds(),
	})
	if err == nil {
		return nil
	}
	t.release() // The commit may not have arrived.
	var unknown *ptwop.OutcomeUnknownError
	if errors.As(err, &unknown) {
		err = unknown.Cause
	} else if !errors.Is(err, ptwop.ErrTimedOut) {
		return err
	}
	committed, outcomeErr := t.outcome()
	switch {
	case outcomeErr != nil:
		return &ptwop.OutcomeUnknownError{Cause: outcomeErr}
	case committed:
		return nil
	case errors.Is(err, ptwop.ErrOutcomeUnknown): // It is known now.
		err = errors.New("no quorum confirmed the commit")
	}
	return notCommitted(err)
}

// outcome asks whether the transaction has committed, and retries through an outage.
func (t *tx) outcome() (bool, error) {
	ctx, cancel := context.WithTimeout(t.ctx, t.conn.config.RetryFor)
	defer cancel()
	for {
		reply, err := t.conn.client.SQL.Outcome(ctx, ptwop.SQLOutcomeParams{Channel: t.conn.channel, Partition: t.conn.partition, Tx: t.id})
		var refusal *ptwop.Error
		if !errors.As(err, &refusal) || !refusal.Retryable {
			return reply.Committed, err
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func notCommitted(cause error) error {
	return fmt.Errorf("ptwop: the transaction was rolled back, and nothing was written: %w", cause)
}
