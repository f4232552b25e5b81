ctl_lib = static_library('ctl',
  'arguments.cpp', 'batch.cpp', 'batch_lines.cpp', 'checks.cpp', 'client.cpp', 'command.cpp', 'completion.cpp',
  'child.cpp', 'descendants.cpp', 'supervisor.cpp',
  'connection.cpp', 'csv_writer.cpp', 'decode.cpp', 'doctor.cpp', 'help.cpp', 'input.cpp', 'keep.cpp', 'leaving.cpp',
  'lock.cpp', 'man.cpp', 'name_book.cpp', 'nearest.cpp', 'opening.cpp', 'options.cpp', 'output.cpp', 'progress.cpp', 'remarks.cpp', 'render.cpp',
  'repair.cpp', 'requests.cpp', 'reverting.cpp', 'run.cpp', 'schemas.cpp', 'shell.cpp', 'socket_path.cpp', 'status.cpp', 'text.cpp',
  'sync.cpp', 'times.cpp', 'typed_value.cpp', 'watch.cpp',
  'sql/characters.cpp', 'sql/commands.cpp', 'sql/csv.cpp', 'sql/csv_file.cpp', 'sql/csv_separator.cpp', 'sql/dump.cpp',
  'sql/entry.cpp', 'sql/import.cpp', 'sql/import_layout.cpp', 'sql/import_options.cpp', 'sql/import_rows.cpp',
  'sql/import_table.cpp', 'sql/import_values.cpp', 'sql/line_editor.cpp', 'sql/literal.cpp', 'sql/number_text.cpp',
  'sql/quorum_notice.cpp', 'sql/rows.cpp', 'sql/session.cpp', 'sql/shell.cpp', 'sql/shell_transaction.cpp', 'sql/text.cpp',
  'sql/transaction.cpp', 'sql/virtual_tables.cpp',
  'bulk/batches.cpp', 'bulk/cells.cpp', 'bulk/channel_kind.cpp', 'bulk/csv_table.cpp', 'bulk/dump.cpp', 'bulk/dump_columns.cpp',
  'bulk/json_lines.cpp', 'bulk/load.cpp', 'bulk/load_options.cpp', 'bulk/loader.cpp',
  'bulk/operations.cpp', 'bulk/row_form.cpp', 'bulk/spool.cpp',
  cpp_args: edit_dep.found() ? ['-DPTWOP_LIBEDIT'] : [],
  dependencies: [rpc_wire_dep, ipld_dep, base_dep, boost_dep, edit_dep])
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
