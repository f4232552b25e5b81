type_tests = []
foreach type : types
  type_tests += type + '_test.cpp'
endforeach
# The channel types and their merge laws.
test('unit types', executable('unit_types', type_tests, 'doc_conflicts_test.cpp', 'doc_index_test.cpp', 'judge_test.cpp', 'keys_test.cpp', 'laws_test.cpp', 'past_test.cpp', 'retention_test.cpp', 'version_jump_test.cpp',
  include_directories: include_directories('../..'),
  kwargs: unit_program, dependencies: [types_dep]), suite: ['quick', 'deep'])
