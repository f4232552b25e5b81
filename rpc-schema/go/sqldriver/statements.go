package sqldriver

import (
	"database/sql/driver"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"ptwopdb/ptwop"
)

const (
	wordPattern    = `[\w$[:^ascii:]]+`
	commentPattern = `--[^\n]*|/\*.*?(?:\*/|\z)`
	quotedPattern  = `'[^']*'|"[^"]*"|\x60[^\x60]*\x60|\[[^\]]*\]` // A doubled quote reads as two tokens.
)

var tokenPattern = regexp.MustCompile(`(?s)` + commentPattern + `|` + quotedPattern + `|\?\d*|[:@]?` + wordPattern + `|\S`)

// The pragmas whose values travel in a connection's session.
var sessionFlags = []string{"case_sensitive_like", "foreign_keys", "legacy_alter_table", "recursive_triggers"}

// A statement is one statement of a script. The daemon takes them one by one.
type statement struct {
	text   string
	tokens []string // Without comments.
}

// parse splits a script at its semicolons, except within the body of a trigger.
func parse(script string) (statements []statement) {
	var current statement
	start := 0
	for _, span := range tokenPattern.FindAllStringIndex(script, -1) {
		switch token := script[span[0]:span[1]]; {
		case strings.HasPrefix(token, "--") || strings.HasPrefix(token, "/*"):
		case token != ";" || current.isInTrigger():
			if len(current.tokens) == 0 {
				start = span[0]
			}
			current = statement{script[start:span[1]], append(current.tokens, token)}
		case len(current.tokens) > 0:
			statements, current = append(statements, current), statement{}
		}
	}
	if len(current.tokens) > 0 {
		statements = append(statements, current)
	}
	return statements
}

// is reports whether the token at index i is one of words, which must be in lower case.
func (s statement) is(i int, words ...string) bool {
	return i >= 0 && i < len(s.tokens) && slices.Contains(words, strings.ToLower(s.tokens[i]))
}

func hasVerb(statements []statement, verb string) bool {
	return slices.ContainsFunc(statements, func(s statement) bool { return s.is(0, verb) })
}

func (s statement) isInTrigger() bool {
	isTrigger := s.is(0, "create") && (s.is(1, "trigger") || s.is(1, "temp", "temporary") && s.is(2, "trigger"))
	return isTrigger && !(s.is(len(s.tokens)-2, ";") && s.is(len(s.tokens)-1, "end"))
}

// isReadOnly reports whether sql.query can run the statement.
func (s statement) isReadOnly() bool {
	switch {
	case s.is(0, "explain", "query", "plan"): // sql.query does not explain a write.
		return statement{tokens: s.tokens[1:]}.isReadOnly()
	case s.is(0, "pragma"):
		name := 1
		if s.is(2, ".") {
			name = 3
		}
		// Only pragmas that inspect the database take an argument without being set by it.
		isSet := s.is(name+1, "=") || s.is(name+1, "(") &&
			(s.is(name, sessionFlags...) || s.is(name, "application_id", "defer_foreign_keys", "user_version"))
		return !isSet && !s.is(name, "optimize", "incremental_vacuum")
	case s.is(0, "with"): // The main verb follows the parenthesis that closes the last definition.
		depth := 0
		for i, token := range s.tokens {
			if token == "(" {
				depth++
			} else if token == ")" {
				if depth--; depth == 0 && !s.is(i+1, "as", ",") {
					return s.is(i+1, "select", "values")
				}
			}
		}
	}
	return s.is(0, "select", "values")
}

// parameters returns the statement's parameters as SQLite numbers them. One without a name is "?",
// and one that has only a number, or that a higher number skips, is "?N".
func (s statement) parameters() (names []string) {
	seen := map[string]bool{}
	for _, token := range s.tokens {
		switch {
		case token == "?":
			names = append(names, "?")
		case token[0] == '?':
			number, _ := strconv.ParseUint(token[1:], 10, 18) // SQLite refuses larger numbers.
			for len(names) < int(number) {
				names = append(names, "?"+strconv.Itoa(len(names)+1))
			}
		case len(token) > 1 && strings.Contains(":@$", token[:1]) && !seen[token]:
			names, seen[token] = append(names, token), true
		}
	}
	return names
}

// bind gives each statement its arguments. A parameter takes the argument with its name, $N takes
// the Nth, and any other takes the one at its position in the script. If that needs more arguments
// than there are, and no parameter depends on its position, ?N takes the Nth too.
func bind(statements []statement, args []driver.NamedValue) ([]ptwop.SQLExecStatements, error) {
	bound, err := bindNumbered(statements, args, "$")
	if err != nil && !slices.ContainsFunc(statements, statement.hasUnnumbered) {
		return bindNumbered(statements, args, "$?")
	}
	return bound, err
}

func (s statement) hasUnnumbered() bool {
	return slices.ContainsFunc(s.parameters(), func(name string) bool { return numberOf(name, "$?") < 0 })
}

// numberOf returns N if name is one of the prefixes and a number N, and otherwise -1.
func numberOf(name, prefixes string) int {
	if number, err := strconv.Atoi(name[1:]); err == nil && strings.Contains(prefixes, name[:1]) {
		return number
	}
	return -1
}

// bindNumbered gives the Nth argument to a parameter that is one of the prefixes and N.
func bindNumbered(statements []statement, args []driver.NamedValue, prefixes string) (bound []ptwop.SQLExecStatements, err error) {
	used, byName := make([]bool, len(args)), map[string]int{}
	for i, arg := range args {
		byName[arg.Name] = i
	}
	position := 0
	for _, s := range statements {
		var values []any
		for _, name := range s.parameters() {
			i, isNamed := byName[name[1:]]
			if !isNamed || name[0] == '?' {
				i = position
				if number := numberOf(name, prefixes); number >= 0 {
					i = number - 1
				}
				if i < 0 || i >= len(args) || args[i].Name != "" {
					return nil, fmt.Errorf("ptwop: parameter %d (%s) has no argument, so nothing was run", position+1, name)
				}
			}
			if err := checkSize(args[i]); err != nil {
				return nil, err
			}
			values, used[i] = append(values, toArgument(args[i].Value)), true
			position++
		}
		bound = append(bound, ptwop.SQLExecStatements{SQL: s.text, Args: values})
	}
	if i := slices.Index(used, false); i >= 0 {
		return nil, fmt.Errorf("ptwop: argument %d has no parameter, so nothing was run", i+1)
	}
	return bound, nil
}
