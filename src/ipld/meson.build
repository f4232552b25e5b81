ipld_lib = static_library('ipld',
  'car.cpp', 'cid.cpp', 'dag_cbor.cpp', 'dag_json.cpp', 'json_pointer.cpp', 'multibase.cpp',
  override_options: hot_path,
  cpp_args: crypto_dep.found() ? ['-DPTWOP_OPENSSL'] : [],
  dependencies: [base_dep, crypto_dep, sodium_dep])
ipld_dep = declare_dependency(link_with: ipld_lib, dependencies: [base_dep])
