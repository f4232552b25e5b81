# CIDs, DAG-CBOR, DAG-JSON and CAR files.
test('unit ipld', executable('unit_ipld', 'car_test.cpp', 'cid_test.cpp', 'dag_cbor_test.cpp', 'dag_json_test.cpp', 'oracle_test.cpp',
  kwargs: unit_program, dependencies: [ipld_dep]), suite: 'quick')
