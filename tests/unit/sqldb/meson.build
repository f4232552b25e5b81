# Cursors over SQL results, the integrity check, and reading ahead.
test('unit sqldb', executable('unit_sqldb', 'cursors_test.cpp', 'integrity_test.cpp', 'read_ahead_test.cpp',
  kwargs: unit_program, dependencies: [sqldb_dep, sqlite_dep], include_directories: include_directories('../..')), suite: 'quick')
