#include "sql/sqlite/django_functions.h"

#include <fmt/format.h>
#include <sqlite3.h>

#include <algorithm>
#include <array>
#include <span>

#include "sql/sqlite/django_values.h"
#include "sql/sqlite/schema_calls.h"
#include "sql/sqlite/statement.h"
#include "sql/sqlite/tokens.h"

namespace ptwop::sql {
namespace django {
namespace {

using Arguments = std::span<sqlite3_value* const>;
enum class Parts : uint8_t { date, time, both };

Error invalid(const char* reason) { return fail(Code::invalid_params, reason); }

bool is_null(sqlite3_value* value) { return sqlite3_value_type(value) == SQLITE_NULL; }
bool is_integer(sqlite3_value* value) { return Value::of(value).is_integer(); }

/// Empty for a value of another type.
std::string_view text_in(sqlite3_value* value) {
  const Value given = Value::of(value);
  return given.is_text() ? given.bytes : "";
}

/// `args` is a timestamp, and optionally the wanted zone and the zone that it is stored in.
Result<std::optional<Moment>> local_moment(Arguments args) {
  const auto stored = parse_timestamp(text_in(args[0]));
  if (!stored || std::ranges::all_of(args.subspan(1), is_null)) return stored;
  PTWOP_TRY(const Moment local,
            converted(*stored, text_in(args[2]), text_in(args[is_null(args[1]) ? 2 : 1])));
  return std::optional(local);
}

int days_since_monday(const cctz::civil_day& day) {
  return static_cast<int>(cctz::get_weekday(day));
}

Result<int64_t> field_of(const Moment& moment, std::string_view name) {
  const cctz::civil_second& at = moment.civil;
  if (moment.has_time) {
    if (name == "hour") return at.hour();
    if (name == "minute") return at.minute();
    if (name == "second") return at.second();
    if (name == "microsecond") return moment.microsecond;
  }
  if (moment.has_date) {
    if (name == "year") return at.year();
    if (name == "quarter") return (at.month() + 2) / 3;
    if (name == "month") return at.month();
    if (name == "day") return at.day();
    const cctz::civil_day day(at);
    const int weekday = days_since_monday(day);
    if (name == "iso_week_day") return weekday + 1;
    if (name == "week_day") return (weekday + 1) % 7 + 1;
    const cctz::civil_day thursday = day + (3 - weekday);  // It decides the year of an ISO week.
    if (name == "iso_year") return thursday.year();
    if (name == "week") return (cctz::get_yearday(thursday) + 6) / 7;
  }
  return invalid("the value has no such field");
}

std::optional<cctz::civil_second> start_of(const Moment& moment, std::string_view unit) {
  const cctz::civil_second& at = moment.civil;
  if (moment.has_time) {
    if (unit == "hour") return cctz::civil_hour(at);
    if (unit == "minute") return cctz::civil_minute(at);
    if (unit == "second") return at;
  }
  if (moment.has_date) {
    const cctz::civil_day day(at);
    if (unit == "year") return cctz::civil_year(at);
    if (unit == "quarter") return cctz::civil_month(at) - (at.month() - 1) % 3;
    if (unit == "month") return cctz::civil_month(at);
    if (unit == "week") return day - days_since_monday(day);
    if (unit == "day") return day;
  }
  return std::nullopt;
}

Moment only(Parts parts, Moment moment) {
  moment.has_date &= parts != Parts::time;
  moment.has_time &= parts != Parts::date;
  return moment;
}

template <Parts parts>
Result<Scalar> extract(Arguments args) {
  PTWOP_TRY(const auto moment,
            parts == Parts::time ? parse_time(text_in(args[1])) : local_moment(args.subspan(1)));
  if (!moment) return Scalar();
  PTWOP_TRY(const int64_t field, field_of(*moment, text_in(args[0])));
  return Scalar(field);
}

template <Parts parts>
Result<Scalar> truncate(Arguments args) {
  PTWOP_TRY(auto moment, local_moment(args.subspan(1)));
  if (!moment && parts == Parts::time) moment = parse_time(text_in(args[1]));
  if (!moment) return Scalar();
  const auto start = start_of(only(parts, *moment), text_in(args[0]));
  if (!start) return invalid("the value cannot be truncated to that unit");
  return Scalar(to_text(only(parts, {.civil = *start})));
}

template <Parts parts>
Result<Scalar> cast(Arguments args) {
  PTWOP_TRY(const auto moment, local_moment(args));
  if (!moment) return Scalar();
  if (!moment->has_time) return invalid("the value must have a date and a time");
  return Scalar(to_text(only(parts, *moment)));
}

template <auto parse>
Result<Scalar> difference(Arguments args) {
  if (std::ranges::any_of(args, is_null)) return Scalar();
  const auto left = parse(text_in(args[0])), right = parse(text_in(args[1]));
  if (!left || !right || left->has_time != right->has_time)
    return invalid("the values must be valid and of the same type");
  return Scalar(micros_between(*right, *left));
}

/// Adds or subtracts. An integer is a duration in microseconds, and a text is a timestamp.
Result<Scalar> add(sqlite3_value* left, sqlite3_value* right, int sign) {
  if (sign > 0 && is_integer(left)) std::swap(left, right);
  const auto first = parse_timestamp(text_in(left)), second = parse_timestamp(text_in(right));
  if ((!first && !is_integer(left)) || (!second && !is_integer(right))) return Scalar();
  if (second) {
    if (sign > 0 || !first || first->has_time != second->has_time)
      return invalid("the operator does not apply to values of these types");
    return Scalar(to_text(Duration(micros_between(*second, *first))));
  }
  const Duration step(sqlite3_value_int64(right));
  if (first) {
    PTWOP_TRY(const Moment result, shifted(*first, step, sign));
    return Scalar(to_text(result));
  }
  const Duration base(sqlite3_value_int64(left));
  return Scalar(to_text(Duration(base.micros + sign * step.micros, base.days + sign * step.days)));
}

Result<Scalar> arithmetic(Arguments args) {
  if (std::ranges::any_of(args, is_null)) return Scalar();
  std::string_view text = text_in(args[0]);
  const std::string_view operation = take_token(text).source;
  sqlite3_value *const left = args[1], *const right = args[2];
  if (operation == "+" || operation == "-") return add(left, right, operation == "+" ? 1 : -1);
  if (operation != "*" && operation != "/") return invalid("the operator must be +, -, * or /");
  if (!Value::of(left).is_number() || !Value::of(right).is_number())
    return invalid("the operands must be numbers");
  const double a = sqlite3_value_double(left), b = sqlite3_value_double(right);
  if (operation == "/") return b == 0 ? invalid("division by zero") : Result(Scalar(a / b));
  if (!is_integer(left) || !is_integer(right)) return Scalar(a * b);
  int64_t product = 0;
  if (__builtin_mul_overflow(sqlite3_value_int64(left), sqlite3_value_int64(right), &product))
    return invalid("integer overflow");
  return Scalar(product);
}

Result<Scalar> random_fraction(Arguments) {
  uint64_t bits = 0;
  sqlite3_randomness(sizeof bits, &bits);
  return Scalar(static_cast<double>(bits >> 11) * 0x1p-53);
}

struct Function {
  const char* name;
  int arity;
  Result<Scalar> (*evaluate)(Arguments);
  int flags = SQLITE_DETERMINISTIC;
};
/// rpc-schema/python/ptwop/django/functions.py has the same list.
constexpr auto kFunctions = std::to_array<Function>({
    {"django_date_extract", 2, extract<Parts::date>},
    {"django_time_extract", 2, extract<Parts::time>},
    {"django_datetime_extract", 4, extract<Parts::both>},
    {"django_date_trunc", 4, truncate<Parts::date>},
    {"django_time_trunc", 4, truncate<Parts::time>},
    {"django_datetime_trunc", 4, truncate<Parts::both>},
    {"django_datetime_cast_date", 3, cast<Parts::date>},
    {"django_datetime_cast_time", 3, cast<Parts::time>},
    {"django_time_diff", 2, difference<parse_time>},
    {"django_timestamp_diff", 2, difference<parse_timestamp>},
    {"django_format_dtdelta", 3, arithmetic},
    {"rand", 0, random_fraction, 0},
});

void invoke(sqlite3_context* to, int count, sqlite3_value** args) {
  const auto& function = *static_cast<const Function*>(sqlite3_user_data(to));
  const auto result = count == function.arity
                          ? function.evaluate({args, static_cast<size_t>(count)})
                          : invalid("wrong number of arguments");
  if (result) return Value::of(*result).set_result(to);
  sqlite3_result_error(to, fmt::format("{}(): {}", function.name, result.error().message).c_str(),
                       -1);
}

bool is_function(const RoutineName& used) {
  return !used.collation && std::ranges::any_of(kFunctions, [&](const Function& one) {
    return used.name == one.name;
  });
}

/// Removes the parenthesized expression after each DEFAULT.
std::string without_defaults(std::string_view sql) {
  std::string out;
  int depth = 0;
  for (Token before; const Token token = take_token(sql); before = token) {
    if (token.is({"("}) && (depth > 0 || before.is({"default"}))) ++depth;
    if (depth == 0) out.append(token.source) += ' ';
    if (token.is({")"}) && depth > 0) --depth;
  }
  return out;
}

}  // namespace
}  // namespace django

Result<void> add_django_functions(sqlite3* connection) {
  // With an exact arity, SQLite would prefer these to a client's function of any arity.
  constexpr int kAnyArity = -1;
  for (const django::Function& function : django::kFunctions)
    PTWOP_CHECK(add_function(connection, function.name, kAnyArity,
                             SQLITE_DIRECTONLY | function.flags,
                             const_cast<django::Function*>(&function), django::invoke));
  return {};
}

Result<void> check_no_stored_django_function(std::string_view sql) {
  if (!find_schema_call(sql, django::is_function) || creates_view_or_trigger(sql)) return {};
  const auto used = find_schema_call(django::without_defaults(sql), django::is_function);
  if (!used) return {};
  return fail(Code::invalid_params,
              "A schema cannot use {}(), because other replicas may lack it or compute another "
              "result. The statement was not run. Store its result in an ordinary column instead.",
              used->name);
}

}  // namespace ptwop::sql
