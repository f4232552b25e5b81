# The types of data. From its name follow a type's files, here and in rpc/methods, its tests, and its row in the table.
types = ['log', 'count', 'kv', 'owned', 'doc', 'raft', 'sql', 'tables', 'file']

type_sources = []
includes = ''
rows = []
foreach type : types
  type_sources += type + '.cpp'
  includes += '#include "types/@0@.h"\n'.format(type)
  rows += '&@0@_type()'.format(type)
endforeach
table = configure_file(input: 'table.cpp.in', output: 'table.cpp',
  configuration: {'includes': includes, 'rows': ', '.join(rows)})

types_lib = static_library('types', 'doc_cover.cpp', 'doc_index.cpp', 'doc_fold.cpp', 'doc_judge.cpp', 'doc_row.cpp', 'document.cpp', 'keys.cpp', 'lww.cpp', 'lww_index.cpp', 'lww_judge.cpp', 'lww_type.cpp', 'consensus_type.cpp', 'placement.cpp', 'merge_patch.cpp', 'type.cpp', table, type_sources, 'version_jump.cpp', 'doc_index_builder.cpp',
  'file_id.cpp', 'owned_reads.cpp', 'owned_row.cpp', 'record.cpp', 'restate.cpp', 'owned_paths.cpp', 'doc_conflicts.cpp',
  'conflict_search.cpp', 'conflict_tracker.cpp', 'ended_conflicts.cpp', 'repeated_winners.cpp', 'replaced_values.cpp', dependencies: [access_dep])
types_dep = declare_dependency(link_with: types_lib, dependencies: [access_dep])
