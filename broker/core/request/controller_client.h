// The interface through which the broker changes metadata. LocalController writes the metadata log of a single node,
// and RemoteController calls the active controller of a cluster.
//
// Each shard has its own client, which is used only on that shard's thread.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/core/metadata/replica_key.h"
#include "broker/core/request/request.h"
#include "proto/messages/error_code.h"
#include "reactor/base/intrusive_list.h"

namespace pelton::broker {

struct ProducerIdWaiterTag;
struct ProducerIdWaiter : ListHook<ProducerIdWaiterTag> {
  void* owner = nullptr;
  void (*ready)(void* owner, proto::ErrorCode error, int64_t producer_id) = nullptr;
};

struct DirectoryAssignment {
  Uuid directory;
  ReplicaKey replica;

  friend auto operator<=>(const DirectoryAssignment&, const DirectoryAssignment&) = default;
};

// Topics that are created because a request needs them.
struct TopicCreation {
  struct Settings {
    int32_t partitions = -1;
    int16_t replication_factor = -1;
    std::vector<std::pair<std::string, std::optional<std::string>>> configs;  // Every config has a value.
  };
  using OnFailure = std::function<void(std::string_view topic, std::string_view reason)>;

  std::set<std::string_view> names;
  bool for_client = true;  // The client's permissions and quota apply. Otherwise the broker needs the topics itself.
  std::map<std::string_view, proto::ErrorCode> refused;
  std::map<std::string_view, Settings> settings;  // A topic without an entry gets the broker's settings.
  OnFailure on_failure;  // It may be null. It runs on the caller's shard, possibly after the request has ended.
};

// A topic that the broker needs outside of any request. What is not specified here comes from the broker's settings.
struct OwnTopic {
  std::string name;
  std::vector<std::pair<std::string, std::optional<std::string>>> configs;
};

class ControllerClient {
 public:
  virtual ~ControllerClient() = default;

  // Serves or forwards an admin request, and responds to it. A configuration change must be submitted on
  // kCatalogShard, with a prepared ConfigRequest as its state.
  virtual void submit(Request& request) = 0;
  // A handler that calls submit() only after it has returned calls this first, so that later requests cannot overtake.
  virtual void keep_order(Request& /*request*/) {}
  // Returns the lowest and the highest version that the controller accepts. The range may be empty.
  [[nodiscard]] virtual std::pair<int16_t, int16_t> versions(proto::ApiKey /*key*/) const { return {0, INT16_MAX}; }

  // Runs `next` on this shard, possibly inside the call and before the topics exist. `topics` must live until then.
  virtual void create_topics(Request& request, TopicCreation& topics, Request::Continue next) = 0;
  // Starts to create the topic, unless the client is busy with an earlier call. Failures are only logged, so the caller
  // repeats the call until the catalog has the topic.
  virtual void create_own_topic(OwnTopic topic) = 0;
  // Makes one attempt at a time. `done` runs later on this shard, and only the catalog shows what has succeeded.
  virtual void assign_directories(std::vector<DirectoryAssignment> assignments, std::function<void()> done) = 0;

  // The remaining calls are allowed only on kCatalogShard.

  // Reports the log directories that are offline. Returns false if the call has to be repeated later.
  virtual bool report_failed_directories() = 0;
  // Provides an id that has never been used. `ready` runs once, possibly inside this call.
  virtual void next_producer_id(ProducerIdWaiter& waiter) = 0;
};

}  // namespace pelton::broker
