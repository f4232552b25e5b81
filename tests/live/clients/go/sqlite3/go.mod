module github.com/mattn/go-sqlite3

go 1.26.0

require ptwopdb/ptwop v0.0.0

replace ptwopdb/ptwop => ../../../../../rpc-schema/go
