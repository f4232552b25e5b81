# What ptwopctl needs too. It does not use SQLite.
sql_text_dep = declare_dependency(link_with: static_library('sql_text', 'pragmas.cpp', 'tokens.cpp', dependencies: [base_dep]))

sql_lib = static_library('sql', 'blocks.cpp', 'changed_rows.cpp', 'client_functions.cpp', 'connection.cpp', 'django_functions.cpp', 'django_values.cpp', 'files.cpp', 'free_pages.cpp', 'functions.cpp', 'json_patch.cpp', 'orphans.cpp', 'overlay.cpp', 'plain.cpp', 'regexp.cpp', 'rights.cpp', 'schema_calls.cpp', 'spool.cpp', 'statement.cpp', 'time_zones.cpp', 'watchdog.cpp',
  dependencies: [cctz_dep, ipld_dep, re2_dep, sodium_dep, sqlite_dep, sql_text_dep])
sql_dep = declare_dependency(link_with: sql_lib, dependencies: [ipld_dep, sql_text_dep])
