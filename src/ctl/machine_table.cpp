#include "ctl/machine_table.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "ctl/text.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

constexpr size_t kColumnGap = 2, kIdEndBytes = 8, kNameColumnsMax = 20;
enum MachineColumn : size_t { kNameColumn, kRolesColumn };

struct MachineLine {
  std::vector<std::string> cells;  ///< That of the roles is empty.
  std::vector<std::string> roles;
};

std::vector<std::string> role_words(const json::Value& row) {
  std::vector<std::string> words;
  for (const json::Value& one : member(row, "roles").items)
    words.push_back(
        clean(fmt::format("{}:{}", member_text(one, "channel"), member_text(one, "role"))));
  return words;
}

/// Joins the words into lines of `columns`. Returns at least one line.
std::vector<std::string> filled_lines(const std::vector<std::string>& words, size_t columns) {
  std::vector<std::string> lines(1);
  for (const std::string& word : words) {
    if (!lines.back().empty() && width(lines.back()) + 1 + width(word) > columns)
      lines.emplace_back();
    lines.back() += lines.back().empty() ? word : ' ' + word;
  }
  return lines;
}

/// The first line holds the headings.
std::string lay_out_machines(const std::vector<MachineLine>& lines, size_t columns) {
  std::vector<size_t> widths(lines.front().cells.size());
  size_t widest_role = 0;
  for (const MachineLine& line : lines) {
    for (size_t i = 0; i < widths.size(); ++i)
      if (i != kNameColumn || width(line.cells[i]) <= kNameColumnsMax)
        widths[i] = std::max(widths[i], width(line.cells[i]));
    for (const std::string& role : line.roles) widest_role = std::max(widest_role, width(role));
  }
  size_t others = 0;
  for (const size_t one : widths) others += one > 0 ? one + kColumnGap : 0;
  const size_t room = std::max(widest_role, columns - std::min(columns, others));
  for (const MachineLine& line : lines)
    for (const std::string& roles : filled_lines(line.roles, room))
      widths[kRolesColumn] = std::max(widths[kRolesColumn], width(roles));

  std::string out;
  for (const MachineLine& line : lines) {
    std::vector<std::string> cells = line.cells;
    if (width(cells[kNameColumn]) > kNameColumnsMax)
      out += std::exchange(cells[kNameColumn], "") + '\n';
    for (const std::string& roles : filled_lines(line.roles, room)) {
      cells[kRolesColumn] = roles;
      std::string text;
      for (size_t i = 0; i < cells.size(); ++i)
        text += padded(std::exchange(cells[i], ""), widths[i] + kColumnGap);
      out += text.substr(0, text.find_last_not_of(' ') + 1) + '\n';
    }
  }
  return out;
}

/// Returns each row's name. Where that is missing or shared, the identity is part of it.
std::vector<std::string> row_labels(const json::Value& rows) {
  std::map<std::string_view, size_t> bearers;
  for (const json::Value& row : rows.items) ++bearers[member_text(row, "name")];
  std::vector<std::string> labels;
  for (const json::Value& row : rows.items) {
    const std::string_view name = member_text(row, "name"), id = member_text(row, "id");
    labels.push_back(clean(name.empty()         ? std::string(id)
                           : bearers[name] == 1 ? std::string(name)
                                                : fmt::format("{} ({})", name, id)));
  }
  return labels;
}

std::string time_since(const json::Value& row, std::string_view field, int64_t now_ms) {
  const int64_t time_ms = member_integer(row, field);
  return time_ms ? rough_duration(std::max<int64_t>(0, now_ms - time_ms)) + " ago" : "-";
}

std::string members_text(const json::Value& members, int64_t now_ms, size_t columns) {
  constexpr size_t kColumnsForIds = 110;
  const bool shows_ids = columns >= kColumnsForIds;
  const bool shows_app = std::ranges::any_of(
      members.items, [](const json::Value& row) { return member_true(row, "app_behind"); });
  std::vector<MachineLine> lines;
  const auto add = [&](MachineLine line, std::string app, std::string id) {
    if (shows_app) line.cells.push_back(std::move(app));
    if (shows_ids) line.cells.push_back(std::move(id));
    lines.push_back(std::move(line));
  };
  add({{"NAME", "", "LAST WRITE", "LAST HEARD", "RELEASE"}, {"ROLES"}}, "APP", "ID");
  const std::vector<std::string> labels = row_labels(members);
  for (size_t i = 0; i < labels.size(); ++i) {
    const json::Value& row = members.items[i];
    const std::string_view version = member_text(row, "version"), id = member_text(row, "id");
    add({{labels[i], "", time_since(row, "wrote_ms", now_ms),
          member_true(row, "self") ? "this machine" : time_since(row, "heard_ms", now_ms),
          version.empty() ? "-" : clean(version)},
         role_words(row)},
        member_true(row, "app_behind") ? "behind" : "",
        "…" + clean(id.substr(id.size() - std::min(id.size(), kIdEndBytes))));
  }
  return lay_out_machines(lines, columns);
}

std::string invitations_text(const json::Value& invitations, int64_t now_ms, size_t columns) {
  std::vector<MachineLine> lines{{{"NAME", "", "EXPIRES"}, {"ROLES"}}};
  const std::vector<std::string> labels = row_labels(invitations);
  for (size_t i = 0; i < labels.size(); ++i) {
    const json::Value& row = invitations.items[i];
    const int64_t left_ms = std::max<int64_t>(0, member_integer(row, "expires_ms") - now_ms);
    lines.push_back({{labels[i], "", "in " + rough_duration(left_ms)}, role_words(row)});
  }
  return lay_out_machines(lines, columns);
}

}  // namespace

std::string machine_table(const json::Value& result, int64_t now_ms, size_t columns) {
  const json::Value& members = member(result, "members");
  const json::Value& invitations = member(result, "invitations");
  std::string out = members.items.empty() ? "No channel has members here yet.\n"
                                          : members_text(members, now_ms, columns);
  if (!invitations.items.empty())
    out += "\nOpen invitations:\n" + invitations_text(invitations, now_ms, columns);
  return out;
}

}  // namespace ptwop::ctl
