// Lazy parsing of untrusted JSON, in memory proportional to the text.
//
// A tree of Values takes 50 to 100 times the memory of text such as `[0,0,…]`. So the functions
// here build only the top of the tree, and leave the rest *folded*: a folded array or object has
// its validated source in `text`, and no `items` or `members`. Read such values with Items,
// Members and count(). json::append and ipld::cbor_from_json accept them too.
//
// Every array is folded. An object may be folded only if it has more than kUnfoldedMembersMax
// members, or if it lies inside kUnfoldedLevels other objects.
#pragma once
#include <iterator>
#include <type_traits>

#include "base/json_text.h"

namespace ptwop::json {

inline constexpr size_t kUnfoldedMembersMax = 16, kUnfoldedLevels = 3;

/// Like parse(), with the same errors, but the result may be folded or contain folded values.
Result<Value> parse_lazy(std::string_view text);
/// Like parse_lazy(), for text that is known to be valid.
Value outline(std::string_view text);

inline bool folded(const Value& value) {
  return (value.is(Kind::array) || value.is(Kind::object)) && !value.text.empty();
}
/// Returns the number of items or members; 0 for a scalar. Scans a folded value.
size_t count(const Value& value);
/// Returns `array` with its `items` filled in. Check count() first. Other values are unchanged.
Value with_items(Value array);
/// parse_lazy() and with_items(), for a list whose length has been checked before.
Result<Value> parse_list(std::string_view text);

/// A single-pass range over the items or members of a value, folded or not. It is empty for a value
/// of another kind. An element of a folded value is valid only until the next one is read.
template <class Element>
class Elements {
 public:
  explicit Elements(const Value& parent) : parent_(parent), scanner_(parent.text) {
    scans_ = folded(parent) && scanner_.take(kItems ? '[' : '{');
    advance();
  }
  Elements(const Elements&) = delete;
  Elements& operator=(const Elements&) = delete;

  struct Iterator {
    Elements* range;
    const Element& operator*() const { return *range->current_; }
    void operator++() const { range->advance(); }
    bool operator==(std::default_sentinel_t) const { return !range->current_; }
  };
  Iterator begin() { return {this}; }
  std::default_sentinel_t end() const { return {}; }

 private:
  static constexpr bool kItems = std::is_same_v<Element, Value>;

  void advance() {
    current_ = nullptr;
    if (scans_ && !scanner_.more()) return;
    if constexpr (kItems) {
      if (scans_) scanned_ = outline(scanner_.value());
      if (next_ < parent_.items.size()) current_ = &parent_.items[next_++];
    } else {
      if (scans_) scanned_ = {scanner_.name(), outline(scanner_.value())};
      if (next_ < parent_.members.size()) current_ = &parent_.members[next_++];
    }
    if (scans_) current_ = &scanned_;
  }

  const Value& parent_;
  Scanner scanner_;
  bool scans_ = false;
  size_t next_ = 0;
  Element scanned_;
  const Element* current_ = nullptr;
};

using Items = Elements<Value>;
using Members = Elements<Member>;

}  // namespace ptwop::json
