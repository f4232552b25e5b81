"""A log's fields are columns, with and without an index."""

import ptwop

db = ptwop.Client()
db.channel.create("access", "log")
db.channel.create("users", "doc")
db.doc.put("users", "ada", {"name": "Ada"})
db.log.add("access", {"page": "/home", "status": 200, "expected": 200, "user": "ada"})
db.log.add("access", {"page": "/about", "status": 500, "expected": 200, "user": "bob"})

for _ in range(2):
    for sql, expected in {
        """select "/page" from access where "/status" = 500""": [["/about"]],
        """select "/page" from access where "/expected" = "/status" """: [["/home"]],
        """select value ->> 'page' from access where "/status" > 200""": [["/about"]],
        """select a.value ->> 'page' from access a join users u on u.id = a."/user" """: [["/home"]],
        """select count(*) from access where value ->> 'status' = "/expected" """: [[1]],
    }.items():
        rows = db.query.run(sql)["rows"]
        assert rows == expected, (sql, rows)
    db.log.index("access", path="/status")
