// engine::BlockView on top of kubo::Client: waits on its caller's thread for what the loop's does.
#pragma once
#include <functional>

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
                                            bool fetch) override;
  Result<bool> pinned(const ipld::Cid& cid) override;
  Result<std::vector<ipld::Cid>> pins() override;

 private:
  boost::asio::io_context& loop_;
  Client& client_;
  std::function<bool()> ending_;
};

}  // namespace ptwop::kubo
