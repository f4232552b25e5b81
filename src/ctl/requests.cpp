// One request and what is shown of its answer.
#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <limits>

#include "base/limits.h"
#include "ctl/command.h"
#include "ctl/confirm.h"
#include "ctl/connection.h"
#include "ctl/csv/writer.h"
#include "ctl/daemon_exit.h"
#include "ctl/entry_points.h"
#include "ctl/name_book.h"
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

/// People should pass on the invitation, which is the ticket with addresses. A warning about it
/// goes to standard error.
json::Value without_plain_ticket(json::Value result) {
  if (result.find("invitation"))
    std::erase_if(result.members,
                  [](const auto& one) { return one.name == "ticket" || one.name == "warning"; });
  return result;
}

constexpr int64_t kCursorPageRows = 10'000;

class Request {
 public:
  Request(const Options& options, const Call& call, Connection& connection, Output& out)
      : options_(options), call_(call), connection_(connection), out_(out) {}

  int run() {
    if (options_.all) return all_pages();
    if (options_.csv) return all_rows();
    const std::vector<std::string> warnings = early_warnings();
    if (!options_.json) std::ranges::for_each(warnings, warn);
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
                       : connection_.call(call_.method, call_.params, answer_ms(call_));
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
    if (!answer) return lost(answer.error());
    if (!answer->ok) return refused(answer->body);
    if (call_.method == "channel.verify" && !call_.direct &&
        member_true(answer->body, "rebuilding"))
      return verify_after_repair();
    // With --json, standard error holds nothing but the error object if the request fails.
    if (options_.json) std::ranges::for_each(warnings, warn);
    if (call_.method == "channel.join") return finish_join(answer->body);
    show(answer->body);
    if (announces_exit(*answer)) return wait_for_exit(connection_);
    if (const std::string more = remark(call_, answer->body, connection_); !more.empty())
      note(more);
    // channel.verify: what is amiss, and is not mended, is a failure to whoever runs it in a
    // script.
    if (const json::Value* ok = answer->body.find("ok");
        ok && ok->is(json::Kind::boolean) && !ok->boolean)
      return kFailed;
    if (options_.sync && answer->body.find("at"))
      return wait_for_peer(options_, connection_, *call_.params.find("channel"),
                           member_text(answer->body, "at"));
    if (options_.sync) warn("--sync had no effect, because this request committed nothing.");
    return kDone;
  }

 private:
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
    const std::string name(member_text(joined, "name"));
    const int code = wait_for_members(options_, connection_, name);
    if (code != kUnreachable) {
      const auto info =
          connection_.call("channel.info", object_value({{"channel", text_value(name)}}));
      if (info && info->ok) set(joined, "type", member(info->body, "type"));
    }
    show(joined);
    if (code != kDone)
      note("The channel is joined. To wait again, use ptwopctl channel sync.");
    else if (!options_.json && !options_.raw && !call_.direct)
      note(fmt::format("Joined {}, and caught up with its reachable members.", clean(name)));
    return code;
  }

  int verify_after_repair() {
    const int repaired = follow_repair(connection_, options_);
    if (repaired == kUnreachable) return repaired;
    Call again = call_;
    set(again.params, "repair", boolean_value(false));
    return std::max(repaired, Request(options_, again, connection_, out_).run());
  }

  /// The warnings that are known before the request is sent.
  std::vector<std::string> early_warnings() {
    std::vector<std::string> out;
    std::ranges::transform(call_.stray_words, std::back_inserter(out), stray_word_warning);
    if (std::string text = rotation_warning(call_, connection_); !text.empty())
      out.push_back(std::move(text));
    return out;
  }

  static int lost(const Error& error) { return complain(error.message, kUnreachable); }

  /// Says what the daemon's error means. Exit codes come from the error table.
  int refused(const json::Value& error) {
    const Code code = code_of(error);
    if (code == Code::not_found && options_.fallback) {
      show_fallback();
      return kDone;
    }
    const json::Value& data = member(error, "data");
    const std::string_view kind = member_text(data, "kind");
    if (options_.json) {
      note(clean_json(to_json(error)));
    } else {
      complain(fmt::format("{}: {} ({}{}{})", call_.method, member_text(error, "message"),
                           static_cast<int>(code), kind.empty() ? "" : " ", kind));
      const std::string_view next =
          call_.direct || awaits_first_sync(error) ? next_step(code) : next_step_after(error);
      if (!next.empty()) note(next);
      if (const json::Value& lost = member(data, "conflicts"); !lost.items.empty())
        note("Its conflicts: " + clean_json(to_json(lost)));
    }
    return error_row(code).exit_code;
  }

  void show_fallback() {
    if (options_.raw || (out_.terminal() && !options_.json && !call_.direct))
      return out_.line(*options_.fallback);
    show(object_value({{"value", json_or_text(*options_.fallback)}}));
  }

  void show(const json::Value& result) {
    const bool table = !options_.raw && !options_.json && !call_.direct && out_.terminal();
    if (options_.raw) {
      show_raw(result);
    } else if (table) {
      json::Value shown = without_plain_ticket(result);
      if (!member_true(result, "stopping")) NameBook(connection_).label_result(call_.method, shown);
      out_.write(render_human(shown, out_.columns(), call_.method));
    } else {
      out_.line(clean_json(to_json(result)));
    }
    out_.flush();  // what is said about it stands below it
    if (result.find("invitation") && result.find("warning")) warn(member_text(result, "warning"));
    if (member_true(result, "more") && result.find("rows"))
      note(fmt::format("There are more rows: narrow the query, or set a larger limit=.{}",
                       !call_.direct ? " --csv writes all rows." : ""));
    if (const int64_t unread = member_integer(result, "next"); unread && (table || options_.raw))
      note(fmt::format("The response is full: only the first {} keys were read.", unread));
    // JSON shows `next` itself. A script that got as many entries as it asked for needs no note.
    const bool limit_reached =
        std::ssize(member(result, "entries").items) == member_integer(call_.params, "limit", -1);
    if (const std::string_view next = member_text(result, "next");
        !next.empty() && (table || (options_.raw && !limit_reached)))
      note(fmt::format("There are more entries: use --all, or after={}", next));
  }

  /// Requests the first page of `wanted` rows, with a cursor.
  Result<Answer> first_rows(int64_t wanted) {
    json::Value params = call_.params;
    set(params, "cursor", boolean_value(true));
    set(params, "limit", integer_value(std::min(wanted, kCursorPageRows)));
    return connection_.call(call_.method, params, answer_ms(call_));
  }

  /// Writes all rows, or the first `limit`, as CSV, holding one page at a time. Fails if any are
  /// missing.
  int all_rows() {
    const int64_t limit =
        member_integer(call_.params, "limit", std::numeric_limits<int64_t>::max());
    CsvWriter csv(out_.terminal());
    int64_t written = 0;
    auto page = first_rows(limit);
    for (bool first = true;; first = false) {
      if (!page || !page->ok) {
        const int code = page ? refused(page->body) : lost(page.error());
        // An expired cursor is `not_found`, whose exit code would mean a missing key.
        return first ? code : report_incomplete(written, page ? kFailed : code);
      }
      out_.write(csv.format(page->body, *options_.csv, first));
      const bool writable = out_.flush();  // Output::finish reports a failure.
      const int64_t count = std::ssize(member(page->body, "rows").items);
      written += count;
      if (const std::string more = remark(call_, page->body, connection_); !more.empty())
        note(more);
      if (page->body.find("omitted")) return report_incomplete(written, kFailed);
      if (!member_true(page->body, "more")) return kDone;
      const json::Value* cursor = page->body.find("cursor");
      json::Value params = object_value();
      if (cursor) set(params, "cursor", *cursor);
      if (!writable || written >= limit) {
        if (cursor) (void)connection_.call("query.close", params);
        return kDone;
      }
      if (!cursor || count == 0) {
        complain("The daemon did not send the remaining rows. Select the rows in parts.");
        return report_incomplete(written, kFailed);
      }
      set(params, "limit", integer_value(std::min(limit - written, kCursorPageRows)));
      if (const json::Value* timeout = call_.params.find("timeout_ms"))
        set(params, "timeout_ms", *timeout);
      page = connection_.call("query.next", params, answer_ms(call_));
    }
  }

  /// Entries one a line, page after page.
  int all_pages() {
    json::Value params = call_.params;
    if (!params.find("limit")) set(params, "limit", integer_value(limits::kPageMax));
    for (;;) {
      const auto answer = connection_.call(call_.method, params, answer_ms(call_));
      if (!answer) return lost(answer.error());
      if (!answer->ok) return refused(answer->body);
      const json::Value* entries = answer->body.find("entries");
      if (!entries) return complain("The response has no entries field.", kUnreachable);
      for (const json::Value& entry : entries->items)
        options_.raw ? show_raw(entry) : out_.line(clean_json(to_json(entry)));
      const std::string_view next = member_text(answer->body, "next");
      if (next.empty() || !out_.flush()) return kDone;
      if (next == member_text(params, "after"))
        return complain("The daemon keeps returning the same page.", kUnreachable);
      set(params, "after", text_value(std::string(next)));
    }
  }

  void show_raw(const json::Value& value) {
    const std::string raw = render_raw(value);
    // What was stored must not act on a terminal; a file or a pipe gets it as it is.
    out_.write(out_.terminal() ? clean_lines(raw) : raw);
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
  if (!call->direct) NameBook(*connection).resolve(*call);
  return Request(options, *call, *connection, out).run();
}

}  // namespace ptwop::ctl
