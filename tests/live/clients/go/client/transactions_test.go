package client

import (
	"context"
	"database/sql"
	"fmt"
	"strings"
	"sync"
	"testing"

	"ptwopdb/ptwop"
	. "ptwopdb/tests/live/clients/go/rig"
)

func insertOne(db *sql.DB) *sql.Tx {
	tx := Must(db.Begin())
	Must(tx.Exec("INSERT INTO t(v) VALUES (1)"))
	return tx
}

func TestTransactions(t *testing.T) {
	eachType(t, func(t *testing.T, db *sql.DB) {
		tx := insertOne(db)
		expect(t, tx, "SELECT v FROM t", "[1]")
		expect(t, db, "SELECT v FROM t", "[]")
		Check(tx.Rollback())

		tx = insertOne(db)
		Fails(t, Err(tx.Exec("INSERT INTO t(id) VALUES (-1), (-1)")))
		Must(tx.Exec("SAVEPOINT s; DELETE FROM t; ROLLBACK TO s"))
		result := Must(tx.Stmt(Must(db.Prepare("INSERT INTO t VALUES (?, 2)"))).Exec(-7))
		Equal(t, Must(result.LastInsertId()), -7)
		Check(tx.Commit())
		expect(t, db, "SELECT v FROM t ORDER BY v", "[1 2]")

		tx = insertOne(db)
		Fails(t, Err(tx.Exec("INSERT OR ROLLBACK INTO t(id) VALUES (-7)")))
		Fails(t, Err(tx.Exec("INSERT INTO t(v) VALUES (3)")))
		Fails(t, tx.Commit())

		tx = Must(db.BeginTx(Context(t), &sql.TxOptions{ReadOnly: true, Isolation: sql.LevelSerializable}))
		Fails(t, Err(tx.Exec("SELECT 1; WITH a AS (SELECT 1) DELETE FROM t")))
		expect(t, tx, "WITH a(n) AS (SELECT count(*) FROM t) SELECT n FROM a", "[2]")
		Check(tx.Commit())
		Fails(t, Err(db.BeginTx(Context(t), &sql.TxOptions{Isolation: sql.LevelLinearizable})))

		ctx, cancel := context.WithCancel(Context(t))
		Must(Must(db.BeginTx(ctx, nil)).Exec("DELETE FROM t"))
		cancel()
		Check(insertOne(db).Commit())
		expect(t, db, "SELECT count(*) FROM t", "[3]")
	})
}

func TestOnlyACommitKeepsForeignKeysOff(t *testing.T) {
	eachType(t, func(t *testing.T, db *sql.DB) {
		db.SetMaxOpenConns(1)
		begin := func(ctx context.Context) *sql.Tx {
			tx := Must(db.BeginTx(ctx, nil))
			Must(tx.Exec("PRAGMA foreign_keys = off; INSERT INTO t VALUES (1, 1)"))
			expect(t, tx, "PRAGMA foreign_keys", "[0]")
			return tx
		}
		Check(begin(Context(t)).Rollback())
		expect(t, db, "PRAGMA foreign_keys", "[1]")

		tx := begin(Context(t))
		Fails(t, Err(tx.Exec("INSERT OR ROLLBACK INTO t VALUES (1, 1)")))
		Fails(t, tx.Commit())
		expect(t, db, "PRAGMA foreign_keys", "[1]")

		ctx, cancel := context.WithCancel(Context(t))
		tx = begin(ctx)
		cancel()
		Fails(t, tx.Commit())
		expect(t, db, "PRAGMA foreign_keys", "[1]")

		Check(begin(Context(t)).Commit())
		expect(t, db, "PRAGMA foreign_keys", "[0]")

		tx = Must(db.Begin())
		Must(tx.Exec("PRAGMA foreign_keys = on"))
		Check(tx.Rollback())
		expect(t, db, "PRAGMA foreign_keys", "[0]")
	})
}

func TestACancelledStatementRestoresForeignKeys(t *testing.T) {
	proxy := NewProxy(t, Start(t, "sql"))
	db := withTable(t, "sql?socket="+proxy.Socket)
	db.SetMaxOpenConns(1)
	tx := Must(db.Begin())
	Must(tx.Exec("PRAGMA foreign_keys = off"))
	ctx, cancel := context.WithCancel(Context(t))
	proxy.Script("sql.exec", func(Request, func() []byte) []byte {
		cancel()
		return nil
	})
	Fails(t, Err(tx.ExecContext(ctx, "DELETE FROM t")))
	Fails(t, tx.Commit())
	expect(t, db, "PRAGMA foreign_keys", "[1]")
}

func TestRollbackToASavepointRestoresForeignKeys(t *testing.T) {
	const off = "PRAGMA foreign_keys = off"
	eachType(t, func(t *testing.T, db *sql.DB) {
		db.SetMaxOpenConns(1)
		for _, test := range []struct{ script, want string }{
			{"SAVEPOINT a;" + off + ";ROLLBACK TO a", "[1]"},
			{"SAVEPOINT a;" + off + ";RELEASE a", "[0]"},
			{off + ";SAVEPOINT a;ROLLBACK TO a", "[0]"},
			{off + `;SAVEPOINT "A";PRAGMA main.'foreign_keys'(1);ROLLBACK TRANSACTION TO SAVEPOINT [a]`, "[0]"},
			{"SAVEPOINT a;" + off + ";SAVEPOINT a;ROLLBACK TO a;ROLLBACK TO a", "[0]"},
			{"SAVEPOINT a;" + off + ";SAVEPOINT a;RELEASE a;ROLLBACK TO a", "[1]"},
			{"SAVEPOINT a;SAVEPOINT b;" + off + ";SAVEPOINT a;ROLLBACK TO b;" + off + ";ROLLBACK TO a", "[1]"},
		} {
			for _, calls := range [][]string{{test.script}, strings.Split(test.script, ";")} {
				Must(db.Exec("PRAGMA foreign_keys = on"))
				tx := Must(db.Begin())
				for _, call := range calls {
					Must(tx.Exec(call))
				}
				Check(tx.Commit())
				Equal(t, fmt.Sprint(calls, Must(all(db, "PRAGMA foreign_keys"))), fmt.Sprint(calls)+" "+test.want)
			}
		}

		tx := Must(db.Begin())
		defer tx.Rollback()
		script := "INSERT INTO t(v) VALUES (?); SAVEPOINT a;" + off + "; ROLLBACK TO a; INSERT INTO t(v) VALUES (?)"
		Equal(t, Must(Must(tx.Exec(script, 1, 2)).RowsAffected()), 2)
		expect(t, tx, "SAVEPOINT b;"+off+"; ROLLBACK TO b; PRAGMA foreign_keys", "[1]")
	})
}

func TestAReadOnlyTransactionHasASnapshotAndNoLock(t *testing.T) {
	eachType(t, func(t *testing.T, db *sql.DB) {
		writer := insertOne(db)
		report := Must(db.BeginTx(Context(t), &sql.TxOptions{ReadOnly: true}))
		Check(writer.Commit())
		Must(db.Exec("INSERT INTO t(v) VALUES (2)"))
		expect(t, db, "SELECT v FROM t ORDER BY v", "[1 2]")
		Fails(t, Err(report.Exec("SELECT missing")))
		expect(t, report, "SELECT v FROM t", "[]")
		Check(report.Commit())
	})
}

func TestACancelledTransactionEndsInTheDaemon(t *testing.T) {
	d := Start(t, "sql")
	proxy := NewProxy(t, d)
	db := withTable(t, "sql?busy_timeout=2m&socket="+proxy.Socket)
	ctx, cancel := context.WithCancel(Context(t))
	tx := Must(db.BeginTx(ctx, nil))
	proxy.Script("sql.exec", func(_ Request, forward func() []byte) []byte {
		forward()
		cancel()
		return nil
	})
	Is(t, Err(tx.ExecContext(ctx, "INSERT INTO t(v) VALUES (1)")), ptwop.ErrNoResponse)
	Must(db.Exec("INSERT INTO t(v) VALUES (2)"))
	Equal(t, proxy.Calls("sql.rollback"), 1)
	expect(t, db, "SELECT v FROM t", "[2]")
}

func TestConcurrentTransactionsLoseNoUpdate(t *testing.T) {
	Slow(t)
	eachType(t, func(t *testing.T, db *sql.DB) {
		Must(db.Exec("INSERT INTO t VALUES (1, 0)"))
		var all sync.WaitGroup
		for range 40 {
			all.Go(func() {
				tx := Must(db.Begin())
				var v int
				Check(tx.QueryRow("SELECT v FROM t").Scan(&v))
				Must(tx.Exec("UPDATE t SET v = ?", v+1))
				Check(tx.Commit())
			})
		}
		all.Wait()
		expect(t, db, "SELECT v FROM t", "[40]")
	})
}

func TestAnIdleTransactionKeepsTheLock(t *testing.T) {
	Slow(t)
	t.Parallel()
	d := Start(t, "sql")
	db := withTable(t, "sql?busy_timeout=6s&socket="+d.Socket)
	tx := insertOne(db)
	Is(t, Err(db.Begin()), ptwop.ErrTimedOut)
	Check(tx.Commit())
	expect(t, db, "SELECT count(*) FROM t", "[1]")
}

func TestTransactionsThroughOutages(t *testing.T) {
	Slow(t)
	d := Start(t, "sql", "tables")
	for _, channel := range []string{"sql", "tables"} {
		proxy := NewProxy(t, d)
		db := withTable(t, channel+"?retry_for=2m&socket="+proxy.Socket)

		proxy.Script("sql.exec", LoseResponse)
		Must(db.Exec("INSERT INTO t(v) VALUES (1)"))
		expect(t, db, "SELECT count(*) FROM t", "[1]")

		proxy.Script("sql.commit", func(_ Request, forward func() []byte) []byte {
			forward()
			d.Restart()
			return nil
		})
		proxy.Script("sql.outcome", LoseResponse, Refuse(ptwop.ErrOutcomeUnknown, true))
		Check(insertOne(db).Commit())
		expect(t, db, "SELECT count(*) FROM t", "[2]")

		for _, step := range []Step{LoseRequest, Refuse(ptwop.ErrOutcomeUnknown, true), Refuse(ptwop.ErrTimedOut, true)} {
			proxy.Script("sql.commit", step)
			Fails(t, insertOne(db).Commit())
		}

		tx := insertOne(db)
		proxy.Script("sql.exec", LoseResponse)
		proxy.Script("sql.rollback", LoseRequest)
		Fails(t, Err(tx.Exec("INSERT INTO t(v) VALUES (2)")))
		Fails(t, tx.Commit())

		tx = insertOne(db)
		d.Restart()
		Fails(t, tx.Commit())
		expect(t, db, "SELECT count(*) FROM t", "[2]")

		proxy.Script("sql.commit", LoseResponse)
		proxy.Script("sql.outcome", Refuse(ptwop.ErrCorrupt, false))
		Is(t, insertOne(db).Commit(), ptwop.ErrOutcomeUnknown)
	}
}
