// One connection: requests one after the other, each answered before the next one begins.
#pragma once
#include <functional>

#include "http/gzip.h"
#include "http/parser.h"
#include "http/routes.h"
#include "net/unix_stream.h"

namespace ptwop::http {

class Connection final : public net::UnixStream, Peer {
 public:
  Connection(boost::asio::io_context& loop, int fd, std::shared_ptr<House> house)
      : UnixStream(loop, fd), loop_(loop), house_(std::move(house)) {}

  void flush() override;
  /// Now and then: whoever is too slow is let go.
  void look(uint64_t now_ms);
  std::function<void()> on_gone;  ///< Once, when it is closed.
  /// How much memory its requests and answers take.
  size_t held_bytes() const { return held_bytes_; }

 private:
  void on_input() override { go_on(); }
  void on_end() override;
  void on_room() override;
  void on_closed() override;
  void on_hang_up() override { close(); }

  net::Connection& connection() override { return *this; }
  const Message& message() const override { return parser_->message; }
  void answer(Answer answer) override;
  void begin_stream(std::string_view type, std::string_view filler) override;
  void stream(std::string_view part) override;
  void end_stream() override;
  void resume() override { go_on(); }

  void go_on();
  static void send_all(House& house);
  void read_on();
  bool read_request();
  bool on_head();
  void refuse(int status, std::string_view why);
  void pack();
  void done();
  void count();
  void probe();

  /// Of the request that is read or answered.
  enum class State : uint8_t { coming, under_way, answered };

  boost::asio::io_context& loop_;
  const std::shared_ptr<House> house_;
  std::optional<Parser> parser_;
  std::unique_ptr<Exchange> exchange_, last_;  ///< The last one may still be in a call of its own.
  State state_ = State::coming;
  std::unique_ptr<Gzip> packing_;  ///< The answer, where it is compressed as it goes.
  bool to_send_ = false;           ///< At the end of this turn of the loop.
  bool posted_ = false;            ///< It goes on in another turn of the loop.
  size_t held_bytes_ = 0;
  bool keep_ = true;  ///< Another request may follow.
  bool chunked_ = false;
  std::string_view filler_;  ///< Of the stream that is being sent; empty if there is none.
  bool ended_ = false;  ///< Nothing more will come.
  bool going_on_ = false;
  uint64_t since_ms_ = 0;  ///< When this state of things was first seen (mono); 0: not yet.
  size_t seen_unsent_ = 0;
};

}  // namespace ptwop::http
