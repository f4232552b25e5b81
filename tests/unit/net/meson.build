# Unix sockets and the HTTP client.
test('unit net', executable('unit_net', 'http_client_test.cpp', 'unix_server_test.cpp', 'unix_stream_test.cpp',
  kwargs: unit_program, dependencies: [net_dep], include_directories: include_directories('../..')), suite: ['quick', 'deep'])
