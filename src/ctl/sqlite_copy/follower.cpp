#include "ctl/sqlite_copy/follower.h"

#include "base/limits.h"
#include "ctl/sqlite_copy/entry_table.h"
#include "ctl/sqlite_copy/table_copies.h"
#include "ctl/status.h"
#include "ctl/values.h"

namespace ptwop::ctl {
namespace {

/// The feed reports neither names, nor settings, nor entries that reach `keep_ms`.
constexpr uint64_t kUpkeepMs = 2'000;
/// The position of an idle channel changes too, and storing it every time would wear the disk.
constexpr uint64_t kIdlePositionMs = 600'000;

}  // namespace

CopyFollower::CopyFollower(sql::JsonDatabase& database, CopySource& source, const json::Value& info,
                           bool stale)
    : database_(database),
      source_(source),
      own_(database, source.address() + ' ' + source.partition()),
      stale_(stale) {
  if (source.partition().empty())
    copy_ = std::make_unique<EntryTable>(own_, info);
  else
    copy_ = std::make_unique<TableCopies>(own_, source, info);
}

Result<json::Value> CopyFollower::changes(const std::string& since, int64_t limit,
                                          int64_t wait_ms) {
  json::Value params = object_value({{"limit", integer_value(limit)},
                                     {"wait_ms", integer_value(wait_ms)},
                                     {"stale", boolean_value(stale_)}});
  if (!since.empty()) set(params, "since", text_value(since));
  if (!source_.partition().empty()) set(params, "prefix", text_value(source_.partition()));
  return source_.ask("channel.changes", std::move(params), static_cast<uint64_t>(wait_ms));
}

Result<std::string> CopyFollower::stored_position() {
  PTWOP_TRY(const std::string version, database_.cell("PRAGMA schema_version"));
  if (version != schema_version_) {
    PTWOP_CHECK(shared_.ensure("ptwop_members", "writer TEXT PRIMARY KEY, name TEXT"));
    PTWOP_CHECK(shared_.ensure("ptwop_positions",
                               "address TEXT, partition_name TEXT, channel TEXT, position TEXT, "
                               "local_state TEXT, keep_ms INTEGER, tables INTEGER, "
                               "PRIMARY KEY (address, partition_name)"));
    PTWOP_CHECK(copy_->load());
    PTWOP_TRY(table_names_, own_.names());
  }
  // The user may have dropped a table, and a longer `keep_ms` may have brought entries back.
  PTWOP_TRY(const auto stored,
            database_.rows("SELECT position, local_state FROM ptwop_positions WHERE address = ?1 "
                           "AND partition_name = ?2 AND channel = ?3 AND tables = ?4 "
                           "AND (keep_ms = 0 OR (?5 != '0' AND keep_ms >= ?5))",
                           {source_.address(), source_.partition(), source_.name(),
                            std::to_string(table_names_.size()), std::to_string(keep_ms_)}));
  if (stored.empty()) return std::string();
  copy_->set_local_state(stored[0][1]);
  return stored[0][0];
}

Result<void> CopyFollower::store_position() {
  PTWOP_CHECK(database_.cell(
      "REPLACE INTO ptwop_positions VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7)",
      {source_.address(), source_.partition(), source_.name(), position_, copy_->local_state(),
       std::to_string(keep_ms_), std::to_string(table_names_.size())}));
  position_due_ = in_ms(kIdlePositionMs);
  return {};
}

Result<json::Value> CopyFollower::restart() {
  position_due_ = {};
  PTWOP_TRY(const bool needs_listing, copy_->reset());
  return changes(needs_listing ? "" : "now", limits::kPageMax, 0);
}

Result<void> CopyFollower::drain(const std::string& since) {
  position_ = since;
  for (;;) {
    json::Value page;
    if (!position_.empty()) {
      PTWOP_TRY(page, changes(position_, limits::kPageMax, 0));
    }
    // With `behind`, the file has rows that this replica lacks.
    if (position_.empty() || member_true(page, "anew") || member_true(page, "behind")) {
      PTWOP_TRY(page, restart());
    }
    const std::vector<json::Value>& all = member(page, "changes").items;
    for (const json::Value& change : all) PTWOP_CHECK(copy_->apply(change));
    if (!all.empty()) position_due_ = {};
    position_ = member_text(page, "at");
    if (member_true(page, "more")) {
      source_.count_rows(all.size());
      continue;
    }
    PTWOP_TRY(const bool has_read, copy_->read_again());
    if (!has_read) return {};
    position_due_ = {};
  }
}

// Only this channel's members are copied, because the file may be shown to others.
Result<void> CopyFollower::copy_names() {
  PTWOP_TRY(const json::Value members,
            source_.ask("channel.members", object_value({{"history", boolean_value(true)}})));
  PTWOP_TRY(const json::Value names, source_.call("member.names", object_value()));
  std::map<std::string_view, const json::Value*> name_of;
  for (const json::Value& one : member(names, "names").items)
    name_of[member_text(one, "did")] = one.find("name");
  for (const json::Value& event : member(members, "history").items)
    if (member(event, "role").is(json::Kind::string))
      PTWOP_CHECK(
          database_.run("INSERT INTO ptwop_members VALUES (?1, ?2) "
                        "ON CONFLICT(writer) DO UPDATE SET name = ?2 WHERE name IS NOT ?2",
                        {event.find("id"), name_of[member_text(event, "id")]}));
  return {};
}

Result<void> CopyFollower::update() {
  const bool is_upkeep_due = Time::clock::now() >= upkeep_due_;
  if (is_upkeep_due) {
    PTWOP_TRY(const json::Value info,
              source_.ask("channel.info", object_value({{"all_lists", boolean_value(false)}})));
    if (const int64_t keep_ms = member_integer(info, "keep_ms"); keep_ms != keep_ms_) {
      keep_ms_ = keep_ms;
      position_due_ = {};
    }
  }
  const int64_t changes_before = database_.changes();
  PTWOP_CHECK(database_.run("BEGIN IMMEDIATE"));
  PTWOP_TRY(const std::string since, stored_position());
  PTWOP_CHECK(drain(since));
  source_.end_progress();
  if (keep_ms_ > 0) PTWOP_CHECK(copy_->expire(unix_now_ms() - keep_ms_));
  if (is_upkeep_due) PTWOP_CHECK(copy_names());
  PTWOP_TRY(std::string version, database_.cell("PRAGMA schema_version"));
  if (version != schema_version_) {
    schema_version_ = std::move(version);
    PTWOP_TRY(table_names_, own_.names());
  }
  if (Time::clock::now() >= position_due_ || database_.changes() != changes_before)
    PTWOP_CHECK(store_position());
  PTWOP_CHECK(database_.run("COMMIT"));
  has_unflushed_wal_ |= database_.changes() != changes_before;
  if (!is_upkeep_due) return {};
  // Deleted values stay in the write-ahead log until it is emptied.
  has_unflushed_wal_ = has_unflushed_wal_ && !database_.empty_wal();
  upkeep_due_ = in_ms(kUpkeepMs);
  return {};
}

Result<void> CopyFollower::wait() {
  PTWOP_CHECK(changes(position_, 1, std::max<int64_t>(ms_until(upkeep_due_), 0)));
  return {};
}

}  // namespace ptwop::ctl
