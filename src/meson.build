src_inc = include_directories('.')
install_subdir('manual', install_dir: get_option('datadir') / 'doc' / meson.project_name())
# scripts/setup builds with -O1, which compiles a third faster than -O2. Only the parsers gain enough to be worth more.
hot_path = get_option('optimization') == '1' and get_option('b_sanitize') == 'none' and not get_option('b_coverage') ? ['optimization=2'] : []
# Bottom up: a room can only name dependencies that stand above it here.
foreach room : ['base', 'ipld', 'list', 'access', 'types', 'sync', 'raft', 'lane', 'engine', 'store', 'net', 'kubo', 'sql', 'rpc', 'http', 'ctl', 'app']
  if fs.exists(room / 'meson.build')
    subdir(room)
  endif
endforeach
