// engine::BlockView on top of kubo::Client: waits on its caller's thread for what the loop's does.
#pragma once
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <functional>
#include <memory>

#include "base/answers.h"
#include "engine/common/ports.h"
#include "kubo/client.h"

namespace ptwop::kubo {

/// Not on the loop's thread. Calls give up with shutting_down once `ending` says so; the loop, or
/// what is left of its work, and the client outlive them.
class Look final : public engine::BlockView {
 public:
  Look(boost::asio::io_context& loop, Client& client, std::function<bool()> ending)
      : loop_(loop), client_(client), ending_(std::move(ending)) {}

  Result<std::vector<Result<Bytes>>> blocks(const std::vector<ipld::Cid>& cids,
                                            bool fetch) override {
    std::vector<Result<Bytes>> out;
    if (cids.empty()) return out;
    const auto answers = std::make_shared<Answers<Bytes>>(cids.size());
    boost::asio::post(loop_, [&client = client_, cids, fetch, answers] {
      for (size_t i = 0; i < cids.size(); ++i)
        client.look(cids[i], fetch,
                    [answers, i](Result<Bytes> block) { answers->bring(i, std::move(block)); });
    });
    PTWOP_TRY(auto all, answers->wait(ending_));
    for (auto& answer : all) {
      if (!answer->ok() && !of_the_block(answer->error())) return answer->error();
      out.push_back(std::move(*answer));
    }
    return out;
  }

  Result<bool> pinned(const ipld::Cid& cid) override {
    return ask<bool>(std::bind_front(&Client::look_at_pin, &client_, cid));
  }

  Result<std::vector<ipld::Cid>> pins() override {
    return ask<std::vector<ipld::Cid>>(std::bind_front(&Client::list_pins, &client_));
  }

 private:
  /// What is said of one block; everything else is said of Kubo.
  static bool of_the_block(const Error& error) {
    return error.code == Code::not_found || error.code == Code::corrupt;
  }

  /// Runs `call` on the loop with a callback, and waits for the result that it passes to that.
  template <class T, class Call>
  Result<T> ask(Call call) {
    const auto answers = std::make_shared<Answers<T>>(1);
    boost::asio::post(loop_, [call, answers] {
      call([answers](Result<T> answer) { answers->bring(0, std::move(answer)); });
    });
    PTWOP_TRY(auto all, answers->wait(ending_));
    return std::move(*all[0]);
  }

  boost::asio::io_context& loop_;
  Client& client_;
  std::function<bool()> ending_;
};

}  // namespace ptwop::kubo
