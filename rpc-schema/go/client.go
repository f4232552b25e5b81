// Package ptwop is the client of the PtwopDB daemon. Package sqldriver builds a database/sql
// driver on it.
package ptwop

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"ptwopdb/ptwop/internal/pacing"
)

const retryPause = 100 * time.Millisecond

// Config says how to reach the daemon. The zero value finds this machine's socket.
type Config struct {
	Socket string // The path of the unix socket.
	// How long a call is retried after its first failure: 30 s by default, never if negative.
	RetryFor time.Duration
}

// Client calls a daemon. It is safe for concurrent use, and reconnects when needed.
type Client struct {
	Methods
	socket   *socket
	retryFor time.Duration
	slots    [laneCount]chan struct{}
	lifetime context.Context
	end      context.CancelFunc
}

// New returns a client. It does not connect until the first call.
func New(config Config) *Client {
	c := &Client{socket: newSocket(config.Socket), retryFor: cmp.Or(config.RetryFor, 30*time.Second)}
	for lane, size := range laneSizes {
		c.slots[lane] = make(chan struct{}, size)
	}
	c.Methods = methodsOf(c)
	c.lifetime, c.end = context.WithCancel(context.Background())
	return c
}

// Close ends all calls and closes the connections, which deletes ephemeral (held) documents.
// Later calls fail with net.ErrClosed.
func (c *Client) Close() error {
	c.end()
	c.socket.close()
	return nil
}

// Call calls any method, including one that is newer than this package. params is a struct, a map
// or nil. The result is stored as by Decode, unless result is nil.
//
// A write gets an idempotency key if its method takes one, and is retried only if that is safe.
// Its error matches ErrOutcomeUnknown if it may have taken effect, also when ctx has ended.
func (c *Client) Call(ctx context.Context, method string, params, result any) error {
	r, err := newRequest(method, params)
	if err != nil {
		return invalidParams(err)
	}
	if c.lifetime.Err() != nil {
		return noResponse(net.ErrClosed)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(c.lifetime, func() { cancel(net.ErrClosed) })()

	value, err := c.retry(ctx, r)
	if !r.harmless {
		pacing.AfterWrite(c.socket.address)
	}
	if err != nil || result == nil {
		return err
	}
	return Decode(value, result)
}

func call[Result any](ctx context.Context, c *Client, method string, params any) (result Result, err error) {
	err = c.Call(ctx, method, params, &result)
	return result, err
}

// retry sends r until it has a final result, or until it is unsafe or too late to send it again.
func (c *Client) retry(ctx context.Context, r *request) (any, error) {
	var deadline time.Time
	inDoubt := false // An attempt may have taken effect.
	for {
		reply, sent, err := c.attempt(ctx, r)
		down := err != nil || reply.err != nil && isAny(reply.err, ErrStarting, ErrShuttingDown)
		if !down {
			endOutage(c.socket.address)
		}
		var transient bool
		switch {
		case err != nil:
			transient = ctx.Err() == nil
			inDoubt = inDoubt || sent && !r.harmless
			err = noResponse(err)
		case reply.err == nil:
			return reply.result, nil
		case isVerdict(reply.err):
			return nil, reply.err
		default:
			err = reply.err
			inDoubt = inDoubt || !r.harmless && isAny(err, ErrOutcomeUnknown, ErrShuttingDown)
			tooManyConnections := !reply.hasID && errors.Is(err, ErrOverloaded)
			transient = isAny(err, ErrStarting, ErrShuttingDown) || tooManyConnections || inDoubt && reply.err.Retryable
		}
		isFirst := deadline.IsZero()
		if isFirst {
			deadline = time.Now().Add(c.retryFor)
		}
		if transient && (!inDoubt || r.repeatable) && time.Now().Before(deadline) {
			if down && !isFirst { // A single failure may be a stale connection.
				reportOutage(c.socket.address, err)
			}
			if sleep(ctx, retryPause) {
				continue
			}
			err = noResponse(fmt.Errorf("%w, after: %v", endOf(ctx), err))
		}
		if inDoubt {
			err = &OutcomeUnknownError{Request: r.key, Cause: err}
		}
		return nil, err
	}
}

// isVerdict reports whether the daemon judged the request itself. It would have returned the result
// of an earlier attempt instead, so none has taken effect.
func isVerdict(err error) bool {
	return isAny(err, ErrInvalidParams, ErrTooLarge, ErrNotFound, ErrExists, ErrOverflow, ErrOtherVersion, ErrLockHeld)
}

func (c *Client) attempt(ctx context.Context, r *request) (reply *response, sent bool, err error) {
	select {
	case c.slots[r.lane] <- struct{}{}:
		defer func() { <-c.slots[r.lane] }()
	case <-ctx.Done():
	}
	if ctx.Err() == nil {
		reply, sent, err = c.socket.exchange(ctx, r)
	}
	if reply == nil && ctx.Err() != nil {
		err = endOf(ctx)
	}
	return reply, sent, err
}

// endOf returns why ctx has ended. The error matches both ctx.Err() and the cause.
func endOf(ctx context.Context) error {
	if cause := context.Cause(ctx); cause != ctx.Err() {
		return fmt.Errorf("%w: %w", ctx.Err(), cause)
	}
	return ctx.Err()
}

// sleep returns false if ctx ends first.
func sleep(ctx context.Context, duration time.Duration) bool {
	select {
	case <-time.After(duration):
		return true
	case <-ctx.Done():
		return false
	}
}

// Ptr returns a pointer to value, for optional parameters whose zero value has a meaning.
func Ptr[T any](value T) *T { return &value }
