// Package libraries runs programs that use GORM, sqlx and goose on the database/sql driver.
package libraries

import (
	"context"
	"database/sql"
	"errors"
	"testing"
	"testing/fstest"
	"time"

	"github.com/jmoiron/sqlx"
	"github.com/pressly/goose/v3"
	"gorm.io/driver/sqlite"
	"gorm.io/gorm"
	"gorm.io/gorm/clause"
	"gorm.io/gorm/logger"

	// The tests of sqlx import these, so go.mod must require them.
	_ "github.com/go-sql-driver/mysql"
	_ "github.com/lib/pq"

	"ptwopdb/ptwop"
	"ptwopdb/ptwop/ptwoptest"
	. "ptwopdb/tests/live/clients/go/rig"
)

// each runs a test with the data source names of new channels. "own" has a schema for each device.
func each(t *testing.T, test func(t *testing.T, name string), channels ...string) {
	d := Start(t, "sql", "tables")
	Must(d.Channel.Create(Context(t), ptwop.ChannelCreateParams{Name: "own", Type: "tables", Schema: "own"}))
	for _, channel := range channels {
		t.Run(channel, func(t *testing.T) { test(t, channel+"?socket="+d.Socket) })
	}
}

type Customer struct {
	gorm.Model
	Email  string `gorm:"index"`
	Active bool
	Photo  []byte
	Orders []Order
	Tags   []Tag `gorm:"many2many:customer_tags"`
}

type Order struct {
	ID         uint
	CustomerID uint
	Cents      int64
	Shipped    *time.Time
}

type Tag struct {
	Name string `gorm:"primaryKey"`
}

func openGORM(t *testing.T, name string) *gorm.DB {
	return Must(gorm.Open(sqlite.New(sqlite.Config{Conn: Open(t, name)}), &gorm.Config{Logger: logger.Discard}))
}

func TestGORM(t *testing.T) {
	each(t, func(t *testing.T, name string) {
		db := openGORM(t, name)
		for range 2 {
			Check(db.AutoMigrate(&Customer{}, &Order{}, &Tag{}))
		}
		shipped := time.Date(2026, 1, 2, 3, 4, 5, 6, time.UTC)
		ada := Customer{
			Email: "ada@example.org", Active: true, Photo: []byte{0, 255},
			Orders: []Order{{Cents: 1<<53 + 1, Shipped: &shipped}}, Tags: []Tag{{"new"}},
		}
		Check(db.Create(&ada).Error)
		var found Customer
		Check(db.Preload(clause.Associations).First(&found, ada.ID).Error)
		Equal(t, []any{found.Active, found.Photo, found.Orders, found.Tags}, []any{true, ada.Photo, ada.Orders, ada.Tags})
		Equal(t, found.CreatedAt.Equal(ada.CreatedAt), true)

		undo := errors.New("undo")
		Check(db.Transaction(func(tx *gorm.DB) error {
			Is(t, tx.Transaction(func(nested *gorm.DB) error {
				Check(nested.Delete(&ada).Error)
				return undo
			}), undo)
			return tx.Model(&found).Update("active", false).Error
		}))
		Check(db.First(&found, "active = ?", false).Error)

		orders := make([]Order, 2501)
		for i := range orders {
			orders[i].CustomerID = ada.ID
		}
		Check(db.CreateInBatches(orders, 500).Error)
		Check(db.Find(&orders).Error)
		Equal(t, len(orders), 2502)
		Check(db.Clauses(clause.OnConflict{DoNothing: true}).Create(&Tag{"new"}).Error)
		Fails(t, db.Create(&Tag{"new"}).Error)
		Fails(t, db.Create(&Order{CustomerID: ada.ID + 1}).Error)
		Check(db.Delete(&ada).Error)
		Is(t, db.First(&Customer{}).Error, gorm.ErrRecordNotFound)
	}, "sql", "tables", "own")
}

// GORM drops a column by rebuilding the table.
func TestGORMRebuildsAReferencedTable(t *testing.T) {
	each(t, func(t *testing.T, name string) {
		db := openGORM(t, name)
		Check(db.AutoMigrate(&Customer{}, &Order{}))
		Check(db.Create(&Customer{Email: "ada", Orders: []Order{{Cents: 1}}}).Error)
		Check(openGORM(t, name+"&migration=true").Migrator().DropColumn(&Customer{}, "Photo"))
		Equal(t, db.Migrator().HasColumn(&Customer{}, "Photo"), false)
		var found Customer
		Check(db.Preload("Orders").First(&found).Error)
		Equal(t, []any{found.Email, len(found.Orders)}, []any{"ada", 1})
	}, "sql", "own")
}

func TestSqlx(t *testing.T) {
	type person struct {
		Name string
		Born time.Time
	}
	each(t, func(t *testing.T, name string) {
		db := Must(sqlx.Connect("ptwop", name))
		defer db.Close()
		db.MustExec("CREATE TABLE person(name TEXT PRIMARY KEY, born DATE)")
		people := []person{{"ada", time.Date(1815, 12, 10, 0, 0, 0, 0, time.UTC)}, {"alan", time.Date(1912, 6, 23, 0, 0, 0, 0, time.UTC)}}
		tx := db.MustBegin()
		Must(tx.NamedExec("INSERT INTO person(name, born) VALUES (:name, :born)", people))
		Check(tx.Commit())
		query, args, err := sqlx.In("SELECT * FROM person WHERE name IN (?) ORDER BY born", []string{"alan", "ada"})
		Check(err)
		var found []person
		Check(db.Select(&found, db.Rebind(query), args...))
		Equal(t, found, people)
	}, "sql", "tables")
}

var migrations = fstest.MapFS{
	"1_items.sql": {Data: []byte(`-- +goose Up
CREATE TABLE item(id INTEGER PRIMARY KEY, name TEXT);
INSERT INTO item VALUES (1, 'tea; green');
-- +goose Down
DROP TABLE item;
`)},
	"2_titles.sql": {Data: []byte(`-- +goose Up
ALTER TABLE item RENAME COLUMN name TO title;
-- +goose StatementBegin
CREATE TRIGGER titled BEFORE INSERT ON item WHEN new.title = '' BEGIN SELECT RAISE(ABORT, 'no title'); END;
-- +goose StatementEnd
-- +goose Down
DROP TRIGGER titled;
ALTER TABLE item RENAME COLUMN title TO name;
`)},
	"3_broken.sql": {Data: []byte("-- +goose Up\nCREATE TABLE half(id INTEGER PRIMARY KEY);\nSELECT missing;\n")},
}

func TestGoose(t *testing.T) {
	each(t, func(t *testing.T, name string) {
		db, ctx := Open(t, name), Context(t)
		provider := Must(goose.NewProvider(goose.DialectSQLite3, Open(t, name+"&migration=true"), migrations))
		Is(t, Err(provider.Up(ctx)), ptwop.ErrInvalidParams)
		Equal(t, Must(provider.GetDBVersion(ctx)), 2)
		Equal(t, Must(provider.Status(ctx))[1].AppliedAt.IsZero(), false)
		Fails(t, Err(db.Exec("SELECT * FROM half")))
		Fails(t, Err(db.Exec("INSERT INTO item(title) VALUES ('')")))
		Must(provider.Down(ctx))
		var title string
		Check(db.QueryRow("SELECT name FROM item").Scan(&title))
		Equal(t, title, "tea; green")
		Must(provider.DownTo(ctx, 0))
		Equal(t, Must(provider.GetDBVersion(ctx)), 0)
	}, "sql", "own")
}

// behind returns the data source name of a device that has an orphan, and has received a migration
// that multiplies the prices. upgrade takes a name for migrations, and a version, 1 or 2.
func behind(t *testing.T, upgrade func(name string, version int64)) string {
	pair := ptwoptest.StartPair(t, ptwop.ChannelCreateParams{Name: "own", Type: "tables", Schema: "own"})
	till, van := "own?socket="+pair.A.Socket, "own?socket="+pair.B.Socket
	upgrade(till+"&migration=true", 1)
	upgrade(van+"&migration=true", 1)
	Must(Open(t, till).Exec("INSERT INTO customers(id) VALUES (1), (2); INSERT INTO orders(id, customer_id, cents) VALUES (1, 1, 4)"))
	pair.Sync(t)
	Must(Open(t, till).Exec("DELETE FROM customers WHERE id = 2"))
	Must(Open(t, van).Exec("INSERT INTO orders(id, customer_id, cents) VALUES (2, 2, 5)"))
	pair.Sync(t)
	upgrade(till+"&migration=true", 2)
	pair.Sync(t)
	Is(t, Err(total(Open(t, van))), ptwop.ErrAppBehind)
	return van
}

const convert = "UPDATE orders SET cents = cents * 100"

func total(db interface{ QueryRow(string, ...any) *sql.Row }) (cents int, err error) {
	err = db.QueryRow("SELECT sum(cents) FROM orders").Scan(&cents)
	return cents, err
}

func TestGooseOnADeviceThatIsBehind(t *testing.T) {
	files := fstest.MapFS{
		"1_tables.sql": {Data: []byte(`-- +goose Up
CREATE TABLE customers(id INTEGER PRIMARY KEY);
CREATE TABLE orders(id INTEGER PRIMARY KEY, customer_id INTEGER REFERENCES customers, cents INTEGER);
`)},
		"3_cents.sql": {Data: []byte("-- +goose Up\n" + convert + ";\n")},
	}
	inspect := &goose.GoFunc{RunDB: func(ctx context.Context, db *sql.DB) error {
		tx := Must(db.BeginTx(ctx, &sql.TxOptions{ReadOnly: true}))
		return errors.Join(Err(total(tx)), tx.Commit(), Err(total(db)))
	}}
	upgrade := func(name string, version int64) {
		provider := Must(goose.NewProvider(goose.DialectSQLite3, Open(t, name), files, goose.WithGoMigrations(goose.NewGoMigration(2, inspect, nil))))
		Must(provider.UpTo(Context(t), 2*version-1))
	}
	van := behind(t, upgrade)
	upgrade(van+"&migration=true", 2)
	Equal(t, Must(total(Open(t, van))), 900)
}

// AutoMigrate reads a row of each table to learn its columns.
func TestGORMOnADeviceThatIsBehind(t *testing.T) {
	upgrade := func(name string, version int64) {
		db := openGORM(t, name)
		Check(db.AutoMigrate(&Customer{}, &Order{}))
		Check(db.Exec([]string{"PRAGMA user_version = 1", convert + "; PRAGMA user_version = 2"}[version-1]).Error)
	}
	van := behind(t, upgrade)
	Is(t, openGORM(t, van).First(&Order{}).Error, ptwop.ErrAppBehind)
	upgrade(van+"&migration=true", 2)
	Equal(t, Must(total(Open(t, van))), 900)
}
