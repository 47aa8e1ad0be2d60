// The parts that the admin client's requests about replicas share.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string_view>
#include <vector>

#include "client/call/queries.h"
#include "pelton/error.h"
#include "pelton/types.h"

namespace pelton::client::detail {

// Collects the array of topics of a request. A Topic consists of a name and a span of entries.
template <class Topic, class Entry = int32_t>
class EntriesByTopic {
 public:
  Error add(const TopicPartition& partition, Entry entry) {
    entries_[partition.topic].push_back(entry);
    return check_partition(partition);
  }
  std::span<Topic> topics() {
    topics_.clear();
    for (auto& [name, entries] : entries_) topics_.push_back({name, entries});
    return topics_;
  }

 private:
  std::map<std::string_view, std::vector<Entry>> entries_;
  std::vector<Topic> topics_;
};

inline Error check_replica_broker(int32_t id) {
  return id < 0 ? Error(ErrorCode::kInvalidArgument, "a broker id must not be negative") : Error();
}

}  // namespace pelton::client::detail
