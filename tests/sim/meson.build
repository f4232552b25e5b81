sim = executable('sim', 'main.cpp', 'actions.cpp', 'checker.cpp', 'disk.cpp', 'erasures.cpp', 'hostile.cpp', 'minimise.cpp', 'model.cpp', 'plan.cpp',
  'pool.cpp', 'purges.cpp', 'random.cpp', 'retention_plan.cpp', 'rows.cpp', 'signatures.cpp', 'streams.cpp', 'world.cpp',
  include_directories: include_directories('../support'),
  dependencies: [engine_dep, cli11_dep, sodium_dep, threads_dep, cpp.find_library('dl', required: false)])

# Small enough to have its deliberate bugs in every build.
group_sim = executable('group_sim', 'groups.cpp', raft_sources, cpp_args: '-DPTWOP_MUTANTS', dependencies: [list_dep, cli11_dep])
executable('beside', 'beside.cpp', raft_sources, cpp_args: '-DPTWOP_MUTANTS', dependencies: [list_dep, cli11_dep])
test('sim groups', group_sim, args: ['--count', '1000'], suite: 'sim', timeout: 600)
test('sim group mutants', group_sim, args: ['--count', '1000', '--mutants', files('group_mutants.txt')], suite: 'sim', timeout: 600)

sql_sim = executable('sql_sim', 'sql.cpp', 'sql_clients.cpp', 'sql_history.cpp', 'sql_replicas.cpp', 'disk.cpp', 'pool.cpp', 'random.cpp',
  'seeds_main.cpp', 'signatures.cpp', '../support/replicas.cpp',
  dependencies: [sqldb_dep, sqlite_dep, cli11_dep, sodium_dep, threads_dep, cpp.find_library('dl', required: false)])
owned_sim = executable('owned_sim', 'owned.cpp', 'owned_authors.cpp', 'owned_model.cpp', 'pool.cpp', 'random.cpp', 'seeds_main.cpp',
  'signatures.cpp', '../support/replicas.cpp',
  dependencies: [engine_dep, cli11_dep, sodium_dep, threads_dep, cpp.find_library('dl', required: false)])
tables_sim = executable('tables_sim', 'tables.cpp', 'tables_model.cpp', 'tables_replicas.cpp', 'disk.cpp', 'pool.cpp', 'random.cpp',
  'seeds_main.cpp', 'signatures.cpp', '../support/replicas.cpp',
  dependencies: [sqldb_dep, cli11_dep, sodium_dep, threads_dep, cpp.find_library('dl', required: false)])
if not get_option('mutants')
  test('sim rows', executable('rows_test', 'rows_test.cpp', 'rows.cpp', kwargs: unit_program,
    include_directories: include_directories('../support'), dependencies: [engine_dep]), suite: 'sim')
  test('sim tables', tables_sim, suite: 'sim', timeout: 600)
  test('sim sql', sql_sim, suite: 'sim', timeout: 600)
  test('sim owned', owned_sim, suite: 'sim', timeout: 600)
endif

executable('older_sim', 'older.cpp', 'older_daemon.cpp', 'disk.cpp', 'pool.cpp', 'random.cpp', 'signatures.cpp', export_dynamic: true,
  dependencies: [engine_dep, cli11_dep, sodium_dep, threads_dep, cpp.find_library('dl', required: false)])

# Each uses all cores. Some of the seeds are fresh in every run: what it says names them.
if get_option('mutants')
  test('sim mutants', sim, args: ['--mutants', files('mutants.txt'), '--some', '12', '--count', '500'], suite: 'sim', timeout: 1200)
  test('unit mutants', executable('unit_mutants', 'unit_mutants.cpp', '../unit/engine/compaction_test.cpp', '../unit/engine/excerpt_test.cpp',
    '../unit/engine/partitions_test.cpp', '../unit/engine/rescue_test.cpp', '../unit/engine/sweep_test.cpp', '../unit/engine/cut_off_test.cpp',
    '../unit/engine/again_test.cpp', '../unit/doctest_main.cpp', '../support/replicas.cpp',
    include_directories: include_directories('../support'), override_options: ['optimization=0', 'unity=off'],
    dependencies: [engine_dep]), suite: 'sim', timeout: 1200)
  test('sim sql mutants', sql_sim, args: ['--mutants', files('sql_mutants.txt'), '--count', '500'], suite: 'sim', timeout: 1200)
  test('sim owned mutants', owned_sim, args: ['--mutants', files('owned_mutants.txt'), '--count', '500'], suite: 'sim', timeout: 1200)
  test('sim tables mutants', tables_sim, args: ['--mutants', files('tables_mutants.txt'), '--count', '500'], suite: 'sim', timeout: 1200)
elif get_option('b_sanitize') != 'none'
  test('sim short', sim, args: ['--fixed', '50', '--fresh', '50'], suite: 'sim', timeout: 1200)
else
  test('sim short', sim, args: ['--fixed', '200', '--fresh', '100'], suite: 'sim', timeout: 1200)
  test('sim more', sim, args: ['--from', '201', '--count', '300', '--fresh', '600'], suite: 'long', timeout: 3600)
  test('sim forgetting', sim, args: ['--seconds', '300', '--forgetting'], suite: 'long', timeout: 3600)
  test('sim long', sim, args: ['--fixed', '25', '--fresh', '25', '--minutes', '10'], suite: 'long', timeout: 10800)
endif
