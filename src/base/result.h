// Result<T>: a value or an Error. (std::expected is C++23.)
#pragma once
#include <fmt/format.h>

#include <cassert>
#include <memory>
#include <optional>
#include <utility>

#include "base/error.h"

namespace ptwop {

template <class T>
class Result;

/// Almost every function returns a Result, so it must be cheap to compile. The error is behind a
/// pointer, which keeps the code that copies it out of each caller.
template <>
class [[nodiscard]] Result<void> {
 public:
  Result() = default;
  Result(const Error& error);  // NOLINT: implicit
  Result(const Result&) = default;
  Result& operator=(const Result&) = default;
  /// Copies the pointer, so that a failure remains one after it has been moved from.
  Result(Result&& other) noexcept : error_(other.error_) {}  // NOLINT
  Result& operator=(Result&& other) noexcept { return *this = other; }
  bool ok() const { return !error_; }
  explicit operator bool() const { return ok(); }
  const Error& error() const {
    assert(error_);
    return *error_;
  }

 private:
  std::shared_ptr<const Error> error_;
};

template <class T>
class [[nodiscard]] Result {
 public:
  Result(T value) : value_(std::in_place, std::move(value)) {}  // NOLINT: implicit
  Result(const Error& error) : status_(error) {}                // NOLINT: implicit
  bool ok() const { return value_.has_value(); }
  explicit operator bool() const { return ok(); }
  T& value() {
    assert(ok());
    return *value_;
  }
  const T& value() const {
    assert(ok());
    return *value_;
  }
  T& operator*() { return value(); }
  const T& operator*() const { return value(); }
  T* operator->() { return &value(); }
  const T* operator->() const { return &value(); }
  const Error& error() const { return status_.error(); }

 private:
  std::optional<T> value_;
  Result<void> status_;
};

Error fail(Code code, std::string message);
/// The same, with a message that is formatted as by fmt::format.
template <class First, class... More>
Error fail(Code code, fmt::format_string<First, More...> format, First&& first, More&&... more) {
  return fail(code, fmt::format(format, std::forward<First>(first), std::forward<More>(more)...));
}

// PTWOP_CHECK(expr): returns the error of a Result expression, if it is one.
// PTWOP_TRY(declaration, expr): the same, else binds the value: PTWOP_TRY(auto cid,
// Cid::from_text(s));
#define PTWOP_CONCAT_(a, b) a##b
#define PTWOP_CONCAT(a, b) PTWOP_CONCAT_(a, b)
#define PTWOP_CHECK(expr)                                                \
  do {                                                                   \
    if (auto checked_ = (expr); !checked_.ok()) return checked_.error(); \
  } while (false)
#define PTWOP_TRY_(result, declaration, expr) \
  auto result = (expr);                       \
  if (!result.ok()) return result.error();    \
  declaration = std::move(*result)
#define PTWOP_TRY(declaration, expr) PTWOP_TRY_(PTWOP_CONCAT(result_, __LINE__), declaration, expr)

}  // namespace ptwop
