// Reads a map in which a missing key means an empty value.
#pragma once

namespace ptwop::tables {

template <class Map, class Key = Map::key_type>
const Map::mapped_type& value_at(const Map& map, const Key& key) {
  static const typename Map::mapped_type kEmpty{};
  const auto found = map.find(key);
  return found == map.end() ? kEmpty : found->second;
}

}  // namespace ptwop::tables
