# Cursors over SQL results.
test('unit sqldb', executable('unit_sqldb', 'cursors_test.cpp',
  kwargs: unit_program, dependencies: [sqldb_dep], include_directories: include_directories('../..')), suite: 'quick')
