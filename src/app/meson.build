app_lib = static_library('app',
  'commands.cpp', 'config.cpp', 'config_file.cpp', 'daemon.cpp', 'identity_file.cpp', 'notify.cpp',
  'passphrase.cpp', 'disk_monitor.cpp', 'repair.cpp', 'restore_access.cpp', 'scrubber.cpp', 'serve.cpp',
  cpp_args: systemd_dep.found() ? ['-DPTWOP_SYSTEMD'] : [],
  dependencies: [kubo_dep, store_dep, rpc_dep, http_dep, net_dep, boost_dep, cli11_dep, toml_dep, systemd_dep, threads_dep, sodium_dep])
app_dep = declare_dependency(link_with: app_lib, dependencies: [kubo_dep, store_dep, rpc_dep, http_dep, net_dep])
# Requests are parsed on one thread and carried out on another, where glibc's allocator spends its time on locks.
jemalloc = jemalloc_dep.found() and get_option('b_sanitize') == 'none' ? [jemalloc_dep] : []
ptwopd = executable('ptwopd', 'main.cpp',
  cpp_args: jemalloc.length() > 0 ? ['-DPTWOP_JEMALLOC'] : [],
  dependencies: [app_dep, systemd_dep, threads_dep, jemalloc], install: true)
