// The grammar `<noun> <verb> [positional or name=value …]`, derived from the method table.
#pragma once
#include <span>
#include <string>
#include <vector>

#include "base/json.h"
#include "ctl/input.h"
#include "ctl/options.h"
#include "ctl/typed_value.h"
#include "rpc/method.h"

namespace ptwop::ctl {

/// The method that the first two words name. The error lists what there is, or what is near.
Result<const rpc::Method*> find_command(std::span<const Word> words);

/// The parameters that the words after noun and verb stand for:
/// - `name=value` sets that parameter if the method has one of that name, and is refused if it has
///   one that is nearly called so; all other words fill, in order, the parameters that were not set
///   by name. A word that would fill a parameter that `needs_name` is refused.
/// - A string is taken as it is, never as JSON. A value is what `as` says; JSON with a mistake in
/// it
///   is refused. Tokens are one token, a JSON list of them, one a line, or a result that holds them
///   as `at`.
/// - A parameter whose name ends in `_ms` takes milliseconds or a duration such as `10m`.
/// - For values, tokens, objects and lists `@path` stands for a file's content and `-` for standard
///   input, without a final line end.
/// - After `--` a word is data: no name=value, no @file, no -, and JSON with a mistake is text.
Result<json::Value> read_arguments(const rpc::Method& method, std::span<const Word> words,
                                   ValueAs as, Input& input);

/// Whether the parameter is taken only as `name=value`. A bare word in its place is often the rest
/// of a value whose quotes were forgotten.
bool needs_name(const rpc::Method& method, const rpc::Param& param);

/// The type as it is read from the command line, where every `_ms` integer is a duration. A point
/// in time is declared as `moment` in the schema and stays one.
rpc::ParamType argument_type(const rpc::Param& param);

/// `ptwopctl kv put CHANNEL KEY VALUE [ttl_ms=DURATION] …`
std::string usage_of(const rpc::Method& method);
/// The words of a command that read_arguments turns into `params`, quoted for a shell: `kv put
/// notes greeting hello`.
std::string command_line(const rpc::Method& method, const json::Value& params);
/// "kv.put" → "kv put"
std::string words_of(const rpc::Method& method);
/// How a type is called in help: TEXT, INTEGER, …
std::string_view type_name(rpc::ParamType type);
/// The parameter of that type, or null.
const rpc::Param* param_of_type(const rpc::Method& method, rpc::ParamType type);
const rpc::Param* find_param(const rpc::Method& method, std::string_view name);
/// The parameter that `name=value` means, or null.
const rpc::Param* named_param(const rpc::Method& method, const Word& word);

}  // namespace ptwop::ctl
