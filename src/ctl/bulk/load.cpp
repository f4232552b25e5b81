#include "ctl/bulk/load.h"

#include <fmt/format.h>

#include "ctl/bulk/follow.h"
#include "ctl/bulk/loader.h"
#include "ctl/bulk/spool.h"
#include "ctl/bulk/table_load.h"
#include "ctl/sync.h"
#include "ctl/text.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

Result<void> check_flags_fit(const LoadOptions& load, ChannelKind kind) {
  if (load.key && kind == ChannelKind::log)
    return wrong("--key cannot be used with a log channel: its entries get new IDs.");
  if (load.whole_row && kind == ChannelKind::count)
    return wrong("--whole-row cannot be used with a count channel.");
  return {};
}

int refuse_input(const Error& error) {
  complain(error.message + " Nothing was written.");
  return kUsage;
}

void print_load_result(const Options& options, const LoadTotals& totals, uint64_t repeated,
                       std::string_view position, Output& out) {
  const uint64_t written = totals.rows - repeated;
  if (repeated > 0)
    warn(fmt::format(
        "{} of {} rows were not added again, because a load of the same rows wrote them within the "
        "last day. To add all rows once more, give the load a new --label.",
        repeated, totals.rows));
  const uint64_t replaced = totals.duplicates.rows;
  if (out.terminal() && !options.json)
    return out.line(fmt::format("Loaded {} row{} into {}{}.", written, written == 1 ? "" : "s",
                                clean(options.words[1].text),
                                replaced == 0 ? ""
                                              : fmt::format(": {} kept, {} replaced by later rows",
                                                            written - replaced, replaced)));
  std::string result;
  json::Writer writer(result);
  writer.object().key("written").number(written).key("repeated").number(repeated);
  if (replaced > 0) writer.key("replaced").number(replaced);
  writer.key("expired").number(totals.expired).key("at").string_or_null(position);
  writer.end_object();
  out.line(result);
}

void print_follow_result(const Options& options, const FollowResult& done, Output& out) {
  if (out.terminal() && !options.json)
    return out.line(fmt::format("Loaded {} row{} into {}; {} rejected, {} expired.", done.written,
                                done.written == 1 ? "" : "s", clean(options.words[1].text),
                                done.rejected, done.expired));
  std::string result;
  json::Writer writer(result);
  writer.object().key("written").number(done.written).key("rejected").number(done.rejected);
  writer.key("expired").number(done.expired).key("at").string_or_null(done.position).end_object();
  out.line(result);
}

int finish_load(const Options& options, BulkChannel& channel, std::string_view position,
                Output& out) {
  out.flush();
  if (!options.sync || position.empty()) return kDone;
  return wait_for_peer(options, channel.connection, text_value(channel.name), position);
}

int run_table_load(const Options& options, const LoadOptions& load, Output& out) {
  SqlSession session(options, options.words[1].text, options.partition);
  const TableLoadResult done = load_table(session, load);
  if (done.exit_code != kDone) {
    complain(done.failure);
    return done.exit_code;
  }
  print_load_result(options, {.rows = done.written, .duplicates = {done.replaced}}, 0,
                    session.position(), out);
  out.flush();
  return session.sync();
}

}  // namespace

int run_load(const Options& given, Output& out) {
  Options options = given;
  const auto table = options.words.size() == 4 ? take_named(options.words, "table") : std::nullopt;
  if (options.words.size() != 3 || table == "") {
    complain("Usage: ptwopctl load CHANNEL FILE [table=NAME]. Write - for standard input.");
    return kUsage;
  }
  auto load = parse_load_options(options, table.value_or(""));
  if (!load) return refuse_input(load.error());
  int code = kDone;
  auto channel = open_bulk_channel(options, load->file.table, code);
  if (!channel) return code;
  if (const auto fit = check_flags_fit(*load, channel->kind); !fit)
    return refuse_input(fit.error());
  if (load->follow) {
    const FollowResult done = follow_input(*channel, *load);
    if (done.exit_code != kDone) return done.exit_code;
    print_follow_result(options, done, out);
    return finish_load(options, *channel, done.position, out);
  }
  const Word& file = options.words[2];
  const auto copy = spool_if_needed(load->file.source, file.text == "-" && !file.literal);
  if (!copy) return refuse_input(copy.error());
  if (table) return run_table_load(options, *load, out);
  const auto input = LoadInput::check(*load, channel->kind);
  if (!input) return refuse_input(input.error());
  for (const std::string& warning : input->notes()) warn(warning);

  Loader loader(*channel, *load, *input);
  if (code = loader.run(); code != kDone) return code;
  print_load_result(options, input->totals(), loader.repeated(), loader.position(), out);
  return finish_load(options, *channel, loader.position(), out);
}

}  // namespace ptwop::ctl
