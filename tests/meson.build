# A test's `suite` says when it runs: `quick`, `deep` or `all` (tests/README.md). The comment above it describes it.
# `support` and `unit` come first, because the others use their libraries. Only `sim` uses the injected bugs of the option
# `mutants`, and only modules with threads need the thread sanitizer.
folders = ['support', 'unit', 'sim', 'kubo', 'crash', 'fuzz', 'live', 'bench']
rooms = ['base', 'ipld', 'list', 'access', 'types', 'sync', 'raft', 'lane', 'engine', 'store', 'net', 'kubo', 'sql', 'tables', 'sqldb', 'query', 'rpc', 'ctl', 'app']
if get_option('mutants')
  folders = ['support', 'sim']
elif get_option('b_sanitize') == 'thread'
  folders = ['support', 'unit', 'kubo']
  rooms = ['store', 'net', 'kubo', 'sql', 'rpc']
endif
programs = [ptwopd, ptwopctl, generated_files]
foreach folder : folders
  if fs.exists(folder / 'meson.build') and (folder != 'fuzz' or get_option('fuzz'))
    subdir(folder)
  endif
endforeach
# What every Python suite may use.
alias_target('programs', programs)
