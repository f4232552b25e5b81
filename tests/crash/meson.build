# Loaded into the daemon by slow_disk_test.py and damage_test.py; a sanitizer's runtime has to come first.
if get_option('b_sanitize') == 'none'
  programs += shared_module('slow_disk', 'slow_disk.cpp', dependencies: cpp.find_library('dl', required: false))
  programs += shared_module('failing_disk', 'failing_disk.cpp', dependencies: cpp.find_library('dl', required: false))
endif
