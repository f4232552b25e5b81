package sqldriver

import (
	"slices"
	"strings"
)

// keyHistory has the values of PRAGMA foreign_keys that a transaction's rollbacks restore. SQLite
// ignores that pragma in a transaction. The daemon applies it, so it would outlast a failed migration.
type keyHistory struct {
	atBegin *bool
	// Whether a statement has named the pragma. Earlier savepoints are not listed, and have atBegin.
	isTracking bool
	savepoints []savepoint // Outermost first.
}

type savepoint struct {
	name        string
	foreignKeys *bool
}

// nextPart returns how many statements may be sent in one request. A response has only the flag's
// final value, so a request must end at each statement that saves or restores it.
func (h *keyHistory) nextPart(statements []statement) int {
	for i, s := range statements {
		h.isTracking = h.isTracking || s.is(0, "pragma") && slices.ContainsFunc(s.tokens, func(token string) bool {
			return toName(token) == "foreign_keys"
		})
		if h.isTracking && s.isSavepointCommand() {
			return i + 1
		}
	}
	return len(statements)
}

// after records that s has succeeded and left the flag at current. It returns the flag's new value.
func (h *keyHistory) after(s statement, current *bool) *bool {
	if !h.isTracking || !s.isSavepointCommand() {
		return current
	}
	name := toName(s.tokens[len(s.tokens)-1])
	i := len(h.savepoints) - 1
	for i >= 0 && h.savepoints[i].name != name {
		i--
	}
	switch {
	case s.is(0, "savepoint"):
		h.savepoints = append(h.savepoints, savepoint{name, current})
	case s.is(0, "release"):
		h.savepoints = h.savepoints[:max(i, 0)]
	case i < 0:
		h.savepoints, current = nil, h.atBegin
	default:
		h.savepoints, current = h.savepoints[:i+1], h.savepoints[i].foreignKeys
	}
	return current
}

func (s statement) isSavepointCommand() bool { return s.is(0, "savepoint", "release", "rollback") }

func toName(token string) string { return strings.ToLower(strings.Trim(token, "'\"`[]")) }
