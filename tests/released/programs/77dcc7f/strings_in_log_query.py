"""A log had no paths, so a double-quoted "/status" was a string even if entries had that field."""

import ptwop

db = ptwop.Client()
db.channel.create("access", "log")
db.channel.create("routes", "doc")
db.doc.put("routes", "web", {"port": 80})
for page in ("/status", "/status", "/health", "/about", "/about"):
    db.log.add("access", {"page": page, "status": 200})

for rest, count in {
    """where value ->> 'page' = "/health" """: 1,
    """where value ->> 'page' = "/status" """: 2,
    """where value ->> 'page' != "/status" """: 3,
    """where json_extract(value, '$.page') in ("/status", "/health")""": 3,
    """where replace(value ->> 'page', "/status", '') = ''""": 2,
    """as a, routes where "/port" = 80 and a.value ->> 'page' = "/status" """: 2,
    """as a, routes where not a.value ->> 'page' = "/page" """: 5,
}.items():
    rows = db.query.run(f"select count(*) from access {rest}")["rows"]
    assert rows == [[count]], (rest, rows)
