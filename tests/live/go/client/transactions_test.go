package client

import (
	"context"
	"database/sql"
	"fmt"
	"sync"
	"testing"

	"ptwopdb/ptwop"
	. "ptwopdb/tests/live/go/rig"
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

func TestTransactionsOnADaemonWithoutTheNewParameters(t *testing.T) {
	proxy := NewProxy(t, Start(t, "sql"))
	lacks := func(parameter string) Step {
		return func(request Request, _ func() []byte) []byte {
			const refusal = `{"id":%d,"error":{"code":-32602,"message":"sql.x has no parameter \"%s\".","data":{"kind":"invalid_params"}}}`
			return fmt.Appendf(nil, refusal+"\n", request.ID, parameter)
		}
	}
	proxy.Script("sql.exec", lacks("cancel_on_close"))
	withTable(t, "sql?socket="+proxy.Socket)
	proxy.Script("sql.begin", lacks("read_only"))
	report := Must(Open(t, "sql?socket="+proxy.Socket).BeginTx(Context(t), &sql.TxOptions{ReadOnly: true}))
	expect(t, report, "SELECT count(*) FROM t", "[0]")
	Check(report.Commit())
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
