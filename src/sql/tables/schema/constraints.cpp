#include "sql/tables/schema/constraints.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "sql/tables/schema/row.h"

namespace ptwop::tables {
namespace {

std::optional<Reference> resolve(const Definition& table, const ForeignKey& key,
                                 const FindTable& find) {
  Reference reference{&table, find(lower(key.parent)), key.from, key.to};
  if (!reference.parent) return std::nullopt;
  const Definition& parent = *reference.parent;
  if (key.to.empty() && !parent.has_hidden_key)
    for (const size_t index : parent.key) reference.to.push_back(parent.columns[index].name);
  const bool fits =
      reference.to.size() == key.from.size() &&
      std::ranges::all_of(reference.to, std::bind_front(declares_column, std::cref(parent)));
  return fits ? std::optional(std::move(reference)) : std::nullopt;
}

std::string has_values(const Definition& table, const std::vector<std::string>& columns) {
  std::string out = "1";
  for (const std::string& name : columns)
    out +=
        fmt::format(" AND {}.{} IS NOT NULL", sql::quote_name(table.name()), sql::quote_name(name));
  return out;
}

Constraint foreign_key_constraint(const std::vector<std::string>& from, const std::string& parent,
                                  std::string is_broken = {}) {
  return {"foreign_key", fmt::format("{}", fmt::join(from, ", ")), "REFERENCES " + parent,
          std::move(is_broken)};
}

}  // namespace

bool declares_column(const Definition& table, const std::string& name) {
  return std::ranges::any_of(table.text.columns, [&](std::string_view text) {
    return lower(name_of(sql::take_token(text))) == lower(name);
  });
}

std::string quoted_names(const std::vector<std::string>& names, std::string_view after,
                         std::string_view between) {
  std::string out;
  for (const std::string& name : names)
    out.append(out.empty() ? "" : between).append(sql::quote_name(name)).append(after);
  return out;
}

bool Reference::is_to_key() const {
  return std::ranges::equal(to, parent->key, [this](const std::string& name, size_t index) {
    return parent->column_named(name) == &parent->columns[index];
  });
}

bool Reference::is_named(const std::string& column, const std::string& detail) const {
  const Constraint named = foreign_key_constraint(from, parent->name());
  return named.column == column && lower(named.detail) == lower(detail);
}

std::string Reference::parent_id(const Cells& row) const {
  const Cells key = cells_in(*child, row, from);
  if (!is_to_key() || key.size() != from.size()) return {};
  auto id = row_id(*parent, key);
  return id ? std::move(*id) : std::string();
}

// As in SQLite, the parent's affinity and collation apply.
std::string Reference::is_dangling() const {
  std::string matches = "1";
  for (size_t i = 0; i < from.size(); ++i)
    matches += fmt::format(" AND ptwop_parent.{} = +{}.{}", sql::quote_name(to[i]),
                           sql::quote_name(child->name()), sql::quote_name(from[i]));
  return fmt::format("{} AND NOT EXISTS (SELECT 1 FROM {} ptwop_parent WHERE {})",
                     has_values(*child, from), sql::quote_name(parent->name()), matches);
}

std::vector<Reference> references_of(const Definition& table, const FindTable& find) {
  std::vector<Reference> out;
  for (const ForeignKey& key : table.foreign_keys)
    if (auto reference = resolve(table, key, find)) out.push_back(std::move(*reference));
  return out;
}

std::vector<Constraint> constraints_of(const Definition& table, const TableText& text,
                                       const FindTable& find) {
  std::vector<Constraint> out;
  const auto add_checks = [&out](std::string_view part, bool is_column) {
    const auto terms = terms_of(part);
    for (size_t i = 0; i + 1 < terms.size(); ++i) {
      if (!terms[i].is({"check"})) continue;
      const bool is_relaxed = i > 0 && name_of(terms[i - 1]).starts_with(kRelaxedName);
      out.push_back({is_relaxed ? "not_null" : "check", is_column ? name_of(terms.front()) : "",
                     is_relaxed ? "NOT NULL" : std::string(text_of(Terms(terms).subspan(i, 2))),
                     fmt::format("NOT {}", terms[i + 1].source)});
    }
  };
  for (const std::string& column : text.columns) add_checks(column, true);
  for (const std::string& constraint : text.constraints) add_checks(constraint, false);
  for (const ForeignKey& key : table.foreign_keys) {
    const auto reference = resolve(table, key, find);
    out.push_back(foreign_key_constraint(
        key.from, key.parent, reference ? reference->is_dangling() : has_values(table, key.from)));
  }
  return out;
}

}  // namespace ptwop::tables
