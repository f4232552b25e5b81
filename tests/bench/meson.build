bench_driver = executable('bench_driver', 'driver.cpp', 'closed_loop.cpp', 'target.cpp', 'visible.cpp', dependencies: [fmt_dep, sodium_dep])
sqlite_server = executable('sqlite_server', 'sqlite_server.cpp', 'target.cpp', dependencies: [base_dep, sqlite_dep, threads_dep])
executable('bench_sensors', 'sensors.cpp', dependencies: [types_dep, sodium_dep])
shared_module('shifted_clock', 'shifted_clock.cpp', dependencies: cpp.find_library('dl', required: false))
