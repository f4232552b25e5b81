// Incremental gzip compression, so that a large response does not block the event loop.
#pragma once
#include <cstddef>
#include <memory>
#include <string>

struct z_stream_s;

namespace ptwop::http {

/// See https://zlib.net/manual.html.
class Gzip {
 public:
  explicit Gzip(std::string text);
  /// Compresses the next 64 KiB of input and returns the output, which may be empty.
  std::string next();
  bool done() const { return done_; }
  size_t held_bytes() const { return text_.size() + kStateBytes; }

 private:
  static constexpr size_t kStateBytes = 256 << 10;  ///< Estimated size of zlib's working memory.
  std::string text_;
  size_t at_ = 0;
  bool done_ = false;
  std::unique_ptr<z_stream_s, void (*)(z_stream_s*)> stream_;
};

}  // namespace ptwop::http
