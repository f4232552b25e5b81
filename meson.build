project('ptwopdb', 'cpp',
  version: '0.8.0',
  license: 'Apache-2.0',
  meson_version: '>=1.0.0',
  default_options: ['cpp_std=c++20', 'warning_level=3', 'buildtype=release', 'b_ndebug=false',
    # No shared library links ours. With -fPIC, g++ would not inline one of our functions into another.
    'b_staticpic=false'])

fs = import('fs')
cpp = meson.get_compiler('cpp')
add_project_arguments(
  cpp.get_supported_arguments('-Wshadow', '-Wnon-virtual-dtor', '-Wno-missing-field-initializers',
    # g++ 12 reports these falsely on std::string, std::variant and fmt at -O2
    '-Wno-restrict', '-Wno-maybe-uninitialized', '-Wno-stringop-overflow'),
  # A unity build includes its sources by way of the build folder. This gives them the same __FILE__
  # in every checkout and build folder, so that ccache serves them all.
  '-fmacro-prefix-map=@0@/=build/'.format(meson.project_build_root()),
  '-DPTWOP_VERSION="@0@"'.format(meson.project_version()),
  language: 'cpp')

if host_machine.cpu_family() not in ['x86', 'x86_64']
  # Replicas must compute the same results on every processor, and `char` is unsigned on ARM.
  add_project_arguments('-fsigned-char', language: 'cpp')
endif
if get_option('fuzz')
  add_project_arguments('-fsanitize=fuzzer-no-link', language: 'cpp')
  add_project_link_arguments('-fsanitize=fuzzer-no-link', language: 'cpp')
endif
if get_option('b_sanitize') == 'thread'
  # g++ says of every fence, in the libraries' headers too, that the sanitizer does not follow it.
  add_project_arguments(cpp.get_supported_arguments('-Wno-tsan'), language: 'cpp')
endif
if get_option('unity') != 'off'
  # g++ takes the files of a room that are compiled together for headers.
  add_project_arguments(cpp.get_supported_arguments('-Wno-subobject-linkage'), language: 'cpp')
endif
if get_option('mutants')
  add_project_arguments('-DPTWOP_MUTANTS', language: 'cpp')
endif

fmt_dep = dependency('fmt')
simdjson_dep = dependency('simdjson')
sodium_dep = dependency('libsodium')
crypto_dep = dependency('libcrypto', version: '>=3.0', required: get_option('openssl'))
curl_dep = dependency('libcurl')
rocksdb_dep = dependency('rocksdb')
zlib_dep = dependency('zlib')
zstd_dep = dependency('libzstd')
jemalloc_dep = dependency('jemalloc', required: get_option('jemalloc'))
cli11_dep = dependency('CLI11')
toml_dep = dependency('tomlplusplus', version: '>=3.0')
boost_dep = dependency('boost', version: '>=1.81', required: false)
if not boost_dep.found()
  # Recent versions of meson find Boost only by its compiled libraries, but the headers are enough.
  assert(cpp.has_header('boost/version.hpp') and cpp.get_define('BOOST_VERSION', prefix: '#include <boost/version.hpp>').to_int() >= 108100,
    'the headers of Boost 1.81 or newer are not installed')
  boost_dep = declare_dependency()
endif
sqlite_dep = dependency('sqlite3', version: '>=3.38')
re2_dep = dependency('re2')
cctz_dep = cpp.find_library('cctz', has_headers: 'cctz/time_zone.h')
edit_dep = dependency('libedit', required: get_option('libedit'))
threads_dep = dependency('threads')
systemd_dep = dependency('libsystemd', required: get_option('systemd'))

subdir('src')
subdir('scripts')
if get_option('tests')
  subdir('tests')
endif
