"""Expensive SQL statements. Tests check their outcomes, and a benchmark their cost."""

import json

ZEROS = "hex(zeroblob(500000))"
SLOW_ROWS = f"with recursive n(s) as (select {ZEROS} union all select replace(s, '0', '0') from n) select count(*) as rows from n"
# Each takes half a minute or more if it is not interrupted.
SLOW = {
    "rows": SLOW_ROWS,
    "patterns without a loop": "with t(s) as materialized (select hex(zeroblob(200000))) select "
    + ", ".join(["s like '%" + "0" * 50 + "1'"] * 2000)
    + " from t",
    # As result columns, these calls would exhaust the memory in about as long as a test's deadline.
    "calls without a loop": f"with t(s) as materialized (select {ZEROS}) select 1 from t where 0 in ("
    + ", ".join(["unicode(upper(s))"] * 20000)
    + ")",
    "one call": f"select length(trim({ZEROS}, replace(hex(zeroblob(40000)), '0', '1') || '0'))",
}

NEAR_MATCH = "hex(zeroblob(250000)) || '1'"
WIDE_OBJECTS = [json.dumps({"in": {f"{prefix}{i}": 0 for i in range(35_000)}}) for prefix in "ab"]
# Each has a statement, its arguments and its result.
QUADRATIC_IN_SQLITE = (
    (f"select instr({ZEROS}, {NEAR_MATCH})", [], 0),
    (f"select length(replace({ZEROS}, {NEAR_MATCH}, ''))", [], 1_000_000),
    ("select printf('%d%.*c', 1, 2000000000, 'x')", [], None),
    ("select format('%5.2000000000c', 'x')", [], None),
    ("select count(*) from json_each(json_patch(?, ?), '$.in')", WIDE_OBJECTS, 70_000),
)
