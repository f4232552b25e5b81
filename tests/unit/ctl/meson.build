# The arguments, help, output and CSV handling of ptwopctl.
test('unit ctl', executable('unit_ctl', 'arguments_test.cpp', 'batch_lines_test.cpp', 'checks_test.cpp', 'command_test.cpp',
  'completion_test.cpp', 'csv_test.cpp', 'csv_writer_test.cpp', 'decode_test.cpp', 'help_test.cpp', 'options_test.cpp', 'progress_test.cpp', 'render_test.cpp',
  'socket_path_test.cpp', 'sql_text_test.cpp', 'status_test.cpp', 'text_test.cpp', 'times_test.cpp', 'typed_value_test.cpp',
  kwargs: unit_program, dependencies: [ctl_dep]), suite: 'quick')
