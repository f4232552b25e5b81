// One request and what is shown of its answer.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "ctl/command.h"
#include "ctl/confirm.h"
#include "ctl/connection.h"
#include "ctl/daemon_exit.h"
#include "ctl/entry_points.h"
#include "ctl/name_book.h"
#include "ctl/paging.h"
#include "ctl/prefix_deletion.h"
#include "ctl/progress.h"
#include "ctl/remarks.h"
#include "ctl/render.h"
#include "ctl/repair.h"
#include "ctl/schemas.h"
#include "ctl/sync.h"
#include "ctl/text.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

/// Whether the result's `warning` goes to standard error.
bool warns_aside(std::string_view method) {
  return method == "channel.invite" || method.starts_with("member.");
}

/// Removes what people need not see in a result.
json::Value for_people(std::string_view method, json::Value result) {
  // They should pass on the invitation, which is the ticket with addresses.
  if (warns_aside(method))
    std::erase_if(result.members,
                  [](const auto& one) { return one.name == "ticket" || one.name == "warning"; });
  if (method == "channel.join" && result.find("channels"))
    std::erase_if(result.members, [](const auto& one) {
      return one.name == "name" || one.name == "address" || one.name == "type";
    });
  return result;
}

class Request {
 public:
  Request(const Options& options, const Call& call, Connection& connection, Output& out)
      : options_(options), call_(call), connection_(connection), out_(out) {}

  int run() {
    if (prints_entries(options_, call_)) return print_entries(options_, call_, connection_, out_);
    if (options_.csv || (is_query(call_.method) && rows_wanted(call_) > 0))
      return print_rows(options_, call_, connection_, out_);
    const std::string warning = rotation_warning(call_, connection_);
    if (!options_.json && !warning.empty()) warn(warning);
    if (asks_first(options_, call_)) {
      const auto may = may_revert(connection_, call_.params, out_.columns());
      if (!may) return wrong_usage(may.error().message);
      if (!*may) return kFailed;
    }
    const bool may_ask = !call_.direct && !options_.yes && !member_true(call_.params, "dry_run");
    Consent consent = Consent::not_asked;
    if (call_.method == "channel.leave" && !call_.direct)
      consent = options_.yes ? Consent::given : ask_to_leave(connection_, call_.params);
    if (consent == Consent::declined) return kFailed;
    std::jthread progress = start_progress();
    auto outcome = may_ask && ends_membership(call_.method)
                       ? end_membership(connection_, call_.method, call_.params)
                   : may_ask && call_.method == "gateway.open"
                       ? open_channel(connection_, call_.params)
                       : send();
    progress = {};
    if (!outcome) return kFailed;
    if (consent == Consent::given && says(*outcome, Code::would_lose_data)) {
      if (options_.yes)
        warn("no other member is known to have all of this replica's data. --yes deletes it.");
      json::Value forced = call_.params;
      set(forced, "force", boolean_value(true));
      outcome = connection_.call(call_.method, forced);
    }
    const Result<Answer>& answer = *outcome;
    if (options_.fallback && says(answer, Code::not_found)) {
      show_fallback();
      return kDone;
    }
    if (!answer || !answer->ok) return report_request_failure(options_, call_, answer);
    if (call_.method == "channel.verify" && !call_.direct &&
        member_true(answer->body, "rebuilding"))
      return verify_after_repair();
    // With --json, standard error holds nothing but the error object if the request fails.
    if (options_.json && !warning.empty()) warn(warning);
    if (call_.method == "channel.join") return finish_join(answer->body);
    show(answer->body);
    if (announces_exit(*answer)) return wait_for_exit(connection_);
    if (const std::string more = remark(call_, answer->body, connection_); !more.empty())
      note(more);
    if (const auto why = shortfall(call_.method, rows_wanted(call_), answer->body); !why.empty())
      return complain(why, kFailed);
    if (options_.sync && answer->body.find("at"))
      return wait_for_peer(options_, connection_, *call_.params.find("channel"),
                           member_text(answer->body, "at"));
    if (options_.sync) warn("--sync had no effect, because this request committed nothing.");
    return kDone;
  }

 private:
  Result<Answer> send() {
    if (auto deletion = PrefixDeletion::of(call_)) return deletion->run(connection_);
    return connection_.call(call_.method, call_.params, answer_ms(call_));
  }

  std::jthread start_progress() const {
    const std::string& socket = connection_.client().path();
    if (const json::Value& channel = member(call_.params, "channel");
        channel.is(json::Kind::string)) {
      const std::string params = json::object_text("channel", channel);
      if (call_.method.ends_with(".index"))
        return show_progress(socket, call_.method, params, index_line);
      if (call_.method == "channel.wait" || call_.method == "channel.sync")
        return show_progress(socket, "channel.info", params, nodes_line);
    }
    return takes_long(call_) ? show_progress(socket, "system.info", "{}", work_line)
                             : std::jthread();
  }

  /// Shows the result of channel.join after the sync, which brings the channel's type.
  int finish_join(json::Value joined) {
    if (!options_.json && joined.find("warning")) {
      warn(clean(member_text(joined, "warning")));
      if (out_.terminal() && !call_.direct)
        std::erase_if(joined.members, [](const auto& one) { return one.name == "warning"; });
    }
    if (!options_.sync) {
      show(joined);
      return kDone;
    }
    const bool is_machine = joined.find("channels") != nullptr;
    json::Value channels = is_machine ? member(joined, "channels")
                                      : json::Value{.kind = json::Kind::array, .items = {joined}};
    std::vector<std::string> names;
    int code = kDone;
    for (json::Value& channel : channels.items) {
      names.push_back(clean(member_text(channel, "name")));
      if (code == kDone) code = sync_joined(channel);
    }
    set(joined, "type", member(channels.items.front(), "type"));
    if (is_machine) set(joined, "channels", std::move(channels));
    show(joined);
    if (code != kDone)
      note(is_machine ? "The channels are joined. To wait again, repeat this command."
                      : "The channel is joined. To wait again, use ptwopctl channel sync.");
    else if (!options_.json && !options_.raw && !call_.direct)
      note(fmt::format("Joined {}, and caught up with {} reachable members.",
                       fmt::join(names, ", "), names.size() == 1 ? "its" : "their"));
    return code;
  }

  /// Waits for the first sync of a channel, and updates its type.
  int sync_joined(json::Value& channel) {
    const std::string name(member_text(channel, "name"));
    const int code = wait_for_members(options_, connection_, name);
    if (code == kUnreachable) return code;
    const auto info =
        connection_.call("channel.info", object_value({{"channel", text_value(name)}}));
    if (info && info->ok) set(channel, "type", member(info->body, "type"));
    return code;
  }

  int verify_after_repair() {
    const int repaired = follow_repair(connection_, options_);
    if (repaired == kUnreachable) return repaired;
    Call again = call_;
    set(again.params, "repair", boolean_value(false));
    return std::max(repaired, Request(options_, again, connection_, out_).run());
  }

  void show_fallback() {
    if (options_.raw || (out_.terminal() && !options_.json && !call_.direct))
      return out_.line(*options_.fallback);
    show(object_value({{"value", json_or_text(*options_.fallback)}}));
  }

  void show(const json::Value& result) {
    const bool table = !options_.raw && !options_.json && !call_.direct && out_.terminal();
    if (options_.raw) {
      write_raw(result, out_);
    } else if (table) {
      json::Value shown = for_people(call_.method, result);
      if (!member_true(result, "stopping")) NameBook(connection_).label_result(call_.method, shown);
      out_.write(render_human(shown, out_.columns(), call_.method));
    } else {
      out_.line(clean_json(to_json(result)));
    }
    out_.flush();  // what is said about it stands below it
    if (warns_aside(call_.method) && result.find("warning"))
      warn(clean(member_text(result, "warning")));
    if (!table && !options_.raw) return;  // JSON shows `next` and `cursor` itself.
    if (const std::string_view cursor = member_text(result, "cursor"); table && !cursor.empty())
      note(fmt::format("There are more rows: use ptwopctl query next {}", cursor));
    if (const int64_t unread = member_integer(result, "next"))
      note(fmt::format("The response is full: only the first {} keys were read.", unread));
    if (const std::string_view next = member_text(result, "next"); !next.empty())
      note(fmt::format("There are more entries: use --all, or after={}", next));
  }

  const Options& options_;
  const Call& call_;
  Connection& connection_;
  Output& out_;
};

bool shows_value(std::string_view method) {
  const auto members = Schemas::get().result_members(method);
  return std::ranges::find(members, "value") != members.end();
}

/// Why the flags do not fit the method; "" if they do.
std::string misfit(const Options& options, const Call& call) {
  const Schemas& schemas = Schemas::get();
  if (options.all && !schemas.has_pages(call.method))
    return fmt::format("--all cannot be used with {}: its result is not paginated.", call.method);
  if (options.all && call.params.is(json::Kind::array)) return "--all needs parameters by name.";
  const bool waits_for_peer = options.sync && call.method != "channel.join";
  if (waits_for_peer && !schemas.is_write(call.method))
    return fmt::format("--sync cannot be used with {}: it writes nothing.", call.method);
  if (waits_for_peer && !call.params.find("channel")) return "--sync needs the channel by name.";
  if (options.sync && options.csv)
    return fmt::format("--sync cannot be used with {}.", csv_flag(options));
  if (options.fallback &&
      !(schemas.can_fail_with(call.method, "not_found") && shows_value(call.method)))
    return fmt::format("--default cannot be used with {}: it applies to reads of one key or entry.",
                       call.method);
  return "";
}

}  // namespace

int run_request(const Options& options, Output& out) {
  SystemInput input;
  auto call = read_call(options, input);
  if (!call) return wrong_usage(call.error().message);
  if (const std::string why = misfit(options, *call); !why.empty()) return wrong_usage(why);
  auto connection = Connection::open(options);
  if (!connection) return report_open_failure(connection.error());
  if (!call->direct)
    if (const auto refusal = NameBook(*connection).resolve(*call))
      return report_request_failure(options, *call, *refusal);
  return Request(options, *call, *connection, out).run();
}

}  // namespace ptwop::ctl
