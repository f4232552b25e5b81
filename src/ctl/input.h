// What `@file` and `-` stand for.
#pragma once
#include <string>
#include <string_view>

#include "base/result.h"

namespace ptwop::ctl {

/// Reads whole files and standard input as they are, bounded by what one request may hold. Errors
/// are for the person who typed.
class Input {
 public:
  virtual ~Input() = default;
  virtual Result<std::string> file(const std::string& path) = 0;
  /// Once: a second `-` is an error.
  virtual Result<std::string> standard_input() = 0;
};

/// Whether a word is `@path` or `-`.
bool is_source(std::string_view word);
/// The path, or "standard input".
std::string source_name(std::string_view word);
/// What such a word stands for, as it is.
Result<std::string> read_bytes(Input& input, std::string_view word);
/// The same as text: ctl/decode.h says what is made of it.
Result<std::string> read_text(Input& input, std::string_view word);

class SystemInput : public Input {
 public:
  Result<std::string> file(const std::string& path) override;
  Result<std::string> standard_input() override;

 private:
  bool used_ = false;
};

/// For the lines of a batch, where standard input holds the lines.
class BatchInput final : public SystemInput {
 public:
  Result<std::string> standard_input() override;
};

}  // namespace ptwop::ctl
