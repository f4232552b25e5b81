#include "base/error.h"

#include <array>

namespace ptwop {
namespace {

constexpr std::array kRows = {
    ErrorRow{Code::parse_error, "parse_error", false, 400, 1},
    ErrorRow{Code::invalid_request, "invalid_request", false, 400, 1},
    ErrorRow{Code::method_not_found, "method_not_found", false, 404, 1},
    ErrorRow{Code::invalid_params, "invalid_params", false, 400, 1},
    ErrorRow{Code::internal, "internal", false, 500, 1},
    ErrorRow{Code::shutting_down, "shutting_down", true, 503, 1},
    ErrorRow{Code::timed_out, "timed_out", true, 504, 1},
    ErrorRow{Code::starting, "starting", true, 503, 1},
    ErrorRow{Code::not_permitted, "not_permitted", false, 403, 1},
    ErrorRow{Code::overloaded, "overloaded", true, 503, 1},
    ErrorRow{Code::rate_limited, "rate_limited", true, 429, 1},
    ErrorRow{Code::no_channel, "no_channel", false, 404, 1},
    ErrorRow{Code::not_found, "not_found", false, 404, 4},
    ErrorRow{Code::wrong_type, "wrong_type", false, 409, 1},
    ErrorRow{Code::exists, "exists", false, 409, 1},
    ErrorRow{Code::too_large, "too_large", false, 413, 1},
    ErrorRow{Code::overflow, "overflow", false, 409, 1},
    ErrorRow{Code::forgotten, "forgotten", false, 410, 1},
    ErrorRow{Code::future_time, "future_time", true, 400, 1},
    ErrorRow{Code::kubo_offline, "kubo_offline", true, 503, 1},
    ErrorRow{Code::kubo_refused, "kubo_refused", true, 502, 1},
    ErrorRow{Code::no_manifest, "no_manifest", true, 503, 1},
    ErrorRow{Code::not_reached, "not_reached", true, 504, 1},
    ErrorRow{Code::unreachable, "unreachable", false, 410, 1},
    ErrorRow{Code::outdated, "outdated", false, 503, 1},
    ErrorRow{Code::no_read_key, "no_read_key", true, 403, 1},
    ErrorRow{Code::no_write_role, "no_write_role", true, 403, 1},
    ErrorRow{Code::not_admin, "not_admin", false, 403, 1},
    ErrorRow{Code::not_author, "not_author", false, 403, 1},
    ErrorRow{Code::blocked, "blocked", false, 403, 1},
    ErrorRow{Code::app_behind, "app_behind", false, 403, 1},
    ErrorRow{Code::disk_full, "disk_full", true, 507, 1},
    ErrorRow{Code::corrupt, "corrupt", false, 500, 1},
    ErrorRow{Code::would_lose_data, "would_lose_data", false, 409, 1},
    ErrorRow{Code::not_erased, "not_erased", false, 409, 1},
    ErrorRow{Code::no_majority, "no_majority", true, 503, 1},
    ErrorRow{Code::outcome_unknown, "outcome_unknown", true, 504, 1},
    ErrorRow{Code::other_version, "other_version", false, 412, 5},
    ErrorRow{Code::lock_held, "lock_held", true, 423, 1},
    ErrorRow{Code::not_holder, "not_holder", false, 409, 1},
};

}  // namespace

const ErrorRow& error_row(Code code) {
  for (const ErrorRow& row : kRows)
    if (row.code == code) return row;
  return error_row(Code::internal);
}

const ErrorRow* ErrorTable::begin() const { return kRows.data(); }
const ErrorRow* ErrorTable::end() const { return kRows.data() + kRows.size(); }

}  // namespace ptwop
