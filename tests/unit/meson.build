# One program a room; its folder mirrors src/<room>, or one library of src/sql.
doctest_main = static_library('doctest_main', 'doctest_main.cpp', dependencies: [base_dep])
# doctest's assertions take longer to optimise than to run unoptimised. The fast ones expand to one function call each.
unit_program = {'link_with': doctest_main, 'override_options': ['optimization=0'], 'cpp_args': '-DDOCTEST_CONFIG_SUPER_FAST_ASSERTS'}
foreach room : rooms
  if fs.exists(room / 'meson.build')
    subdir(room)
  endif
endforeach
