module ptwopdb/tests/live/clients/go

go 1.26.0

require (
	github.com/go-sql-driver/mysql v1.10.1
	github.com/jmoiron/sqlx v1.4.0
	github.com/lib/pq v1.10.9
	github.com/pressly/goose/v3 v3.30.2
	gorm.io/driver/sqlite v1.6.0
	gorm.io/gorm v1.31.2
	ptwopdb/ptwop v0.0.0
)

require (
	filippo.io/edwards25519 v1.2.0 // indirect
	github.com/jinzhu/inflection v1.0.0 // indirect
	github.com/jinzhu/now v1.1.5 // indirect
	github.com/mattn/go-sqlite3 v1.14.22 // indirect
	github.com/mfridman/interpolate v0.2.0 // indirect
	go.uber.org/multierr v1.11.0 // indirect
	golang.org/x/sync v0.25.0 // indirect
	golang.org/x/text v0.44.0 // indirect
)

replace ptwopdb/ptwop => ../../../../rpc-schema/go

replace github.com/mattn/go-sqlite3 => ./sqlite3
