conformance = executable('kubo_conformance', 'conformance.cpp', 'day_test.cpp', kwargs: unit_program,
  dependencies: [kubo_dep, kubo_support_dep, engine_dep])
# The code's assumptions about Kubo hold for the fake Kubo. A day of writes does not fill the disk.
test('kubo conformance fake', conformance, suite: ['quick', 'deep'])
# The same assumptions hold for a real Kubo, so the fake is not more lenient.
test('kubo conformance real', find_program('with_kubo.py'), args: [conformance], suite: 'deep')
