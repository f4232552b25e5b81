#include "sql/common/database_writer.h"

namespace ptwop::sqldb {

Error no_tx() {
  return fail(Code::not_found,
              "This transaction is not open. Its uncommitted changes are discarded. A transaction "
              "expires after 60 s or, if other writers are waiting, after 5 s in total or 1 s "
              "without a statement. One that changes the schema or more than 1 MiB may take 10 "
              "minutes in total. An IMMEDIATE one lasts until its client is gone, or for the "
              "daemon's transaction-limit.");
}

Error as_expired(const Error& error) {
  if (error.code != Code::timed_out) return error;
  return {Code::timed_out, no_tx().message, error.data + R"(,"expired":true)"};
}

}  // namespace ptwop::sqldb
