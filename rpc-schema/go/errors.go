package ptwop

import (
	"errors"
	"fmt"
)

// Kind names a class of errors. Test for one with errors.Is(err, ptwop.ErrNotFound).
type Kind string

func (k Kind) Error() string { return string(k) }

// Error is a call that was rejected.
type Error struct {
	Code      int
	Kind      Kind
	Message   string
	Retryable bool           // The same call may succeed later.
	Data      map[string]any // Details, such as "constraint" for a SQL statement.
}

func (e *Error) Error() string { return "ptwop: " + e.Message }
func (e *Error) Unwrap() error { return e.Kind }

// ErrNoResponse matches a call that ended without a response, because the connection failed or
// the context ended. Nothing was written, unless the error also matches ErrOutcomeUnknown.
var ErrNoResponse = errors.New("ptwop: no response from the daemon")

// OutcomeUnknownError is a write that may or may not have taken effect. It matches
// ErrOutcomeUnknown. It does not match the Kind of Cause, which holds only for the last attempt.
type OutcomeUnknownError struct {
	// The idempotency key, if the method takes one. A call that passes it again is applied once.
	Request string
	Cause   error
}

func (e *OutcomeUnknownError) Error() string {
	return fmt.Sprintf("ptwop: the write may have taken effect; check before you repeat it (last error: %v)", e.Cause)
}

func (e *OutcomeUnknownError) Unwrap() []error {
	if errors.Is(e.Cause, ErrNoResponse) {
		return []error{ErrOutcomeUnknown, e.Cause}
	}
	return []error{ErrOutcomeUnknown}
}

func noResponse(cause error) error { return fmt.Errorf("%w: %w", ErrNoResponse, cause) }

func invalidParams(cause error) error {
	return &Error{Code: -32602, Kind: ErrInvalidParams, Message: cause.Error() + ". Nothing was sent."}
}

func isAny(err error, targets ...error) bool {
	for _, target := range targets {
		if errors.Is(err, target) {
			return true
		}
	}
	return false
}
