// What the methods share that run on the files' thread.
#pragma once
#include <fmt/format.h>

#include <functional>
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
    return fail(Code::invalid_params, "cannot use {}: choose a path outside the data folder", path);
  return {};
}

/// Shown while it lives.
class Shown {
 public:
  Shown(Backend& backend, const char* method) : progress_(*backend.progress) {
    tell(0, 0);
    progress_.method = method;
  }
  ~Shown() { progress_.method = nullptr; }
  void tell(uint64_t done, uint64_t all) { progress_.tell(done, all); }

 private:
  WorkProgress& progress_;
};

/// Calls `ask(engine, args..., done)` on the engine's thread, and waits for what `done` is given,
/// unless the daemon ends before. `ask` may be a member function of Engine.
template <class T, class Ask, class... Args>
Result<T> ask_engine(const Backend& backend, Ask ask, Args... args) {
  const auto answers = std::make_shared<Answers<T>>(1);
  const engine::Done<T> done = [answers](Result<T> one) { answers->bring(0, std::move(one)); };
  backend.submit(
      [ask = std::move(ask), ... args = std::move(args), done](engine::Engine& engine) mutable {
        std::invoke(ask, engine, std::move(args)..., done);
      });
  PTWOP_TRY(auto all, answers->wait(backend.ending));
  return std::move(*all[0]);
}

/// Calls `job(backend, args...) -> Result<std::string>` on the files' thread, and responds with its
/// result. The arguments must hold nothing of the request.
template <class Job, class... Args>
Result<void> run_job(Request& request, Job job, const Args&... args) {
  request.backend.work([=, &backend = request.backend, later = request.later()] {
    later.answer(job(backend, args...));
  });
  return {};
}

}  // namespace ptwop::rpc
