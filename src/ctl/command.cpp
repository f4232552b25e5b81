#include "ctl/command.h"

#include <algorithm>

#include "ctl/arguments.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

constexpr int64_t kAnswerMsMax = 7LL * 24 * 3600 * 1000;

Result<Call> read_direct(const Options& options, Input& input) {
  const auto& words = options.words;
  if (words.size() < 2 || words.size() > 3)
    return wrong("Usage: ptwopctl call METHOD [JSON|@file|-]");
  if (const auto flag = misplaced_flag(options, "call"); !flag.empty())
    return wrong("{} cannot be used with call: nothing was sent.", flag);
  if (options.value_as == ValueAs::bytes)
    return wrong("--bytes cannot be used with call: write {\"/\":{\"bytes\":\"…\"}}.");
  if (options.value_as == ValueAs::text)
    return wrong("--text cannot be used with call: write the text in quotes, as JSON.");
  if (options.repair) return wrong("--repair cannot be used with call: pass it as a parameter.");
  Call call{words[1].text, object_value(), true};
  if (words.size() == 2) return call;
  std::string text = words[2].text;
  if (!words[2].literal && is_source(text)) {
    PTWOP_TRY(text, read_text(input, text));
  }
  auto params = json::parse(text, kDepthMax);
  if (!params) return wrong("The parameters of call: " + params.error().message);
  if (!params->is(json::Kind::object) && !params->is(json::Kind::array))
    return wrong("The parameters of call must be a JSON object or array.");
  call.params = std::move(*params);
  return call;
}

/// Sets the parameter that a flag stands for, unless an argument gave it another value.
Result<void> set_by_flag(json::Value& params, std::string_view name, json::Value value,
                         std::string_view flag) {
  if (const json::Value* given = params.find(name); given && to_json(*given) != to_json(value))
    return wrong("{} and {}= contradict each other: nothing was sent. Give one of them.", flag,
                 name);
  set(params, name, std::move(value));
  return {};
}

}  // namespace

Result<Call> read_call(const Options& options, Input& input) {
  if (!options.words.empty() && options.words[0].text == "call") return read_direct(options, input);
  PTWOP_TRY(const rpc::Method* method, find_command(options.words));
  if (const auto flag = misplaced_flag(options, method->name); !flag.empty())
    return wrong("{} cannot be used with {}.", flag, words_of(*method));
  std::vector<Word> words(options.words.begin() + 2, options.words.end());
  if (!options.role.empty()) words.push_back({"role=" + options.role});
  if (options.keep) words.push_back({"keep=" + *options.keep});
  if (options.interval) words.push_back({"interval_ms=" + *options.interval});
  if (options.to) words.push_back({"to=" + *options.to});
  PTWOP_TRY(json::Value params, read_arguments(*method, words, options.value_as, input));
  if (!options.channels.empty())
    PTWOP_CHECK(set_by_flag(params, "channels", text_list(options.channels), "--channel"));
  if (!options.prefixes.empty())
    PTWOP_CHECK(set_by_flag(params, "prefixes", text_list(options.prefixes), "--prefix"));
  if (options.write) PTWOP_CHECK(set_by_flag(params, "write", boolean_value(true), "--write"));
  if (options.yes && method->name == "gateway.open")
    PTWOP_CHECK(set_by_flag(params, "allow_private", boolean_value(true), "--yes"));
  if (options.expires_ms)
    PTWOP_CHECK(set_by_flag(params, "ttl_ms",
                            integer_value(static_cast<int64_t>(*options.expires_ms)), "--expires"));
  if (options.repair) {
    const rpc::Param* repair = find_param(*method, "repair");
    if (!repair) return wrong("--repair cannot be used with " + words_of(*method) + ".");
    PTWOP_CHECK(set_by_flag(params, "repair", boolean_value(true), "--repair"));
  }
  return Call{std::string(method->name), std::move(params)};
}

Result<std::vector<std::string>> split_words(std::string_view line) {
  std::vector<std::string> words;
  bool open = false;  // a word has begun, perhaps an empty one
  char quote = 0;
  for (size_t i = 0; i < line.size(); ++i) {
    const char c = line[i];
    const bool blank = c == ' ' || c == '\t' || c == '\r';
    if (quote == 0 && blank) {
      open = false;
      continue;
    }
    if (!open) words.emplace_back();
    open = true;
    if (c == quote)
      quote = 0;
    else if (quote == 0 && (c == '\'' || c == '"'))
      quote = c;
    else if (c == '\\' && quote == 0 && i + 1 < line.size())
      words.back() += line[++i];
    else if (c == '\\' && quote == '"' && i + 1 < line.size() &&
             (line[i + 1] == '"' || line[i + 1] == '\\'))
      words.back() += line[++i];
    else
      words.back() += c;
  }
  if (quote != 0) return wrong(std::string("The quote ") + quote + " is not closed.");
  return words;
}

bool is_query(std::string_view method) { return method == "query.run" || method == "sql.query"; }

int64_t rows_wanted(const Call& call) {
  const bool has_rows = is_query(call.method) || call.method == "sql.exec";
  if (!has_rows || call.direct || member_true(call.params, "cursor")) return 0;
  return member_integer(call.params, "limit", kUnlimited);
}

bool takes_long(const Call& call) {
  // Its dry run is short, and a progress line would erase the answer to its prompt.
  if (call.method == "identity.rotate") return false;
  const rpc::Method* method = rpc::find_method(call.method);
  return method && (param_of_type(*method, rpc::ParamType::path) || find_param(*method, "repair") ||
                    find_param(*method, "dry_run") || call.method == "raft.restore");
}

uint64_t answer_ms(const Call& call) {
  if (takes_long(call) || call.method.ends_with(".index")) return kAnswerMsMax;
  return static_cast<uint64_t>(std::clamp<int64_t>(
      std::max(member_integer(call.params, "timeout_ms"), member_integer(call.params, "wait_ms")),
      0, kAnswerMsMax));
}

}  // namespace ptwop::ctl
