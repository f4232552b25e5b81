// A module of its own, because tests/live/clients/go replaces go-sqlite3.
module ptwopdb/tests/live/clients/connections

go 1.26.0

require (
	github.com/mattn/go-sqlite3 v1.14.55
	ptwopdb/ptwop v0.0.0
)

replace ptwopdb/ptwop => ../../../../../rpc-schema/go
