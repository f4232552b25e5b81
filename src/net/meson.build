net_lib = static_library('net', 'http_client.cpp', 'interfaces.cpp', 'tcp.cpp', 'unix_server.cpp', 'unix_stream.cpp', dependencies: [base_dep, boost_dep, curl_dep, threads_dep])
net_dep = declare_dependency(link_with: net_lib, dependencies: [base_dep, boost_dep, threads_dep])
