// The two-level array of topics and partitions that many requests contain.
#pragma once

#include <cstddef>
#include <span>
#include <string_view>
#include <vector>

namespace pelton::client::detail {

// The constructor takes the number of calls of add(). The partitions of a topic must be added one after the other.
template <class Topic, class Partition, std::span<Partition> Topic::* kPartitions>
class TopicArray {
 public:
  explicit TopicArray(size_t partitions) { partitions_.reserve(partitions); }

  void add(std::string_view name, const Partition& partition) {
    partitions_.push_back(partition);
    if (topics_.empty() || topics_.back().name != name) topics_.emplace_back().name = name;
    std::span<Partition>& span = topics_.back().*kPartitions;
    span = std::span(partitions_).last(span.size() + 1);
  }
  std::span<Topic> topics() { return topics_; }

 private:
  std::vector<Topic> topics_;
  std::vector<Partition> partitions_;
};

}  // namespace pelton::client::detail
