package client

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"ptwopdb/ptwop"
	. "ptwopdb/tests/live/clients/go/rig"
)

type querier interface {
	Query(string, ...any) (*sql.Rows, error)
}

// all returns the values of all rows in one list.
func all(db querier, query string, args ...any) (values []any, err error) {
	rows, err := db.Query(query, args...)
	if err != nil {
		return nil, err
	}
	for rows.Next() {
		row := make([]any, len(Must(rows.Columns())))
		targets := make([]any, len(row))
		for i := range row {
			targets[i] = &row[i]
		}
		Check(rows.Scan(targets...))
		values = append(values, row...)
	}
	return values, rows.Err()
}

func expect(t *testing.T, db querier, query, want string, args ...any) {
	t.Helper()
	Equal(t, fmt.Sprint(Must(all(db, query, args...))), want)
}

// eachType runs a test on both types of channel, with the empty table t(id, v).
func eachType(t *testing.T, test func(t *testing.T, db *sql.DB)) {
	d := Start(t, "sql", "tables")
	for _, channel := range []string{"sql", "tables"} {
		t.Run(channel, func(t *testing.T) { test(t, withTable(t, channel+"?busy_timeout=2m&socket="+d.Socket)) })
	}
}

func withTable(t *testing.T, name string) *sql.DB {
	db := Open(t, name)
	Must(db.Exec("CREATE TABLE t(id INTEGER PRIMARY KEY, v)"))
	return db
}

func numbers(count int) string {
	return fmt.Sprintf("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d) ", count)
}

func TestSQLValues(t *testing.T) {
	eachType(t, func(t *testing.T, db *sql.DB) {
		Check(db.Ping())
		for _, value := range []any{
			nil, "", "'; --\x00ü", "2026-01-02", int64(math.MinInt64), int64(math.MaxInt64), 1.0, math.Inf(1), math.Inf(-1), []byte{}, []byte{0, 255},
		} {
			result := Must(db.Exec("INSERT INTO t(v) VALUES (?)", value))
			Equal(t, Must(result.RowsAffected()), 1)
			Equal(t, Must(all(db, "SELECT v FROM t WHERE id = ? AND v IS ?", Must(result.LastInsertId()), value)), []any{value})
		}
		expect(t, db, "SELECT typeof(?), ?", "[null 1]", []byte(nil), true)

		var refusal *ptwop.Error
		Equal(t, errors.As(Err(db.Exec("INSERT INTO t(id) VALUES (-1), (-1)")), &refusal), true)
		Equal(t, refusal.Data["constraint"] != nil, true)
	})
}

func TestSQLTimes(t *testing.T) {
	eachType(t, func(t *testing.T, db *sql.DB) {
		Must(db.Exec("CREATE TABLE event(id INTEGER PRIMARY KEY, at datetime, day DATE, made TIMESTAMP(6))"))
		early := time.Date(2026, 1, 2, 9, 4, 5, 0, time.FixedZone("", 6*3600)).UTC()
		late := early.Add(123456789)
		Must(db.Exec("INSERT INTO event VALUES (1, ?, '2026-01-02', '2026-01-02T03:04:05Z'), (2, ?, 'never', datetime(?))",
			late, early.In(time.FixedZone("", 6*3600)), late))
		want := []any{early, "never", early, late, time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC), early}
		const query = "SELECT at, day, made FROM event ORDER BY at"
		Equal(t, Must(all(db, query)), want)
		tx := Must(db.Begin())
		defer tx.Rollback()
		Equal(t, Must(all(tx, query)), want)
		rows := Must(tx.Query(query))
		Equal(t, Must(rows.ColumnTypes())[2].DatabaseTypeName(), "TIMESTAMP")
	})
}

func TestSQLTimesKeepTheirDay(t *testing.T) {
	name := "sql?socket=" + Start(t, "sql").Socket
	db, tokyo := withTable(t, name), Must(time.LoadLocation("Asia/Tokyo"))
	Must(db.Exec("CREATE TABLE person(born DATE)"))
	Must(db.Exec("INSERT INTO person VALUES (?), ('1990-05-01T00:00:00+02:00')", time.Date(1990, 5, 1, 0, 0, 0, 0, tokyo)))
	expect(t, db, "SELECT born || '' FROM person", "[1990-04-30 15:00:00+00:00 1990-05-01T00:00:00+02:00]")
	expect(t, db, "SELECT born FROM person", "[1990-04-30 15:00:00 +0000 UTC 1990-05-01 00:00:00 +0200 +0200]")
	expect(t, Open(t, name+"&loc=Asia/Tokyo"), "SELECT born FROM person", "[1990-05-01 00:00:00 +0900 JST 1990-05-01 07:00:00 +0900 JST]")
	Fails(t, Err(sql.Open("ptwop", name+"&loc=Nowhere")))
}

func TestSQLNumberedParametersInAScript(t *testing.T) {
	db := withTable(t, "sql?socket="+Start(t, "sql").Socket)
	const script = "DELETE FROM t; INSERT INTO t(v) VALUES (?1); INSERT INTO t(v) VALUES (?2), (?1); SELECT v FROM t"
	expect(t, db, script, "[a b a]", "a", "b")
	expect(t, db, script, "[a c b]", "a", "b", "c")
	Fails(t, Err(db.Exec(script, "a")))
	Fails(t, Err(db.Exec(script, "a", "b", "c", "d")))
	Fails(t, Err(db.Exec("SELECT ?1; SELECT ?1, ?", "a", "b")))
}

func TestSQLParametersAndScripts(t *testing.T) {
	db := withTable(t, "sql?socket="+Start(t, "sql").Socket)
	db.SetMaxOpenConns(1)
	expect(t, db, "SELECT :b, @a, $c, :b", "[2 1 3 2]", sql.Named("a", 1), sql.Named("b", 2), sql.Named("c", 3))
	expect(t, db, "SELECT $2, $1, $2", "[b a b]", "a", "b")
	expect(t, db, "SELECT ?2, ?1, ?", "[b a c]", "a", "b", "c")
	expect(t, db, "SELECT '?;''?' AS \"?;\", /* ?; */ ? AS [;?], 1 AS `?;`, 2 AS a$b; -- ?;", "[?;'? x 1 2]", "x")
	expect(t, db, " ; -- nothing", "[]")
	for _, args := range [][]any{{}, {1, 2}, {sql.Named("a", 1)}} {
		Fails(t, Err(db.Exec("INSERT INTO t(v) VALUES (?)", args...)))
	}
	for _, broken := range []string{"SELECT '", "SELECT $0", "SELECT ?99999999999", "SELECT :", "WITH )", "PRAGMA", "BEGIN", "CREATE TRIGGER x;"} {
		Fails(t, Err(db.Exec(broken)))
	}

	result := Must(db.Exec(`
		CREATE TABLE log(v);
		CREATE TRIGGER copy AFTER INSERT ON t BEGIN
			INSERT INTO log SELECT CASE WHEN 1 THEN new.v END; INSERT INTO log VALUES ('end');
		END;
		INSERT INTO t(v) VALUES (?); WITH a(v) AS (SELECT ?), b AS (SELECT 1) INSERT INTO t(v) SELECT v FROM a`, "a", "b"))
	Equal(t, []int64{Must(result.RowsAffected()), Must(result.LastInsertId())}, []int64{2, 2})
	Fails(t, Err(db.Exec("DELETE FROM log; SELECT missing")))
	expect(t, db, "SELECT v FROM log", "[a end b end]")
	expect(t, db, "SELECT last_insert_rowid()", "[2]")
	expect(t, db, "DELETE FROM t WHERE id = 1 RETURNING v", "[a]")

	Fails(t, Err(db.Prepare("INSERT INTO t VALUS (1, 2)")))
	Must(db.Prepare("DELETE FROM log"))
	Must(db.Prepare(numbers(math.MaxInt64) + "SELECT count(*) FROM n"))
	Equal(t, len(Must(all(db, "EXPLAIN QUERY PLAN DELETE FROM log WHERE v = 'a'"))), 4)
	expect(t, db, "SELECT count(*) FROM log", "[4]")

	expect(t, db, "PRAGMA foreign_keys", "[1]")
	Must(db.Exec("PRAGMA foreign_keys = OFF"))
	Must(db.Exec("PRAGMA main.user_version(3)"))
	expect(t, db, "PRAGMA foreign_keys", "[0]")
	Must(db.Exec("PRAGMA case_sensitive_like(1)"))
	Must(db.Exec("PRAGMA recursive_triggers = ON"))
	expect(t, db, "SELECT 'a' LIKE 'A', * FROM pragma_recursive_triggers", "[0 1]")
	Must(db.Exec("PRAGMA case_sensitive_like = OFF"))
	expect(t, db, "SELECT 'a' LIKE 'A', * FROM pragma_recursive_triggers", "[1 1]")
	expect(t, db, "PRAGMA user_version", "[3]")
	expect(t, db, "PRAGMA table_info(log)", "[0 v  0 <nil> 0]")
}

func TestSQLOptions(t *testing.T) {
	d := Start(t, "sql", "tables")
	for _, name := range []string{"", "?stale=true", "sql?stale=maybe", "sql?busy_timeout=5", "sql?unknown=1", "sql?socket=%"} {
		Fails(t, Err(sql.Open("ptwop", name)))
	}
	for _, partition := range []string{"a", "b"} {
		tx := Must(withTable(t, "sql?partition="+partition+"&socket="+d.Socket).Begin())
		Must(tx.Exec("INSERT INTO t VALUES (1, ?)", partition))
		Check(tx.Commit())
	}
	expect(t, Open(t, "sql?partition=*&stale=true&socket="+d.Socket), "SELECT partition, v FROM t ORDER BY 1", "[a a b b]")

	large := numbers(3) + "INSERT INTO t SELECT i, zeroblob(500000) FROM n"
	Is(t, Err(withTable(t, "tables?socket="+d.Socket).Exec(large)), ptwop.ErrTooLarge)
	Must(Open(t, "tables?split=true&socket="+d.Socket).Exec(large))
	Is(t, Err(Open(t, "tables?socket="+d.Socket).Exec("INSERT INTO t VALUES (9, ?)", make([]byte, 3<<20))), ptwop.ErrTooLarge)
}

func TestSQLResultsOfSeveralPages(t *testing.T) {
	eachType(t, func(t *testing.T, db *sql.DB) {
		check := func(db querier) {
			values := Must(all(db, twoPages))
			Equal(t, len(values), 100_001)
			for i, value := range values {
				Equal[any](t, value, int64(i+1))
			}
		}
		check(db)
		tx := Must(db.Begin())
		check(tx)
		Check(tx.Commit())
		tx = Must(db.BeginTx(Context(t), &sql.TxOptions{ReadOnly: true}))
		check(tx)
		Check(tx.Commit())
	})
}

// Its rows fill three responses.
var wide = numbers(20) + "SELECT i, printf('%500000d', i) FROM n"

func TestSQLCursors(t *testing.T) {
	Slow(t)
	d := Start(t, "sql")
	proxy := NewProxy(t, d)
	db := withTable(t, "sql?socket="+proxy.Socket)
	Equal(t, len(Must(all(db, wide))), 40)
	Check(Must(db.Query(wide)).Close())
	Equal(t, proxy.Calls("query.close"), 1)

	proxy.Script("query.next", LoseResponse)
	Is(t, Err(all(db, wide)), ptwop.ErrNotFound)
	proxy.Script("sql.query", func(request Request, _ func() []byte) []byte {
		return fmt.Appendf(nil, `{"id":%d,"result":{"columns":["a"],"rows":[],"more":false,"omitted":["far"]}}`+"\n", request.ID)
	})
	Fails(t, Err(all(db, "SELECT 1")))

	returning := numbers(20) + "INSERT INTO t(v) SELECT i FROM n RETURNING printf('%500000d', v)"
	Equal(t, strings.Contains(Err(all(db, returning)).Error(), "the statement has run"), true)
	tx := Must(db.Begin())
	Equal(t, len(Must(all(tx, returning))), 20)
	Check(tx.Commit())
	expect(t, db, "SELECT count(*) FROM t", "[40]")
}

// It fills two responses, and costs little.
var twoPages = numbers(100_001) + "SELECT i FROM n"

func TestSQLResultsWaitForACursor(t *testing.T) {
	Slow(t)
	db := Open(t, "sql?socket="+Start(t, "sql").Socket)
	var nested []*sql.Rows
	for range 40 {
		nested = append(nested, Must(db.Query(twoPages)))
	}
	for _, rows := range nested {
		read := 0
		for rows.Next() {
			read++
		}
		Check(rows.Err())
		Equal(t, read, 100_001)
	}
}

func TestSQLASlowReaderKeepsItsCursor(t *testing.T) {
	Slow(t)
	t.Parallel()
	rows := Must(Open(t, "sql?socket="+Start(t, "sql").Socket).Query(wide))
	var read int
	for rows.Next() {
		if read++; read <= 6 {
			time.Sleep(11 * time.Second) // In all, longer than the daemon keeps an idle cursor.
		}
		var i int
		Check(rows.Scan(&i, new(string)))
		Equal(t, i, read)
	}
	Check(rows.Err())
	Equal(t, read, 20)
}

func TestSQLContextEndsAQuery(t *testing.T) {
	db := Open(t, "sql?socket="+Start(t, "sql").Socket)
	ctx, cancel := context.WithTimeout(Context(t), 50*time.Millisecond)
	defer cancel()
	Is(t, db.QueryRowContext(ctx, numbers(math.MaxInt64)+"SELECT count(*) FROM n").Scan(new(int)), context.DeadlineExceeded)
	expect(t, db, "SELECT 1", "[1]")
}

func TestSQLADeadlineEndsAWriteInTheDaemon(t *testing.T) {
	db := withTable(t, "sql?busy_timeout=20s&socket="+Start(t, "sql").Socket)
	ctx, cancel := context.WithTimeout(Context(t), 200*time.Millisecond)
	defer cancel()
	_, err := db.ExecContext(ctx, numbers(math.MaxInt64)+"INSERT INTO t(v) SELECT count(*) FROM n")
	Is(t, err, context.DeadlineExceeded)
	Must(db.Exec("INSERT INTO t(v) VALUES ('next')"))
	expect(t, db, "SELECT v FROM t", "[next]")
}

func TestSQLCancellingEndsAWriteInTheDaemon(t *testing.T) {
	type executor interface {
		ExecContext(context.Context, string, ...any) (sql.Result, error)
	}
	eachType(t, func(t *testing.T, db *sql.DB) {
		for _, open := range []func() executor{func() executor { return db }, func() executor { return insertOne(db) }} {
			writer := open()
			ctx, cancel := context.WithCancel(context.Background())
			time.AfterFunc(100*time.Millisecond, cancel)
			Is(t, Err(writer.ExecContext(ctx, numbers(math.MaxInt64)+"INSERT INTO t(v) SELECT count(*) FROM n")), context.Canceled)
			Must(db.Exec("INSERT INTO t(v) VALUES ('next')"))
		}
		expect(t, db, "SELECT v FROM t", "[next next]")
	})
}

func TestALogCanBeReadButNotWritten(t *testing.T) {
	d := Start(t, "log")
	Must(Connect(t, ptwop.Config{Socket: d.Socket}).Log.Add(Context(t), ptwop.LogAddParams{Channel: "log", Value: map[string]int{"n": 7}}))
	db := Open(t, "log?socket="+d.Socket)
	Check(db.Ping())
	expect(t, db, `SELECT "/n", value FROM log WHERE time_ms > ?`, `[7 {"n":7}]`, 0)
	_, err := db.Exec("DELETE FROM log")
	Is(t, err, ptwop.ErrWrongType)
}
