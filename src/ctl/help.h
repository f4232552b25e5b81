// Help, from the method table and the schemas.
#pragma once
#include <array>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "ctl/extras.h"
#include "rpc/method.h"

namespace ptwop::ctl {

inline constexpr std::string_view kManualLocation =
    "The manual is in share/doc/ptwopdb/manual, under /usr or in the archive.";

inline constexpr std::array<std::string_view, 5> kHelpTopics = {"commands", "flags", "arguments",
                                                                "exit-codes", "all"};

/// The lines of a page of help.txt, which must exist.
std::vector<std::string_view> help_page(std::string_view name);

/// For `help`, `help flags`, `help kv`, `help kv put`. Refuses words that name nothing.
Result<std::string> help_text(std::span<const std::string_view> words);
std::string method_help(const rpc::Method& method);
/// "Set a key. Answers when it is durable here."
std::string about(const rpc::Method& method);
/// "required", "default 100" or "optional".
std::string presence(const rpc::Param& param);
/// Its type, or the words it is one of.
std::string takes(const rpc::Method& method, const rpc::Param& param);
/// The command that makes a first channel, with the types there are.
std::string channel_create_line();

/// Breaks into lines of at most `columns`, each but the first after `indent` blanks.
std::string wrapped(std::string_view text, size_t columns, size_t indent);

}  // namespace ptwop::ctl
