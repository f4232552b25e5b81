# The encodings of nodes, packs and positions.
test('unit list', executable('unit_list', 'node_test.cpp', 'pack_test.cpp', 'position_test.cpp',
  kwargs: unit_program, dependencies: [list_dep], include_directories: include_directories('../..')), suite: ['quick', 'deep'])
