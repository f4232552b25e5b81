#include "types/merge_patch.h"

#include <algorithm>
#include <span>

#include "ipld/dag_cbor.h"

namespace ptwop::types {
namespace {

constexpr size_t kLengthBytes = 2;

void append_name(Path& path, std::string_view name) {
  // Longer names exceed kPathBytesMax anyway.
  const size_t size = std::min<size_t>(name.size(), UINT16_MAX);
  path += static_cast<char>(size >> 8);
  path += static_cast<char>(size & 0xff);
  path += name;
}

std::string_view take_name(BytesView& path) {
  const auto byte = [&](size_t at) { return static_cast<size_t>(static_cast<uint8_t>(path[at])); };
  const std::string_view name = path.substr(kLengthBytes, byte(0) << 8 | byte(1));
  path.remove_prefix(kLengthBytes + name.size());
  return name;
}

/// Consumes the next value of a patch, and visits each path that it changes below `path`. Stops and
/// returns false if `visit` does.
bool each_below(Path& path, ipld::CborReader& in,
                const std::function<bool(const Path&, BytesView value)>& visit) {
  if (const ipld::CborKind kind = in.peek(); kind != ipld::CborKind::map) {
    const BytesView value = in.item();
    return visit(path, kind == ipld::CborKind::null ? BytesView() : value);
  }
  const size_t here = path.size(), pairs = in.map();
  bool more = pairs > 0 || visit(path += kBeObject, {});
  for (size_t i = 0; i < pairs && more; ++i) {
    path.resize(here);
    append_name(path, in.key());
    more = each_below(path, in, visit);
  }
  path.resize(here);
  return more;
}

struct Tree {
  std::string_view name;  ///< Member name in the parent object.
  BytesView value;        ///< Encoded value; empty if `object` is set or the member is absent.
  bool object = false;    ///< True if the value is the object formed by `members`.
  std::vector<Tree> members;

  bool there() const { return object || !value.empty(); }
};

/// Iterates over an object's members. Any other value has none.
class Members {
 public:
  explicit Members(BytesView value) : in_(value) {
    if (!value.empty() && in_.peek() == ipld::CborKind::map) left_ = in_.map() + 1;
    next();
  }
  bool any() const { return left_ > 0; }
  std::string_view name() const { return name_; }
  BytesView value() const { return value_; }
  void next() {
    if (left_ == 0 || --left_ == 0) return;
    name_ = in_.key();
    value_ = in_.item();
  }

 private:
  ipld::CborReader in_;
  size_t left_ = 0;  ///< Remaining members, including the current one.
  std::string_view name_;
  BytesView value_;
};

/// Applies `places` to `value`. The first `above` bytes of each path are the path of `value`.
Tree tree_of(std::string_view name, BytesView value, std::span<const PatchedPlace> places,
             size_t above) {
  if (!places.empty() && places.front().path.size() == above) {
    value = places.front().value;
    places = places.subspan(1);
  }
  if (places.empty()) return {name, value, false, {}};
  Tree tree{name, {}, true, {}};
  Members old(value);
  const auto keep = [&] {
    tree.members.push_back({old.name(), old.value(), false, {}});
    old.next();
  };
  while (!places.empty()) {
    BytesView rest = BytesView(places.front().path).substr(above);
    if (rest == kBeObject) break;  // this marker sorts last
    const std::string_view next = take_name(rest);
    const size_t deeper = places.front().path.size() - rest.size();
    const BytesView way = BytesView(places.front().path).substr(0, deeper);
    const auto end = std::ranges::find_if(
        places, [&](const PatchedPlace& place) { return !place.path.starts_with(way); });
    const auto count = static_cast<size_t>(end - places.begin());
    while (old.any() && ipld::key_in_order(old.name(), next)) keep();
    BytesView before;
    if (old.any() && old.name() == next) {
      before = old.value();
      old.next();
    }
    Tree member = tree_of(next, before, places.first(count), deeper);
    if (member.there()) tree.members.push_back(std::move(member));
    places = places.subspan(count);
  }
  while (old.any()) keep();
  return tree;
}

bool is_object(BytesView value) { return ipld::CborReader(value).peek() == ipld::CborKind::map; }

/// Returns a merge patch with the members that `to` adds or changes, and null for those it removes.
Bytes changes(BytesView from, BytesView to) {
  std::vector<std::pair<std::string_view, Bytes>> changed;
  Members old(from), now(to);
  while (old.any() || now.any()) {
    if (old.any() && (!now.any() || ipld::key_in_order(old.name(), now.name()))) {
      changed.push_back({old.name(), ipld::CborWriter().null().take()});
      old.next();
      continue;
    }
    const bool both = old.any() && old.name() == now.name();
    if (both && is_object(old.value()) && is_object(now.value()) && old.value() != now.value())
      changed.push_back({now.name(), changes(old.value(), now.value())});
    else if (!both || old.value() != now.value())
      changed.push_back({now.name(), Bytes(now.value())});
    if (both) old.next();
    now.next();
  }
  ipld::CborWriter out;
  out.map(changed.size());
  for (const auto& [name, value] : changed) out.key(name).raw(value);
  return out.take();
}

void write(const Tree& tree, ipld::CborWriter& out) {
  if (!tree.object) return void(out.raw(tree.value));
  out.map(tree.members.size());
  for (const Tree& member : tree.members) {
    out.key(member.name);
    write(member, out);
  }
}

}  // namespace

void each_patched_path(BytesView patch,
                       const std::function<void(const Path&, BytesView value)>& visit) {
  Path path;
  ipld::CborReader in(patch);
  each_below(path, in, [&](const Path& at, BytesView value) {
    visit(at, value);
    return true;
  });
}

bool has_short_paths(BytesView patch) {
  Path path;
  ipld::CborReader in(patch);
  return each_below(path, in, [](const Path& at, BytesView) { return at.size() <= kPathBytesMax; });
}

size_t patch_key_bytes(std::string_view id, BytesView patch) {
  size_t bytes = 0;
  each_patched_path(patch, [&](const Path& path, BytesView) { bytes += id.size() + path.size(); });
  return bytes;
}

std::vector<BytesView> path_prefixes(BytesView path) {
  std::vector<BytesView> way{{}};
  for (BytesView rest = path; !rest.empty() && rest != kBeObject;) {
    take_name(rest);
    way.push_back(path.substr(0, path.size() - rest.size()));
  }
  if (way.back().size() < path.size()) way.push_back(path);
  return way;
}

std::string pointer_to(BytesView path) {
  std::string out;
  while (!path.empty() && path != kBeObject) {
    out += '/';
    for (const char c : take_name(path)) out += c == '~' ? "~0" : c == '/' ? "~1" : Bytes(1, c);
  }
  return out;
}

Path member_path(Path path, std::string_view name) {
  append_name(path, name);
  return path;
}

Bytes apply_paths(BytesView document, const std::vector<PatchedPlace>& places) {
  ipld::CborWriter out;
  Tree tree = tree_of({}, document, places, 0);
  tree.object |= tree.value.empty();
  write(tree, out);
  return out.take();
}

Bytes apply_merge_patch(BytesView document, BytesView patch) {
  std::vector<PatchedPlace> places;
  each_patched_path(patch, [&](const Path& path, BytesView value) {
    places.push_back({path, Bytes(value)});
  });
  return apply_paths(document, places);
}

// A merge patch cannot set a member to null, so the patch is verified by applying it.
std::optional<Bytes> patch_between(BytesView from, BytesView to, std::string_view id) {
  Bytes patch = changes(from, to);
  if (!is_storable_patch(id, patch) || apply_merge_patch(from, patch) != to) return std::nullopt;
  return patch;
}

}  // namespace ptwop::types
