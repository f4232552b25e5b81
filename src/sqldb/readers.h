// Answers questions about one database from what this replica has. A connection that asked stays
// open: where nobody wrote since, the schema and pages that it read are still in memory.
#pragma once
#include <list>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "sql/connection.h"
#include "sqldb/pages.h"
#include "sqldb/task.h"

namespace ptwop::sqldb {

/// Safe from any thread.
class Readers {
 public:
  explicit Readers(const SqlPorts& ports) : ports_(ports) {}

  /// `at`: what the engine has applied, which is in the store.
  Result<std::string> answer(const SqlTask& task, const std::string& at);
  /// The same for a `stale` one, without the engine. Nothing: it is to be asked, as somebody wrote,
  /// or it has not heard for a while that the database is in use.
  std::optional<Result<std::string>> answer_again(const SqlTask& task);

 private:
  struct Reader {
    uint32_t channel = 0;
    std::string partition;
    std::unique_ptr<sql::Connection> connection;
    Bytes seen;             ///< The last transaction in what it read.
    std::string at;         ///< What the engine said of that,
    uint64_t until_ms = 0;  ///< which will do until then (mono).
  };
  Reader take(const SqlTask& task);
  Result<std::string> ask(Reader reader, std::shared_ptr<const Stored> pages, const SqlTask& task);

  const SqlPorts& ports_;
  std::mutex mutex_;
  std::list<Reader> idle_;  ///< The last that asked first.
};

}  // namespace ptwop::sqldb
