// The rows of a question to one partition: of one that is here, or from the daemon that has it
// (served_rows.h). Internal to this room.
#pragma once
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "sql/connection.h"
#include "sqldb/forwarding.h"
#include "sqldb/value.h"

namespace ptwop::query {

/// Of those who can be reached.
Error nobody_has(const std::string& partition);

class Rows {
 public:
  virtual ~Rows() = default;
  /// Asks, or asks again.
  virtual Result<void> begin(const std::vector<sqlite3_value*>& args) = 0;
  /// To the next one. False: there is none.
  virtual Result<bool> next() = 0;
  /// Of that row, until the next one.
  virtual sqldb::Value value(int column) const = 0;
};

class RowsHere final : public Rows {
 public:
  RowsHere(std::shared_ptr<sql::Connection> connection, sql::Statement statement)
      : connection_(std::move(connection)), statement_(std::move(statement)) {}
  Result<void> begin(const std::vector<sqlite3_value*>& args) override;
  Result<bool> next() override;
  sqldb::Value value(int column) const override {
    return sqldb::Value::of(sqlite3_column_value(statement_.get(), column));
  }

 private:
  const std::shared_ptr<sql::Connection> connection_;
  const sql::Statement statement_;  ///< Ends before the connection.
};

/// On a thread that may wait for them.
class RowsElsewhere final : public Rows {
 public:
  /// `columns`: so many values has each row.
  RowsElsewhere(const sqldb::Far& far, std::string partition, std::string sql, size_t columns)
      : far_(far), partition_(std::move(partition)), sql_(std::move(sql)), values_(columns) {}
  Result<void> begin(const std::vector<sqlite3_value*>& args) override;
  Result<bool> next() override;
  sqldb::Value value(int column) const override { return values_[static_cast<size_t>(column)]; }

 private:
  Result<void> take_page();

  const sqldb::Far& far_;
  const std::string partition_, sql_;
  sqldb::Elsewhere::Waiting waiting_;  ///< For a page.
  uint64_t next_ = 0;           ///< The one after that; 0: there is none.
  list::PublicKey from_;
  Bytes page_;
  std::optional<ipld::CborReader> rest_;  ///< Of the page.
  size_t left_ = 0;                       ///< Its rows.
  std::vector<sqldb::Value> values_;
};

}  // namespace ptwop::query
