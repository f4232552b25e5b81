test('unit query', executable('unit_query', 'cursors_test.cpp',
  kwargs: unit_program, dependencies: [query_dep], include_directories: include_directories('../..')), suite: 'unit')
