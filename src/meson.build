src_inc = include_directories('.')
doc_dir = get_option('prefix') / get_option('datadir') / 'doc' / meson.project_name()
install_subdir('manual', install_dir: doc_dir, install_tag: 'doc')
foreach page : ['go/README.md', 'python/README.md', 'python/cache.md', 'python/django.md',
    'typescript/README.md', 'typescript/browser.md', 'typescript/yjs.md', 'vectors/README.md']
  install_data('../rpc-schema' / page, install_dir: doc_dir / 'manual/clients' / fs.parent(page), install_tag: 'doc')
endforeach
meson.add_install_script(find_program('python3'), files('../scripts/manual_links.py'), doc_dir / 'manual', install_tag: 'doc')
# scripts/setup builds with -O1, which compiles a third faster than -O2. Only the parsers gain enough to be worth more.
hot_path = get_option('optimization') == '1' and get_option('b_sanitize') == 'none' and not get_option('b_coverage') ? ['optimization=2'] : []
# Bottom up: a room can only name dependencies that stand above it here.
foreach room : ['base', 'ipld', 'list', 'access', 'types', 'sync', 'raft', 'lane', 'engine', 'store', 'net', 'kubo', 'sql', 'rpc', 'http', 'ctl', 'app']
  if fs.exists(room / 'meson.build')
    subdir(room)
  endif
endforeach
