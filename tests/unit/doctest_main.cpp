#define DOCTEST_CONFIG_IMPLEMENT
#include <doctest/doctest.h>

#include "../support/seeds.h"
#include "base/log.h"

int main(int argc, char** argv) {
  ptwop::log::set_level(ptwop::log::Level::error);  // what is refused on purpose need not be read
  doctest::Context context(argc, argv);
  if (ptwop::test::is_short()) context.addFilter("test-suite-exclude", "slow");
  return context.run();
}
