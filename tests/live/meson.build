# Loaded into the daemon by wrong_clocks_test.py and newer_sqlite_test.py; a sanitizer's runtime has to come first.
if get_option('b_sanitize') == 'none'
  programs += shared_module('wrong_clock', 'wrong_clock.cpp')
  programs += shared_module('older_sqlite', 'sql/older_sqlite.cpp', dependencies: sqlite_dep.partial_dependency(includes: true, compile_args: true))
endif
