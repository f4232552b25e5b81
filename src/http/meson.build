python = import('python').find_installation()
openapi = custom_target('openapi.json', output: 'openapi.json', depend_files: files('../../rpc-schema/bundle.py'), depends: from_schemas,
  command: [python, '-B', files('../../rpc-schema/openapi.py'), '--version', meson.project_version(), '--types', types, '--output', '@OUTPUT@'])
embedded = custom_target('assets.cpp', output: 'assets.cpp', input: files('page/daemon.js', 'page/documents.js', 'page/dom.js', 'page/entries.js', 'page/icon.svg', 'page/index.html', 'page/json.js',
    'page/keys.js', 'page/page.css', 'page/page.js', 'page/qr.js', 'page/raft.js', 'page/sql.js', 'page/value.js'),
  command: [python, '-B', files('embed.py'), '--output', '@OUTPUT@', '--openapi', openapi, '@INPUT@'])
http_lib = static_library('http', 'call.cpp', 'caller.cpp', 'client_address.cpp', 'conditional_write.cpp', 'conditions.cpp', 'connection.cpp', 'events.cpp', 'fields.cpp', 'guard.cpp', 'gzip.cpp',
  'message.cpp', 'metrics.cpp', 'negotiation.cpp', 'params.cpp', 'parser.cpp', 'readiness.cpp', 'routes.cpp', 'rpc.cpp', 'server.cpp', 'unsupported.cpp', embedded, dependencies: [rpc_dep, net_dep, boost_dep, zlib_dep])
http_dep = declare_dependency(link_with: http_lib, dependencies: [rpc_dep, net_dep])
