// Questions about partitions that other daemons hold, in virtual time.
#include <doctest/doctest.h>

#include "partition_fixture.h"

using namespace ptwop;
using test::Places;

namespace {

/// What came of a question: its answer, "nobody", or an error's code.
struct Asking {
  Places& net;
  std::string said;

  void begin(size_t who, engine::ForwardRequest question) {
    said.clear();
    net.at(who)->forward("c", std::move(question), [this](const auto& r) {
      said = !r ? std::to_string(static_cast<int>(r.error().code)) : *r ? (*r)->bytes : "nobody";
    });
    net.at(who)->turn();
  }
  std::string ask(size_t who, const engine::ForwardRequest& question) {
    begin(who, question);
    net.run_until(60'000, [this] { return !said.empty(); });
    return said;
  }
};

engine::ForwardRequest about(std::string partition, bool writes = false) {
  return {.partition = std::move(partition),
          .bytes = "what?",
          .timeout_ms = 5'000,
          .writes = writes,
          .again = !writes};
}

/// "paris" is kept by three of them, and the last one has nothing of it.
struct Paris : Places {
  explicit Paris(uint64_t seed) : Places(5, 4, seed, true) {
    CHECK(write(0, "paris", "", "a") == 1);
    REQUIRE(run_until(20'000, [&] { return voters(kGuest, "paris").size() == 3; }));
    for (size_t i = 0; i < size(); ++i) answer_with(i, std::to_string(i));
  }
  void answer_with(size_t who, const std::optional<Bytes>& answer) {
    at(who).called = [this, who, answer](const engine::IncomingRequest& call) {
      last = call;
      at(who)->answer(call, answer);
    };
  }
  /// Each as it stands in an answer.
  std::vector<size_t> keepers() {
    std::vector<size_t> out;
    for (size_t i = 0; i < size(); ++i)
      if (votes(kGuest, "paris", i)) out.push_back(i);
    return out;
  }
  static constexpr size_t kGuest = 4;
  std::optional<engine::IncomingRequest> last;
};

const std::string kTimedOut = std::to_string(static_cast<int>(Code::timed_out));
const std::string kUnknown = std::to_string(static_cast<int>(Code::outcome_unknown));

}  // namespace

TEST_CASE("who has nothing of a partition asks one who votes there, and fetches nothing") {
  Paris net(11);
  Asking asking{net, {}};
  const std::string who = asking.ask(Paris::kGuest, about("paris"));
  CHECK(net.votes(Paris::kGuest, "paris", std::stoul(who)));
  CHECK(net.last->question == "what?");
  CHECK(net.last->may_write);
  CHECK_FALSE(net.at(Paris::kGuest)->has_group({"c", "paris"}));
  CHECK(asking.ask(Paris::kGuest, about("rome")) == "nobody");

  const Bytes large(3 << 20, 'x');
  for (const size_t i : net.keepers()) net.answer_with(i, large);
  CHECK(asking.ask(Paris::kGuest, about("paris")) == large);
}

TEST_CASE("one that cannot say, or is gone, is followed by the next one") {
  Paris net(12);
  Asking asking{net, {}};
  const size_t first = std::stoul(asking.ask(Paris::kGuest, about("paris")));
  net.answer_with(first, std::nullopt);
  const std::string second = asking.ask(Paris::kGuest, about("paris", true));
  CHECK(second != std::to_string(first));
  CHECK(net.votes(Paris::kGuest, "paris", std::stoul(second)));

  // It goes while it works on that.
  net.answer_with(first, std::to_string(first));
  const auto ask_and_lose = [&](const engine::ForwardRequest& question) {
    net.at(first).called = [](const engine::IncomingRequest&) {};
    asking.begin(Paris::kGuest, question);
    net.run_ms(100);
    CHECK(asking.said.empty());
    net.at(first).set_online(false);
    net.run_until(10'000, [&] { return !asking.said.empty(); });
    net.at(first).set_online(true);
    net.run_ms(5'000);
    return asking.said;
  };
  const std::string third = ask_and_lose(about("paris"));
  CHECK(third != std::to_string(first));
  CHECK(net.votes(Paris::kGuest, "paris", std::stoul(third)));
  CHECK(ask_and_lose(about("paris", true)) == kUnknown);

  for (const size_t i : net.keepers()) net.answer_with(i, std::nullopt);
  CHECK(asking.ask(Paris::kGuest, about("paris")) == "nobody");
  for (const size_t i : net.keepers()) net.at(i).set_online(false);
  net.run_ms(100);
  CHECK(asking.ask(Paris::kGuest, about("paris")) == "nobody");
}

TEST_CASE("who does not answer in time is asked last for a while") {
  Paris net(13);
  Asking asking{net, {}};
  const size_t first = std::stoul(asking.ask(Paris::kGuest, about("paris")));
  net.at(first).called = nullptr;
  const uint64_t begun_ms = net.now_ms;
  CHECK(asking.ask(Paris::kGuest, about("paris")) == kTimedOut);
  CHECK(net.now_ms - begun_ms < 5'600);
  CHECK(*net.last->left == false);
  CHECK(asking.ask(Paris::kGuest, about("paris")) != std::to_string(first));
}

TEST_CASE("only who may read is answered, and is known not to write") {
  Paris net(14);
  Asking asking{net, {}};
  const std::string guest = net.at(Paris::kGuest).did();
  const auto change_role = [&](const std::string& role) {
    int done = 0;
    const auto count = [&](const auto& r) { done += r.ok(); };
    net.at(0)->revoke("c", guest, count);
    net.at(0)->grant("c", guest, role, false, count);
    net.at(0)->turn();
    REQUIRE(net.run_until(30'000, [&] { return done == 2; }));
    net.run_ms(5'000);
  };
  change_role("read");
  CHECK(asking.ask(Paris::kGuest, about("paris")).size() == 1);
  CHECK_FALSE(net.last->may_write);
  net.last.reset();
  change_role("send");
  asking.ask(Paris::kGuest, about("paris"));
  CHECK_FALSE(net.last.has_value());
}
