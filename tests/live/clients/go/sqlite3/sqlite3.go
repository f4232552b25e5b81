// Package sqlite3 takes the place of the SQLite driver that other libraries import, so that their
// own tests run on a daemon.
package sqlite3

import (
	"database/sql"

	"ptwopdb/ptwop/sqldriver"
)

func init() { sql.Register("sqlite3", sqldriver.Driver{}) }
