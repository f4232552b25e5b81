#include "kubo/look.h"

#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <memory>

#include "base/answers.h"

namespace ptwop::kubo {
namespace {

/// What is said of one block; everything else is said of Kubo.
bool of_the_block(const Error& error) {
  return error.code == Code::not_found || error.code == Code::corrupt;
}

}  // namespace

Result<std::vector<Result<Bytes>>> Look::blocks(const std::vector<ipld::Cid>& cids, bool fetch) {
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

Result<bool> Look::pinned(const ipld::Cid& cid) {
  const auto answers = std::make_shared<Answers<bool>>(1);
  boost::asio::post(loop_, [&client = client_, cid, answers] {
    client.look_at_pin(cid, [answers](Result<bool> pin) { answers->bring(0, std::move(pin)); });
  });
  PTWOP_TRY(auto all, answers->wait(ending_));
  return std::move(*all[0]);
}

Result<std::vector<ipld::Cid>> Look::pins() {
  const auto answers = std::make_shared<Answers<std::vector<ipld::Cid>>>(1);
  boost::asio::post(loop_, [&client = client_, answers] {
    client.list_pins([answers](auto pins) { answers->bring(0, std::move(pins)); });
  });
  PTWOP_TRY(auto all, answers->wait(ending_));
  return std::move(*all[0]);
}

}  // namespace ptwop::kubo
