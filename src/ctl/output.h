// Standard output for data, standard error for messages.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/error.h"

namespace ptwop::ctl {

/// Collects data for standard output. Where its reader has gone away (`| head`), writing stops
/// quietly.
class Output {
 public:
  Output();
  void write(std::string_view text);
  void line(std::string_view text) { write(text), write("\n"); }
  /// Sends what was collected. False: nobody takes it any more, so there is no use in going on.
  bool flush();
  /// What to exit with after `code`: the same, unless data could not be written.
  int finish(int code);
  bool terminal() const { return terminal_; }
  /// Columns of the terminal; 100 where there is none.
  size_t columns() const;

 private:
  std::string buffer_;
  bool terminal_;
  int error_ = 0;  ///< errno of the first write that failed
};

/// `ptwopctl: message` on standard error, with nothing in it that a terminal would act on.
void complain(std::string_view message);
/// Reports an error with complain(), and returns `exit_code`.
int complain(std::string_view message, int exit_code);
/// Reports a usage error, and returns its exit code.
int wrong_usage(std::string_view message);
/// Reports that standard output ends early, after `rows` rows. Returns `exit_code`.
int report_incomplete(uint64_t rows, int exit_code);
/// `ptwopctl: warning: message` on standard error. The command continues.
void warn(std::string_view message);
/// A message without the name in front.
void note(std::string_view message);

/// A value, or the exit code of a failure that has been reported. PTWOP_TRY returns that code.
template <class T>
class [[nodiscard]] OrExit {
 public:
  OrExit(T value) : value_(std::move(value)) {}     // NOLINT: implicit
  OrExit(int exit_code) : exit_code_(exit_code) {}  // NOLINT: implicit
  bool ok() const { return value_.has_value(); }
  T& operator*() { return *value_; }
  int error() const { return exit_code_; }

 private:
  std::optional<T> value_;
  int exit_code_ = 0;
};

/// What a person can do about an error of the daemon; "" where its own message says it all.
std::string_view next_step(Code code);

}  // namespace ptwop::ctl
