// What is asked over HTTP, and what is answered.
#pragma once
#include <boost/beast/http/field.hpp>
#include <boost/beast/http/verb.hpp>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/error.h"

namespace ptwop::http {

using Field = boost::beast::http::field;
using Verb = boost::beast::http::verb;

inline std::string_view name_of(Field field) { return boost::beast::http::to_string(field); }

/// A request as far as it was read; `Parser` fills it. Views are good until more is read.
class Message {
 public:
  Verb method = Verb::unknown;
  int version = 11;        ///< 10: HTTP/1.0
  bool keep_alive = true;  ///< Another request may follow on the connection.
  std::string body;

  std::string_view method_text() const { return part(0, method_end_); }
  std::string_view target() const { return part(method_end_, target_end_); }
  /// The first field of that name; empty: there is none.
  std::string_view operator[](Field name) const;
  std::string_view operator[](std::string_view name) const;
  size_t count(Field name) const;
  size_t count(std::string_view name) const;
  /// All fields of that name as one list, joined by commas.
  std::string list(Field name) const;
  bool reads() const { return method == Verb::get || method == Verb::head; }

  void begin(std::string_view method_text, std::string_view target);
  void add(Field field, std::string_view name, std::string_view value);

 private:
  struct Line {
    Field field;
    uint32_t name, value, end;  ///< Where each begins in `head_`.
  };
  std::string_view part(size_t from, size_t end) const {
    return std::string_view(head_).substr(from, end - from);
  }

  std::string head_;  ///< All texts, one behind the other.
  uint32_t method_end_ = 0, target_end_ = 0;
  std::vector<Line> lines_;
};

/// Where a request goes: /NOUN/CHANNEL/PLACE?NAME=VALUE…, decoded once.
struct Target {
  std::string noun;
  std::optional<std::string> channel;  ///< One segment.
  std::optional<std::string> place;    ///< All that follows, whatever it has in it.
  std::vector<std::pair<std::string, std::string>> query;

  const std::string* find(std::string_view name) const;
};
/// Nothing: a % is followed by no two digits, or it is no path.
std::optional<Target> read_target(std::string_view text);

struct Answer {
  int status = 200;
  std::string_view type;  ///< Empty: no body.
  std::string body;
  std::string packed;   ///< The same by gzip, where that was made already.
  std::string tag;      ///< Of its ETag; empty: none.
  std::string headers;  ///< More of them, whole lines.
  bool packs = false;   ///< It goes out by gzip.
  bool to_pack() const { return packs && packed.empty(); }
};

constexpr std::string_view kJson = "application/json", kText = "text/plain; charset=utf-8",
                           kBytes = "application/octet-stream", kEvents = "text/event-stream";

/// RFC 9457, with what the error says on the socket. `status` 0: that of the table.
Answer problem(const Error& error, int status = 0);
/// The same for the `error` of an answer on the socket.
Answer problem_from(std::string_view error);

/// Appends the status line, and the headers that every answer has.
void append_head(std::string& out, int status);
/// Appends it, without the body where that is still to be compressed.
void append(std::string& out, const Answer& answer, const Message& to);

}  // namespace ptwop::http
