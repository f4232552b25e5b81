base_lib = static_library('base',
  'bytes.cpp', 'error.cpp', 'fiber.cpp', 'files.cpp', 'json.cpp', 'json_lazy.cpp',
  'json_text.cpp', 'log.cpp', 'multiaddr.cpp', 'phrases.cpp', 'result.cpp', 'spare_file.cpp',
  override_options: hot_path,
  implicit_include_directories: false,  # else the system's <limits.h> is ours
  include_directories: src_inc, dependencies: [fmt_dep, simdjson_dep, sodium_dep])
base_dep = declare_dependency(link_with: base_lib, include_directories: src_inc, dependencies: [fmt_dep])
