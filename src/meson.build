src_inc = include_directories('.')
install_subdir('manual', install_dir: get_option('datadir') / 'doc' / meson.project_name())
# Bottom up: a room can only name dependencies that stand above it here.
foreach room : ['base', 'ipld', 'list', 'access', 'types', 'sync', 'raft', 'lane', 'engine', 'store', 'net', 'kubo', 'sql', 'tables', 'sqldb', 'query', 'rpc', 'http', 'ctl', 'app']
  if fs.exists(room / 'meson.build')
    subdir(room)
  endif
endforeach
