# `support` comes first since the rest links it, `unit` second since it makes doctest's main program. The deliberate bugs of
# the option `mutants` are for `sim` only; the thread sanitizer is for what has threads.
folders = ['support', 'unit', 'sim', 'kubo', 'crash', 'fuzz', 'live', 'bench']
rooms = ['base', 'ipld', 'list', 'access', 'types', 'sync', 'raft', 'lane', 'engine', 'store', 'net', 'kubo', 'sql', 'tables', 'sqldb', 'query', 'rpc', 'ctl', 'app']
if get_option('mutants')
  folders = ['sim']
elif get_option('b_sanitize') == 'thread'
  folders = ['support', 'unit', 'kubo']
  rooms = ['store', 'net', 'kubo', 'sql', 'rpc']
endif
foreach folder : folders
  if fs.exists(folder / 'meson.build') and (folder != 'fuzz' or get_option('fuzz'))
    subdir(folder)
  endif
endforeach
foreach name : get_option('mutants') ? [] : ['rooms', 'runner', 'fixtures', 'pages', 'limits', 'bench_page']
  test('unit ' + name, import('python').find_installation(),
    args: [files('support/run_suite.py'), files('unit' / name + '_test.py')], suite: 'unit')
endforeach
