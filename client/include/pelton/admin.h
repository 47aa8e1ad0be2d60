// A small admin client for topics and consumer groups. Each call waits up to default.api.timeout.ms, and any number of
// threads may make calls at once.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "pelton/error.h"
#include "pelton/oauth.h"
#include "pelton/properties.h"
#include "pelton/types.h"

namespace pelton::client {

struct NewTopic {
  std::string name;
  int32_t partitions = -1;          // -1 selects the broker's default.
  int16_t replication_factor = -1;  // -1 selects the broker's default.
  std::map<std::string, std::string> configs{};
};

struct TopicDescription {
  std::string name;
  std::string id;
  bool internal = false;
  std::vector<PartitionInfo> partitions;
};

struct GroupListing {
  std::string id;
  std::string state;
  std::string type;  // For example "classic" or "consumer". Older brokers leave it empty.
};

struct GroupMember {
  std::string id;
  std::string client_id;
  std::string host;
  std::vector<TopicPartition> assignment;
};

struct GroupDescription {
  std::string id;
  std::string state;
  int32_t coordinator = -1;
  std::vector<GroupMember> members;
};

struct AdminOptions {
  LogSink log{};
  TokenCallback token_callback{};  // Only sasl.mechanism=OAUTHBEARER uses it.
};

namespace detail {
class AdminCore;
}

class Admin {
 public:
  static Expected<Admin> create(const Properties& properties, AdminOptions options = {});
  // A moved-from client may only be destroyed or assigned to.
  Admin(Admin&& other) noexcept;
  Admin& operator=(Admin&& other) noexcept;
  ~Admin();

  // Returns the ids of the brokers in ascending order. It needs no permission.
  Expected<std::vector<int32_t>> list_brokers();
  // Returns all topics, sorted by name.
  Expected<std::vector<TopicDescription>> list_topics();
  Expected<TopicDescription> describe_topic(const std::string& name);
  // Returns the settings that are set on the topic itself.
  Expected<std::map<std::string, std::string>> topic_configs(const std::string& name);
  [[nodiscard]] Error create_topic(const NewTopic& topic);
  [[nodiscard]] Error delete_topic(const std::string& name);
  // Returns the high watermarks.
  Expected<std::map<TopicPartition, int64_t>> end_offsets(const std::vector<TopicPartition>& partitions);

  Expected<std::vector<GroupListing>> list_groups();
  Expected<GroupDescription> describe_group(const std::string& id);
  Expected<std::map<TopicPartition, CommittedOffset>> group_offsets(const std::string& id);

 private:
  explicit Admin(std::shared_ptr<detail::AdminCore> core);
  std::shared_ptr<detail::AdminCore> core_;
};

}  // namespace pelton::client
