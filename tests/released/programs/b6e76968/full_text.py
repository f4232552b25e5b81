"""An FTS5 table with its own content follows its trigger's WHEN, also after a rebuild of its table."""

from ptwop import Client, dbapi

TRIGGER = """create trigger added after insert on post begin
  insert into search(rowid, title) select id, lower(title) from post where id = new.id and not draft;
end"""

Client().channel.create("blog", "tables", schema="own")
db = dbapi.connect("blog")
with db.migration():
    db.execute("create table post(id integer primary key, title text, draft default 0)")
    db.execute("create virtual table search using fts5(title)")
    db.execute(TRIGGER)
    db.execute("pragma user_version = 1")
with db:
    db.execute("insert into post(title, draft) values ('Green tea', 0), ('Black tea', 1)")
with db.migration():
    db.execute("create table new_post(id integer primary key, title text not null, draft default 0)")
    db.execute("insert into new_post select * from post")
    db.execute("drop table post")
    db.execute("alter table new_post rename to post")
    db.execute(TRIGGER)
    db.execute("pragma user_version = 2")
with db:
    db.execute("insert into post(title) values ('White tea')")
assert db.execute("select title from search('tea') order by rowid").fetchall() == [("green tea",), ("white tea",)]
assert db.execute("select count(*) from ptwop_conflicts").fetchone() == (0,)
