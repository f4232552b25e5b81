# Loaded into the daemon by clocks_test.py; a sanitizer's runtime has to come first.
if get_option('b_sanitize') == 'none'
  programs += shared_module('wrong_clock', 'wrong_clock.cpp')
endif
