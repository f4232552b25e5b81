#include "ctl/help.h"

#include <doctest/doctest.h>

#include <algorithm>

#include "base/parsing.h"
#include "ctl/arguments.h"
#include "ctl/man.h"
#include "ctl/options.h"
#include "ctl/output.h"
#include "ctl/schemas.h"
#include "ctl/text.h"

using namespace ptwop;
using namespace ptwop::ctl;

namespace {

bool has(std::string_view text, std::string_view part) {
  return text.find(part) != std::string_view::npos;
}

std::string topic(std::string_view name) { return *help_text({&name, 1}); }

/// The lines of `help` and `help all` between the heading `title` and the next empty line.
std::string section(const std::string& title) {
  const std::string all = *help_text({}) + '\n' + topic("all");
  const size_t at = all.find("\n" + title + ":\n");
  REQUIRE(at != all.npos);
  const size_t begin = at + title.size() + 2;
  return all.substr(begin, all.find("\n\n", begin) - begin);
}

}  // namespace

TEST_CASE("every method has help with its parameters, errors and an example") {
  const std::string all = topic("all");
  for (const rpc::Method& method : rpc::methods()) {
    CAPTURE(method.name);
    CHECK(has(all, words_of(method)));
    const std::string help = method_help(method);
    CHECK(has(help, method.summary));
    for (const rpc::Param& param : method.params) {
      CHECK(has(help, param.name));
      CHECK(has(help, presence(param)));
    }
    for (const ErrorText& error : Schemas::get().errors(method.name)) CHECK(has(help, error.kind));
    CHECK(has(help, "$ ptwopctl " + words_of(method)));
    CHECK_FALSE(has(help, "Result: \n"));
  }
  for (const Flag& flag : flags()) CHECK(has(all, flag.name));
}

TEST_CASE("the overview starts with ten commands for a new user") {
  const std::string all = *help_text({}), first = section("Getting started with PtwopDB");
  CHECK(all.find(":\n") + 1 == all.find(first));
  CHECK(std::ranges::count(first, '\n') == 10);
  using Views = std::vector<std::string_view>;
  for (const Views& words :
       {Views{"status"}, Views{"channel", "create"}, Views{"channel", "list"}, Views{"kv", "put"},
        Views{"kv", "get"}, Views{"kv", "list"}, Views{"sql"}, Views{"member", "invite"},
        Views{"channel", "join"}, Views{"doctor"}}) {
    std::string row = "\n  ";
    for (const std::string_view word : words) row += std::string(word) + ' ';
    CAPTURE(row);
    CHECK(has(first, row));
    CHECK(help_text(words));
  }
}

TEST_CASE("the overview fits one screen, and leads to every topic") {
  const std::string overview = *help_text({});
  CHECK(std::ranges::count(overview, '\n') <= 24);
  for (std::string_view rest = overview; !rest.empty();) CHECK(width(take_until(rest, '\n')) <= 80);
  for (const std::string_view name : kHelpTopics) {
    CHECK(has(overview, "\n  help " + std::string(name) + "  "));
    CHECK(has(topic("all"), topic(name)));
    CHECK_FALSE(find_extra(name));
  }
  CHECK(has(topic("flags"), "--socket PATH"));
  CHECK(has(topic("arguments"), "After --, every argument is literal"));
  CHECK(topic("exit-codes").starts_with("Exit codes:\n  0  success\n"));
  CHECK(topic("exit-codes").ends_with("  124  lock: the lock was lost while the command ran\n"));
  CHECK(has(method_help(*rpc::find_method("kv.put")), "A DURATION"));
}

TEST_CASE("help commands lists each command under exactly one task") {
  const std::string tasks = topic("commands");
  std::vector<std::string> commands;
  for (const Extra& extra : extras()) commands.emplace_back(extra.name);
  for (const rpc::Method& method : rpc::methods()) commands.push_back(words_of(method));
  for (const std::string& command : commands) {
    CAPTURE(command);
    const std::string row = "\n  " + command + "  ";
    CHECK(has(tasks, row));
    CHECK(tasks.find(row) == tasks.rfind(row));
  }
  CHECK(has(section("Manage channels"), "channel create"));
  CHECK(has(section("Share channels and manage access"), "channel grant"));
  CHECK(has(section("Back up and recover"), "raft restore"));
  // The last task takes the commands that no other names, so a new noun would end up there.
  for (const rpc::Method& method : rpc::methods())
    CHECK(has(section("Scripting and help"), "\n  " + words_of(method)) ==
          (method.name == "rpc.discover"));
}

TEST_CASE("without a quorum, the daemon's advice is not repeated") {
  const std::string_view advice = next_step(Code::no_majority);
  CHECK(has(advice, "doctor"));
  CHECK_FALSE(has(advice, "restore"));
  CHECK_FALSE(has(advice, "stale"));
}

TEST_CASE("help for words") {
  const auto help = [](std::vector<std::string_view> words) { return help_text(words); };
  CHECK(has(*help({"kv", "put"}), "ttl_ms"));
  CHECK(has(*help({"kv"}), "put CHANNEL KEY VALUE"));
  CHECK(has(*help({"batch"}), "64"));
  CHECK_FALSE(help({"kv", "nope"}));
  CHECK_FALSE(help({"nope"}));
  CHECK(has(*help({"channel", "create"}), "log|count|kv"));
  CHECK(has(*help({"count", "add"}), "default \"default\""));
}

TEST_CASE("wrapping") {
  CHECK(wrapped("aa bb cc", 5, 0) == "aa bb\ncc");
  CHECK(wrapped("aa bb cc", 8, 3) == "aa bb\n   cc");
  CHECK(wrapped("", 5, 2).empty());
  CHECK(wrapped("verylongword b", 4, 0) == "verylongword\nb");
}

TEST_CASE("what the schemas say of the flags") {
  const Schemas& schemas = Schemas::get();
  CHECK(schemas.is_write("kv.put"));
  CHECK(schemas.is_write("channel.grant"));
  CHECK_FALSE(schemas.is_write("channel.clock"));
  CHECK_FALSE(schemas.is_write("kv.get"));
  CHECK(schemas.has_pages("log.list"));
  CHECK_FALSE(schemas.has_pages("channel.list"));
  CHECK(schemas.can_fail_with("kv.get", "not_found"));
  CHECK_FALSE(schemas.can_fail_with("count.get", "not_found"));
  CHECK_FALSE(schemas.is_write("no.such"));
}

TEST_CASE("man pages name every method, flag and error, and hold no stray roff") {
  for (const char* name : {"ptwopctl", "ptwopd"}) {
    const auto page = man_page(name);
    REQUIRE(page);
    CHECK(page->starts_with(".TH PTWOP"));
    for (const rpc::Method& method : rpc::methods())
      CHECK(has(*page, roff(name == std::string_view("ptwopd") ? std::string(method.name)
                                                               : words_of(method))));
  }
  for (const Flag& flag : flags()) CHECK(has(*man_page("ptwopctl"), roff(flag.name)));
  for (const ErrorRow& row : ErrorTable()) CHECK(has(*man_page("ptwopd"), row.kind));
  CHECK_FALSE(man_page("other"));
  CHECK(roff(".x\n'y \\n -z") == "\\&.x\n\\&\\(aqy \\en \\-z");
}
