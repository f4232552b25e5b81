from django.db import migrations

STATEMENTS = """
CREATE TABLE pages(body, size AS (length(body)))
CREATE VIRTUAL TABLE "odd "" words" USING fts5(body, tokenize=porter)
CREATE VIRTUAL TABLE terms USING fts5vocab('odd " words', row)
CREATE VIRTUAL TABLE external USING fts5(body, content=pages)
CREATE VIRTUAL TABLE contentless USING fts5(body, content='')
CREATE VIRTUAL TABLE shelves USING rtree(id, low, high, +label)
CREATE TRIGGER index_page AFTER INSERT ON pages BEGIN INSERT INTO "odd "" words"(rowid, body) VALUES (new.rowid, new.body); END
CREATE VIEW hits AS SELECT rowid AS page, rank AS shown FROM "odd "" words"('tea')
CREATE TABLE codes(code PRIMARY KEY, parent REFERENCES codes) WITHOUT ROWID
CREATE TABLE tickets(id INTEGER PRIMARY KEY AUTOINCREMENT)
INSERT INTO "odd "" words"("odd "" words", rank) VALUES ('rank', 'highlight(0, ''['', '']'')')
INSERT INTO pages(rowid, body) VALUES (7, 'green teas')
INSERT INTO shelves VALUES (4, 1.5, 2.5, 'top')
INSERT INTO codes VALUES (x'00ff', NULL), (1, x'00ff')
INSERT INTO tickets VALUES (2), (9)
DELETE FROM tickets WHERE id = 9
"""


class Migration(migrations.Migration):
    operations = [migrations.RunSQL(STATEMENTS.strip().splitlines())]
