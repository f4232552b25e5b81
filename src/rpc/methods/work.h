// What the methods share that run on the files' thread.
#pragma once
#include <fmt/format.h>

#include <memory>

#include "base/answers.h"
#include "base/files.h"
#include "engine/engine.h"
#include "rpc/backend.h"
#include "rpc/request.h"

namespace ptwop::rpc {

/// What is wrong with a path is the caller's to mend.
inline Error path_error(Error error) {
  if (error.code != Code::disk_full) error.code = Code::invalid_params;
  return error;
}

/// Not the daemon's own files.
inline Result<void> check_outside(const Backend& backend, const std::string& path) {
  if (!files::is_outside(path, backend.data))
    return fail(Code::invalid_params,
                fmt::format("cannot use {}: choose a path outside the data folder", path));
  return {};
}

/// Shown while it lives.
class Shown {
 public:
  Shown(Backend& backend, const char* method) : progress_(*backend.progress) {
    progress_.begin(method);
  }
  ~Shown() { progress_.end(); }
  void tell(uint64_t done, uint64_t all) { progress_.tell(done, all); }

 private:
  WorkProgress& progress_;
};

/// Asks the engine and waits for its answer, unless the daemon ends before.
template <class T, class Ask>
Result<T> ask_engine(const Backend& backend, Ask ask) {
  const auto answers = std::make_shared<Answers<T>>(1);
  backend.submit([ask = std::move(ask), answers](engine::Engine& engine) mutable {
    ask(engine, [answers](Result<T> answer) { answers->bring(0, std::move(answer)); });
  });
  PTWOP_TRY(auto all, answers->wait(backend.ending));
  return std::move(*all[0]);
}

}  // namespace ptwop::rpc
