"""`.import` and SQL scripts read files as people save them, or refuse and name the cause.

Run it when you change `ctl/csv/reader`, `ctl/decode`, `ctl/bulk/table_load`, `ctl/csv/import_layout`, `ctl/sql/text`.
"""

import contextlib
import gzip
import itertools
import json
import os
import resource
import socket
import subprocess
import threading
import unittest

import fixtures
from daemon import PATIENCE_S, PTWOPCTL, Daemon

DONE, FAILED, USAGE = 0, 1, 3
OUTCOME_UNKNOWN = 602

PEOPLE = 'name,city\nJosé,Zürich\n"Smith, Ann",Rome\n'
ROWS = [["José", "Zürich"], ["Smith, Ann", "Rome"]]
TEXTS = "name text, city text"
AMOUNTS = "name text, amount real"


class Files(unittest.TestCase):
    """All tests share one daemon. Each import gets a table of its own."""

    numbers = itertools.count()

    @classmethod
    def setUpClass(cls):
        stack = contextlib.ExitStack()
        cls.addClassCleanup(stack.close)
        cls.folder = fixtures.temporary_folder(stack)
        cls.daemon = Daemon(cls.folder / "one")
        stack.callback(cls.daemon.kill)
        cls.daemon.start()
        cls.daemon.call("channel.create", name="shop", type="sql")

    def shell(self, *arguments, stdin=b"", channel="shop", **more):
        environment = {"PATH": os.environ["PATH"], "HOME": str(self.folder), "PTWOP_SOCKET": str(self.daemon.socket_path)}
        return subprocess.run(
            [PTWOPCTL, "sql", channel, *arguments],
            input=stdin,
            capture_output=True,
            timeout=PATIENCE_S,
            env=environment,
            cwd=self.folder,
            **more,
        )

    def query(self, sql, channel="shop"):
        return self.daemon.call("sql.query", channel=channel, sql=sql, limit=10_000)["rows"]

    def new_table(self, columns=None):
        """Returns an unused name. Creates the table if `columns` is given."""
        self.table = f"t{next(self.numbers)}"
        if columns:
            self.daemon.call("sql.exec", channel="shop", statements=[{"sql": f"create table {self.table}({columns})"}])
        return self.table

    def column_names(self):
        return [name for (name,) in self.query(f"select name from pragma_table_info('{self.table}')")]

    def rows(self):
        return self.query(f"select * from {self.table} order by rowid")

    def load(self, content, columns, options):
        (self.folder / "in.csv").write_bytes(content if isinstance(content, bytes) else content.encode())
        return self.shell(f".import {options} in.csv {self.new_table(columns)}")

    def reads(self, content, columns, rows, options="", warning=None, names=None):
        """The import stores `rows`. It prints nothing, unless a warning is expected."""
        with self.subTest(content=content[:80], columns=columns, options=options):
            done = self.load(content, columns, options)
            self.assertEqual(done.returncode, DONE, done.stderr)
            self.assertEqual(self.rows(), rows)
            if names:
                self.assertEqual(self.column_names(), names)
            self.assertRegex(done.stderr.decode(), f"warning: in.csv.*{warning}" if warning else r"\A\Z")

    def refuses(self, content, columns, cause, options=""):
        with self.subTest(content=content[:80], columns=columns, options=options):
            done = self.load(content, columns, options)
            self.assertEqual(done.returncode, USAGE, done.stderr)
            self.assertRegex(done.stderr.decode(), cause + ".* Nothing was written.")
            self.assertEqual(self.rows() if columns else self.column_names(), [])

    def needs_force(self, content, columns, rows, cause, options="", confirmed_by=None, names=None):
        """The import is refused. It stores `rows` with --force, and silently with the flags `confirmed_by`."""
        self.refuses(content, columns, cause + ".*--force", options)
        self.reads(content, columns, rows, f"{options} --force", cause, names)
        if confirmed_by:
            self.reads(content, columns, rows, f"{options} {confirmed_by}", names=names)

    def reads_people(self, content, **more):
        for columns in (None, TEXTS):
            self.reads(content, columns, ROWS, names=["name", "city"], **more)

    # --- .import ---

    def test_line_ends(self):
        for end in ("\r\n", "\r", "\r\r\n"):
            self.reads_people(PEOPLE.replace("\n", end))
        self.reads('name,city\r"a\r\nb","c\rd"', TEXTS, [["a\r\nb", "c\rd"]])

    def test_stray_quotes(self):
        for s in "\t|":
            text = f'name{s}city\na{s}"b\nc{s}d"\n'
            self.needs_force(text, TEXTS, [["a", f"b\nc{s}d"]], "line 2: a quote merges.*--no-quotes", confirmed_by="--quotes")
            self.reads(text, TEXTS, [["a", '"b'], ["c", 'd"']], "--no-quotes")
        self.needs_force('name\t"city\na\tb"\nc\td\n', None, [["c", "d"]], "line 1: a quote merges")
        self.reads('name\tcity\n"a\tb"\t"c\nd"\n', TEXTS, [["a\tb", "c\nd"]])
        for rows in ('a\t"b\n', 'a\t"b" c\n', '"a\tb\nc\td"\n'):
            self.refuses("name\tcity\n" + rows, TEXTS, "line 2: .*--no-quotes")

    def test_encodings(self):
        for encoding in ("utf-8-sig", "utf-16", "utf-32"):
            self.reads_people(PEOPLE.encode(encoding))
        for encoding in ("UTF-16LE", "UTF-16BE"):
            self.refuses(PEOPLE.encode(encoding), None, "line 1: .*zero byte.*--encoding")
            self.reads_people(PEOPLE.encode(encoding), options=f"--encoding {encoding}")
        self.reads('name,city\r\n"a\r\nb",c\r\n'.encode("utf-16"), TEXTS, [["a\r\nb", "c"]])
        self.refuses(PEOPLE.encode("cp1252"), None, r'line 2: "Jos\\xe9" is not valid UTF-8.*--encoding WINDOWS-1252')
        self.reads_people(PEOPLE.encode("cp1252"), options="--encoding windows-1252")
        self.reads_people(PEOPLE.encode("utf-32"), options="--encoding=UTF-32")
        for name, family in (("UTF-16", "UTF-16"), ("utf16", "UTF-16"), ("UCS-2", "UTF-16"), ("UTF-32", "UTF-32")):
            for order in ("LE", "BE"):
                self.refuses(PEOPLE.encode(family + order), None, f"{family}LE or --encoding {family}BE", f"--encoding {name}")
        self.refuses("имя,город\nя,ты\n".encode("utf-16-le"), None, "line 1: .*--encoding UTF-16LE")
        self.refuses(b"name,city\na,b\nc,\x81\n", None, "line 3: .*not valid CP1252", "--encoding CP1252")
        self.refuses(PEOPLE.encode("utf-8-sig"), None, "byte-order mark", "--encoding CP1252")
        self.refuses(PEOPLE, None, "unknown", "--encoding nonsense")
        self.refuses(gzip.compress(PEOPLE.encode()), None, "gzip")
        self.refuses(b"PK\3\4\24\0", None, "workbook")

    def test_separators(self):
        for separator in ";\t|":
            self.reads_people("name_city\nJosé_Zürich\nSmith, Ann_Rome\n".replace("_", separator))
        self.reads_people('"name";"city"\n"José";"Zürich"\n"Smith, Ann";"Rome"\n')
        self.reads_people("sep=:\r\nname:city\r\nJosé:Zürich\r\nSmith, Ann:Rome\r\n")
        self.reads_people("name~city\nJosé~Zürich\nSmith, Ann~Rome\n", options="--separator ~")
        self.reads("Ann;2\nBob;3\n", AMOUNTS, [["Ann", 2], ["Bob", 3]])
        self.refuses("Ann;1,5\nBob;2,5\n", AMOUNTS, "--separator comma or --separator semicolon")
        self.reads("Ann;1,5\nBob;2,5\n", AMOUNTS, [["Ann", 1.5], ["Bob", 2.5]], "--separator semicolon --decimal comma")
        self.needs_force("a,b;c\n1,2;3\n", None, [["1", "2;3"]], "--separator semicolon would also fit", confirmed_by="--separator comma")
        self.refuses("name;city\nAnn;Rome\nBob\n", None, "line 3: it has 1 cell.*semicolon")

    def test_other_separators_inside_cells_stay(self):
        self.reads("a;b\nc;d\n", "tags", [["a;b"], ["c;d"]], "--no-header")
        self.reads("tags\na;b\nc\n", None, [["a;b"], ["c"]])
        self.needs_force("tags\na;b\nc;d\n", None, [["a;b"], ["c;d"]], "--header-line 2", confirmed_by="--separator comma")
        self.needs_force("1,a|b\n2,c|d\n", "id integer, tags", [[1, "a|b"], [2, "c|d"]], "--separator pipe")

    def test_spaces(self):
        padded = 'name, city\nAnn, "Rome, Italy"\nBob , " Oslo"\n'
        for columns in (None, TEXTS):
            self.needs_force(padded, columns, [["Ann", "Rome, Italy"], ["Bob", " Oslo"]], "spaces", names=["name", "city"])
            self.reads("name ,city\u00a0\n Ann , Rome\n", columns, [[" Ann ", " Rome"]], names=["name", "city"])
        self.reads("name, city\nAnn, Rome\n", None, [["Ann", " Rome"]], "--as-is", names=["name", " city"])
        self.reads("1, a\n2,b\n", "id integer, t", [[1, " a"], [2, "b"]])

    def test_headings_are_matched_by_name(self):
        self.reads("CITY,Name\nRome,Ann\n", TEXTS, [["Ann", "Rome"]])
        self.reads("Last Name,first-name\nSmith,Ann\n", "first_name, last_name", [["Ann", "Smith"]])
        self.reads("ab,a_b\nx,y\n", "a_b, ab", [["y", "x"]])
        self.reads(
            "name\nAnn\n",
            "id integer primary key, name, city default 'Rome'",
            [[1, "Ann", "Rome"]],
            warning='no heading names "id", "city"',
        )
        extra = "city,note,name\nRome,x,Ann\n"
        self.refuses(extra, TEXTS, 'line 1: .*no column for the heading "note".*--ignore-extra')
        self.reads(extra, TEXTS, [["Ann", "Rome"]], "--ignore-extra")
        for columns in (None, TEXTS):
            self.refuses("name,city,Name\na,b,c\n", columns, "line 1: .*appears twice")
            self.refuses(PEOPLE + "\ufeff" + PEOPLE, columns, "line 4: it repeats the headings")

    def test_headings_with_other_names(self):
        self.refuses("name,town\nAnn,Rome\n", TEXTS, '"town", and no heading names "city".*--header to import by position')
        self.reads("name,town\nAnn,Rome\n", TEXTS, [["Ann", "Rome"]], "--header")
        self.refuses("town,name\nRome,Ann\n", TEXTS, '"town"', "--header")
        self.refuses("Wer,Betrag\nAnn,2\n", AMOUNTS, 'line 1: "Betrag" in column "amount" is not a number.*--header')
        self.reads("Wer,Betrag\nAnn,2\n", AMOUNTS, [["Ann", 2]], "--header")

    def test_files_without_headings(self):
        self.reads("name,2\nBob,3\n", AMOUNTS, [["name", 2], ["Bob", 3]])
        self.needs_force("Ann,Rome\n", TEXTS, [["Ann", "Rome"]], "line 1: .*imported as data", confirmed_by="--no-header")
        self.reads("name,city\n", TEXTS, [["name", "city"]], "--no-header")
        self.needs_force("Ann,2\nBob,3\n", None, [["Bob", "3"]], "line 1: .*--no-header", confirmed_by="--header")
        self.reads("Ann,2\nBob,3\n", None, [["Ann", "2"], ["Bob", "3"]], "--no-header", names=["c1", "c2"])
        self.reads(",name\n0,Ann\n", None, [["0", "Ann"]], names=["", "name"])

    def test_titles(self):
        for title in ("Report,\n,\n", "# Exported today\n# by Ann\n"):
            self.needs_force(title + PEOPLE, TEXTS, ROWS, "line 3: .*title.*--header-line 3", confirmed_by="--header-line 3")
            self.refuses(title + PEOPLE, None, "add --header-line 3")
        self.reads_people('The "big\n"report\n' + PEOPLE, options="--header-line 3")
        self.refuses("Bob,Oslo\n" + PEOPLE, TEXTS, "line 2: .*line 1 above it looks like data")

    def test_empty_rows_and_columns(self):
        self.reads_people(PEOPLE + ",\n  \n,\n", warning=r"line 4: .*\(3 in all\)")
        self.reads(PEOPLE + ",\n", TEXTS, [*ROWS, ["", ""]], "--as-is")
        self.reads(PEOPLE + '"",""\n', TEXTS, [*ROWS, ["", ""]])
        self.reads_people(PEOPLE.replace("\n", ",,\n"))
        self.reads_people('name,city\nJosé,Zürich,\n"Smith, Ann",Rome,\n')
        self.refuses("name,city\nBob,Oslo\nSmith, Ann,\n", TEXTS, "line 3: it has 3 cells")
        self.refuses("name,city,\nBob,Oslo,\nAnn,Rome,x\n", TEXTS, 'line 3: cell 3 contains "x", but has no heading')
        self.refuses("", None, "has no rows")

    def test_numbers(self):
        def amounts(*cells, separator=";"):
            return f"name{separator}amount\n" + "".join(f'a{separator}"{cell}"\n' for cell in cells)

        def stored(*values):
            return [["a", value] for value in values]

        self.reads(amounts("12,5"), AMOUNTS, stored(12.5), warning='line 2: "12,5".*decimal comma')
        self.needs_force(
            amounts("1.234", "12,5", "1\u00a0234,5", "-1.234.567"),
            AMOUNTS,
            stored(1234, 12.5, 1234.5, -1234567),
            'line 3: "12,5".*decimal comma.*"1.234"',
            confirmed_by="--decimal comma",
        )
        self.reads(amounts("1,234", "1,234.5", " 2e3 ", "", separator=","), AMOUNTS, stored(1234, 1234.5, 2000, None))
        self.reads(amounts("1.234", separator=","), AMOUNTS, stored(1.234))
        self.reads(amounts("9,007,199,254,740,993"), "name, amount bigint", stored(9007199254740993))
        self.refuses(amounts("1", "1,234", separator=","), AMOUNTS, 'line 3: "1,234" in column "amount" is ambiguous.*--decimal')
        self.refuses(amounts("1.234"), AMOUNTS, "ambiguous")
        self.reads(amounts("1.234"), AMOUNTS, stored(1234), "--decimal comma")
        self.reads(amounts("1.234"), AMOUNTS, stored(1.234), "--decimal point")
        self.refuses(amounts("1.5"), AMOUNTS, "not a number with a decimal comma", "--decimal comma")
        self.refuses(amounts("1.5", "2,5"), AMOUNTS, 'line 3: "2,5".*"1.5".* on line 2')
        for text in ("12 kg", "１２", "2024-01-02", "10.0.0.1"):
            self.needs_force(amounts(text), AMOUNTS, stored(text), f'line 2: "{text}" in column "amount" is not a number')
        self.reads(amounts("12 kg", "1,5", ""), AMOUNTS, stored("12 kg", "1,5", ""), "--as-is")
        self.needs_force(amounts(""), AMOUNTS + " not null", stored(""), "line 2: .*is empty")
        self.refuses(amounts("12a"), "name, amount integer primary key", "cannot store text")
        self.refuses(amounts(""), "name, amount integer primary key", "line 2: .*is empty")
        self.refuses("Item1,Sales 2024\nAnn,2\n", AMOUNTS, "line 1: .*--header")
        self.needs_force(amounts("n/a"), AMOUNTS, stored("n/a"), 'line 2: "n/a".*stored as text')
        self.reads(amounts("1,5", ""), "name, amount point", stored("1,5", ""))
        self.needs_force(amounts("1,5", "007"), None, stored("1,5", "007"), 'line 2: "1,5".*as text', confirmed_by="--type amount=text")
        self.reads(amounts("1,5"), None, stored(1.5), "--type amount=number --decimal comma")
        self.refuses(amounts("1,5"), None, "numeric columns.*--type COLUMN=number", "--decimal comma")
        self.needs_force(
            amounts("4,00639E+12"), "name, amount int", stored(4006390000000), "cut off", "--decimal comma", "--type amount=number"
        )

    def test_a_number_does_not_become_text_in_a_column_without_a_type(self):
        for cell in ("02134", "10001"):
            self.needs_force(f"zip\n{cell}\n", "zip", [[cell]], "line 2: .*no type", confirmed_by="--type zip=text")
        self.reads("zip\n10001\n", "zip", [[10001]], "--type zip=number")

    def test_dates_and_totals(self):
        self.needs_force("day\n2024-01-02\n01/02/2024\n", "day date", [["2024-01-02"], ["01/02/2024"]], 'line 3: "01/02/2024".*YYYY-MM-DD')
        self.needs_force(
            "day\n2460311.5\n1704153600\n45293\n", "day date", [[2460311.5], [1704153600], [45293]], 'line 4: "45293".*YYYY-MM-DD'
        )
        self.needs_force("name,amount\nAnn,2\nTotal,2\n", AMOUNTS, [["Ann", 2], ["Total", 2]], "line 3: .*totals", confirmed_by="--as-is")

    def test_a_repeated_key(self):
        content = "id,name\n1,Ann\n1,Bo\n"
        for columns in ("id integer primary key, name", "id integer primary key on conflict ignore, name"):
            self.refuses(content, columns, 'line 3: the key "1" already occurred on line 2.*--last-wins')
            self.reads(content, columns, [[1, "Bo"]], "--last-wins")

    def test_a_conflict_clause_drops_no_row(self):
        for clause in ("replace", "ignore"):
            done = self.load("name,city\nAnn,Rome\nBo,Rome\n", f"name, city unique on conflict {clause}", "")
            self.assertEqual((done.returncode, self.rows()), (FAILED, []))
            self.assertRegex(done.stderr.decode(), "line 3: .*UNIQUE")

    def test_skip(self):
        for headings in ("Who,Where", "name,town", "name ,city "):
            self.reads(headings + "\nAnn,Rome\n", TEXTS, [["Ann", "Rome"]], "--csv --skip 1")
        self.reads("city,name\nRome,Ann\n", TEXTS, [["Ann", "Rome"]], "--skip 1")
        self.reads("Report,\n,\n" + PEOPLE, TEXTS, ROWS, "--skip 3")
        self.reads(PEOPLE, TEXTS, ROWS, "--skip 1")
        self.needs_force(PEOPLE, TEXTS, ROWS[1:], "--skip leaves out the row below them. Write --header --skip 1 ", "--skip 2")
        self.reads(PEOPLE, TEXTS, ROWS[1:], "--header --skip 1")

    def test_the_printed_command_resumes_a_failed_import(self):
        def content(last):
            return ("Café\namount;id\n0,5;0\n;\n" + "".join(f"1.000;{number}\n" for number in [*range(1, 1100), last])).encode("cp1252")

        done = self.load(content(7), "id integer primary key, amount real", "--encoding CP1252 --force")
        self.assertEqual(done.returncode, FAILED, done.stderr)
        self.assertRegex(done.stderr.decode(), "line 1104: .*UNIQUE.*\n1000 of 1101 rows")
        (self.folder / "in.csv").write_bytes(content(1100))
        resumed = self.shell(done.stderr.decode().partition("To resume: ")[2])
        self.assertEqual((resumed.returncode, resumed.stderr), (DONE, b""))
        self.assertEqual(self.rows(), [[0, 0.5], *([number, 1000] for number in range(1, 1101))])

    def test_rows_whose_outcome_is_unknown_are_not_reported_as_missing(self):
        def relay(listener):
            """Passes requests to the daemon, but hides the result of each write."""
            with listener.accept()[0] as client, client.makefile("rb") as requests:
                for request in map(json.loads, requests):
                    response = {"result": self.daemon.call(request["method"], **request["params"])}
                    if request["method"] == "sql.exec":
                        response = {"error": {"code": OUTCOME_UNKNOWN, "message": "The leader was lost."}}
                    client.sendall(json.dumps({"jsonrpc": "2.0", "id": request["id"], **response}).encode() + b"\n")

        (self.folder / "in.csv").write_bytes(PEOPLE.encode())
        with socket.create_server(str(self.folder / "relay"), family=socket.AF_UNIX) as listener:
            threading.Thread(target=relay, args=[listener], daemon=True).start()
            done = self.shell(f".import in.csv {self.new_table(TEXTS)}", "--socket", self.folder / "relay")
        self.assertEqual((done.returncode, self.rows()), (FAILED, ROWS), done.stderr)
        self.assertIn("The next 2 may have been written", done.stderr.decode())

    def test_a_file_that_is_cut_during_the_import_is_reported(self):
        def relay(listener):
            """Passes requests to the daemon, and cuts the file at the first write."""
            with listener.accept()[0] as client, client.makefile("rb") as requests:
                for request in map(json.loads, requests):
                    if request["method"] == "sql.exec":
                        os.truncate(self.folder / "in.csv", len("a\n1\n"))
                    result = self.daemon.call(request["method"], **request["params"])
                    client.sendall(json.dumps({"jsonrpc": "2.0", "id": request["id"], "result": result}).encode() + b"\n")

        (self.folder / "in.csv").write_text("a\n1\n2\n3\n")
        with socket.create_server(str(self.folder / "cutter"), family=socket.AF_UNIX) as listener:
            threading.Thread(target=relay, args=[listener], daemon=True).start()
            done = self.shell(f".import in.csv {self.new_table()}", "--socket", self.folder / "cutter")
        self.assertEqual(done.returncode, FAILED, done.stderr)
        self.assertIn("it had 3 rows at first, but 1 were written", done.stderr.decode())

    def test_an_unclosed_quote_does_not_fill_memory(self):
        with (self.folder / "large.csv").open("wb") as file:
            file.write(b'id,name\n1,"Ada\n')
            file.truncate(1 << 30)  # sparse
        limit = 256 << 20
        done = self.shell(".import large.csv large", preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_DATA, (limit, limit)))
        self.assertEqual(done.returncode, USAGE, done.stderr)
        self.assertRegex(done.stderr.decode(), "line 2: a quote .* 1 MiB")

    def test_wrong_options(self):
        for options, cause in (
            ("--skp 1", "no option --skp"),
            (r"--separator \t", "tab"),
            ("--header --no-header", "combined"),
            ("--header-line 0", "line number"),
        ):
            done = self.load(PEOPLE, None, options)
            self.assertEqual(done.returncode, USAGE)
            self.assertIn(cause, done.stderr.decode())
        self.assertIn(b"--separator", self.shell(".import --help").stdout)
        self.assertEqual(self.shell(f".import in.csv {self.new_table()};").returncode, DONE)
        self.assertEqual(self.rows(), ROWS)

    # --- scripts ---

    def run_script(self, text, encoding="utf-8"):
        """Runs the script for a new table T(a), piped and with `.read`. Yields each result."""
        for piped in (True, False):
            content = text.replace("T", self.new_table("a")).encode(encoding, "surrogatepass")
            (self.folder / "in.sql").write_bytes(content)
            yield self.shell(stdin=content) if piped else self.shell(".read in.sql")

    def test_script_line_ends_and_encodings(self):
        lines = ["-- first", "insert into T values ('é\r\n\r'); -- second", ".headers off", "insert into T -- third", "values (2)"]
        for end, encoding in (("\n", "utf-8"), ("\r", "utf-8"), ("\r\n", "utf-8-sig"), ("\r\n", "utf-16"), ("\r", "utf-16")):
            for done in self.run_script(end.join(lines), encoding):
                with self.subTest(end=end, encoding=encoding):
                    self.assertEqual(done.returncode, DONE, done.stderr)
                    self.assertEqual(self.rows(), [["é\r\n\r" if end == "\n" else "é\n\r"], [2]])

    def test_an_endless_statement_does_not_fill_memory(self):
        limit = 256 << 20
        for start, cause in (
            ("insert into T values ('", "never closed"),
            ("insert into T /*", "never closed"),
            ("insert ", "semicolon"),
            (".read ", "semicolon"),
        ):
            with (self.folder / "large.sql").open("wb") as file:
                file.write(f"insert into T values (1);\n\n{start}".replace("T", self.new_table("a")).encode())
                file.truncate(1 << 30)  # sparse
            done = self.shell(".read large.sql", preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_DATA, (limit, limit)))
            self.assertEqual((done.returncode, self.rows()), (USAGE, [[1]]), done.stderr)
            self.assertRegex(done.stderr.decode(), f"line 3: .* 4 MiB.*{cause}")

    def test_comments_between_statements_may_have_any_size(self):
        limit = 32 << 20
        for start, end in (("/*\r\n", "*/"), ("\r\n--", ""), ("\r\n#", "")):
            with (self.folder / "large.sql").open("wb") as file:
                file.write(start.encode())
                file.seek(limit)
                file.write(f"{end}\r\ninsert into {self.new_table('a')} values (1);\r\n/* never closed".encode() + b"\r\n" * 100_000)
            done = self.shell(".read large.sql", preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_DATA, (limit, limit)))
            self.assertEqual((done.returncode, self.rows()), (USAGE, [[1]]), done.stderr)
            self.assertRegex(done.stderr.decode(), "line 4: .* never closed")

    def test_concatenated_scripts_with_byte_order_marks(self):
        for done in self.run_script("\ufeffinsert into T values (1);\n\ufeffbegin; insert into T values (2); commit;\n"):
            self.assertEqual(done.returncode, DONE, done.stderr)
            self.assertEqual(self.rows(), [[1], [2]])

    def test_a_script_stops_at_characters_that_would_be_misread(self):
        for statement, encoding, cause in (
            ("insert into T values ('é')", "cp1252", "not valid UTF-8.*iconv"),
            ("delete from T\0 where a = 2", "utf-8", "NUL"),
            ("alter table T add b default ‘x’", "utf-8", "typographic quote"),
            ("alter table T add b\u00a0integer", "utf-8", "no-break space"),
            ("insert into T values ('\udc00')", "utf-16", "not valid UTF-16"),
        ):
            for done in self.run_script(f"insert into T values (1);\r{statement};\rinsert into T values (3);", encoding):
                with self.subTest(statement=statement):
                    self.assertEqual(done.returncode, USAGE, done.stderr)
                    self.assertRegex(done.stderr.decode(), "line 2: .*" + cause)
                    self.assertEqual(self.rows(), [[1]])

    def test_a_dump_with_such_characters_loads_again(self):
        for channel in ("odd", "copy"):
            self.daemon.call("channel.create", name=channel, type="sql")
        self.daemon.call("sql.exec", channel="odd", statements=[{"sql": "create table t(a\u00a0b -- c\r, d\n, e default 'f\r\n')"}])
        done = self.shell(stdin=self.shell(".dump", channel="odd").stdout, channel="copy")
        self.assertEqual(done.returncode, DONE, done.stderr)
        self.assertEqual(self.query("select name, dflt_value from pragma_table_info('t')", "copy"), [["a\u00a0b", None], ["e", "'f\r\n'"]])


if __name__ == "__main__":
    unittest.main()
