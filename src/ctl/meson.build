ctl_lib = static_library('ctl',
  'arguments.cpp', 'batch.cpp', 'batch_lines.cpp', 'checks.cpp', 'client.cpp', 'command.cpp', 'completion.cpp', 'connection.cpp', 'csv.cpp', 'csv_writer.cpp', 'decode.cpp',
  'doctor.cpp', 'help.cpp', 'input.cpp', 'keep.cpp', 'leaving.cpp', 'line_editor.cpp', 'lock.cpp', 'man.cpp', 'nearest.cpp', 'options.cpp', 'progress.cpp', 'reverting.cpp',
  'output.cpp', 'remarks.cpp', 'render.cpp', 'requests.cpp', 'run.cpp', 'schemas.cpp', 'shell.cpp', 'socket_path.cpp', 'sql.cpp',
  'sql_commands.cpp', 'sql_dump.cpp', 'sql_import.cpp', 'sql_rows.cpp', 'sql_session.cpp', 'sql_shell.cpp', 'sql_text.cpp',
  'csv_file.cpp', 'csv_separator.cpp', 'import_layout.cpp', 'import_options.cpp', 'import_rows.cpp', 'import_table.cpp', 'import_values.cpp',
  'number_text.cpp', 'sql_characters.cpp', 'sql_literal.cpp', 'sql_shell_transaction.cpp', 'sql_transaction.cpp', 'sql_virtual_tables.cpp',
  'status.cpp', 'text.cpp', 'times.cpp', 'typed_value.cpp', 'watch.cpp',
  cpp_args: edit_dep.found() ? ['-DPTWOP_LIBEDIT'] : [],
  dependencies: [rpc_wire_dep, base_dep, boost_dep, edit_dep])
ctl_dep = declare_dependency(link_with: ctl_lib, dependencies: [rpc_wire_dep, base_dep])
ptwopctl = executable('ptwopctl', 'main.cpp', dependencies: [ctl_dep], install: true)

foreach page, section : {'ptwopctl': '1', 'ptwopd': '8'}
  name = page + '.' + section
  custom_target(name, output: name, command: [ptwopctl, 'man', page], capture: true, build_by_default: true,
    install: true, install_dir: get_option('mandir') / 'man' + section, install_tag: 'man')
endforeach
foreach shell, where : {'bash': ['ptwopctl.bash', 'bash-completion/completions'], 'zsh': ['_ptwopctl', 'zsh/site-functions'],
                        'fish': ['ptwopctl.fish', 'fish/vendor_completions.d']}
  custom_target('completion ' + shell, output: where[0], command: [ptwopctl, 'completion', shell], capture: true,
    build_by_default: true, install: true, install_dir: get_option('datadir') / where[1])
endforeach
