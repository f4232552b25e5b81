// What is asked of the databases of `sql` channels, and what they stand on.
#pragma once
#include <functional>
#include <string>

#include "base/clock.h"
#include "engine/consensus_results.h"
#include "engine/directory.h"

namespace ptwop::engine {
class Engine;
}

namespace ptwop::sqldb {

/// What a client asks of a database.
struct SqlTask {
  /// `ask`: one statement that reads. `exec`: a transaction of its own, or statements of the open
  /// one. `migrate`: it is to have the channel's schema now. The others are of one that stays open
  /// between calls; `recall`: what became of its commit?
  enum class Kind : uint8_t { ask, exec, migrate, begin, commit, rollback, recall };
  Kind kind = Kind::exec;
  std::string tx;              ///< The open one; empty: none. `begin` makes it.
  engine::ChannelRef channel;  ///< Not needed where `tx` is.
  std::string partition;
  /// JSON: [{"sql": …, "args": …}…]. The first may also have the client's "session" (see
  /// sql::Connection::resume), which is how that reaches another daemon.
  std::string statements;
  std::string request;         ///< Exactly-once id, or empty.
  uint64_t until_ms = 0;       ///< mono
  bool here = false;           ///< On this replica, which fetches the database if need be.
  std::function<bool()> left;  ///< Nobody awaits the answer any more.
  /// `{"results":[…],"at":…}`, `{"tx":…}`, `{"at":…}` or `{"ended":true}`; from any thread.
  std::function<void(const Result<std::string>&)> done;

  // Of a question.
  size_t rows = 0;
  bool stale = false;  ///< What is applied where it runs will do.
  /// Runs it. False: too many wait already.
  std::function<bool(std::function<void()>)> thread;
};

struct SqlPorts {
  const Clock& clock;
  Entropy& entropy;  ///< Safe from any thread.
  const engine::StateStore& store;
  std::function<void(std::function<void(engine::Engine&)>)> submit;  ///< See rpc::Backend.
  std::function<void(std::function<void()>)> run;  ///< On one of a few threads, at once.
  /// The same for what other daemons ask: these threads wait for nobody else's answer.
  std::function<void(std::function<void()>)> serve;
  /// The thread of a question begins to wait for other daemons (others run meanwhile), or ends
  /// that.
  std::function<void(bool waits)> wait;
  /// After so many ms, on any thread.
  std::function<void(uint64_t ms, std::function<void()>)> after;
};

}  // namespace ptwop::sqldb
