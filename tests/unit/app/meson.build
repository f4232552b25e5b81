# The daemon's worker threads and queues.
test('unit app', executable('unit_app', 'fair_worker_test.cpp', 'inbox_test.cpp', 'parallel_loop_test.cpp',
  kwargs: unit_program, dependencies: [base_dep, threads_dep]), suite: 'quick')
