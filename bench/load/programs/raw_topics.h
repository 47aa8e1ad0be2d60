// The topics of raw_broker and their files. A topic is shared, so that a waiting fetch can outlive its deletion.
#pragma once

#include <fmt/core.h>

#include <cstdint>
#include <filesystem>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "bench/load/programs/raw_log.h"
#include "reactor/base/uuid.h"

namespace pelton::bench {

struct RawTopic {
  RawLog& log(int32_t partition) const {
    require(partition >= 0 && partition < std::ssize(logs), "a request names an unknown partition");
    return *logs[static_cast<size_t>(partition)];
  }

  std::string name;
  Uuid id;
  std::vector<std::unique_ptr<RawLog>> logs;
};

class RawTopics {
 public:
  explicit RawTopics(std::string directory) : directory_(std::move(directory)) {}

  const std::vector<std::shared_ptr<RawTopic>>& all() const { return topics_; }
  // Returns null until a synced topic has been created.
  RawJournal* journal() const { return journal_.get(); }

  const std::shared_ptr<RawTopic>& find(std::string_view name, const Uuid& id = {}) const {
    for (const auto& topic : topics_) {
      if (topic->id == id || topic->name == name) return topic;
    }
    errno = 0;
    fail("a request names an unknown topic");
  }

  Uuid create(std::string_view name, int32_t partitions, bool synced) {
    RawTopic& topic = *topics_.emplace_back(std::make_shared<RawTopic>());
    topic.name = name;
    topic.id = Uuid::from_random(0, ++created_);
    for (int32_t partition = 0; partition < partitions; ++partition) {
      std::filesystem::create_directories(folder(name, partition));
      topic.logs.push_back(std::make_unique<RawLog>(folder(name, partition) + "/0.log", synced));
    }
    if (synced && !journal_) journal_ = std::make_unique<RawJournal>(directory_ + "/journal");
    return topic.id;
  }

  void remove(std::string_view name) {
    const int64_t partitions = std::ssize(find(name)->logs);
    for (int64_t partition = 0; partition < partitions; ++partition)
      std::filesystem::remove_all(folder(name, partition));
    std::erase_if(topics_, [&](const auto& topic) { return topic->name == name; });
  }

 private:
  std::string folder(std::string_view name, int64_t partition) const {
    require(!name.contains('/'), "a topic name contains a slash");
    return fmt::format("{}/{}-{}", directory_, name, partition);
  }

  std::string directory_;
  std::vector<std::shared_ptr<RawTopic>> topics_;
  std::unique_ptr<RawJournal> journal_;
  uint64_t created_ = 0;
};

}  // namespace pelton::bench
