// Cluster: a client's metadata cache and its connections to the brokers. It refreshes the metadata of the watched
// topics, applies leader hints, and returns to bootstrap.servers when no known broker responds.
//
// It belongs to the loop thread. Callbacks run from the loop, never inside the call that asks for them.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "client/config/client_config.h"
#include "client/net/connection.h"
#include "pelton/error.h"
#include "pelton/statistics.h"
#include "pelton/types.h"
#include "reactor/base/uuid.h"
#include "reactor/core/loop.h"

namespace pelton::client::detail {

inline constexpr int32_t kAnyBroker = -1;

struct TopicMetadata {
  std::string name;
  Uuid id;  // It is zero if the broker is too old to report it.
  // After an error in the last refresh, `partitions` holds what was known before, without leaders.
  Error error;
  std::vector<PartitionInfo> partitions;  // The index is the partition's number.
};

class ClusterListener {
 public:
  virtual ~ClusterListener() = default;
  // Reports a watched topic after every refresh, changed or not. Stale leader epochs have been filtered out.
  virtual void on_topic(const TopicMetadata& topic) = 0;
  // Reports that Cluster::data_connection(), having returned null for this broker, would now return a connection.
  virtual void on_can_send(int32_t broker) = 0;
  // Reports an error that points to a wrong setting, such as a failed first login, so that waiting callers can fail
  // early. The cluster keeps trying anyway.
  virtual void on_fatal_error(const Error& error) = 0;
  // Reports that the logins or TLS handshakes of a connection have kept failing for request.timeout.ms, although the
  // settings have worked before. Waiting callers continue to wait.
  virtual void on_lasting_refusal(const Error& /*error*/) {}
};

class Cluster {
 public:
  // `config` and `listener` must outlive the cluster.
  Cluster(Loop& loop, const ClientConfig& config, ClusterListener& listener);
  // Calls close(). If operations are still pending in the kernel, it runs the loop until they have ended, so the owner
  // must have cancelled its own timers and posted tasks.
  ~Cluster();

  // Adds a topic to the refreshed set, and fetches its metadata at once if it is new.
  void watch(std::string_view topic);
  void unwatch(std::string_view topic);
  // Asks for a refresh. Repeated calls coalesce, and refreshes back off from retry.backoff.ms on.
  void request_refresh();
  // Returns null until the first response for a watched topic. The pointer is valid until unwatch().
  [[nodiscard]] const TopicMetadata* topic(std::string_view name) const;
  [[nodiscard]] std::vector<int32_t> brokers() const;
  // Returns an empty id until the first response. A change is visible from that response's on_topic() calls on.
  [[nodiscard]] const std::string& cluster_id() const;

  // Records a broker that a response other than Metadata has named.
  void add_broker(int32_t id, std::string_view host, int32_t port);
  // Applies a leader hint (KIP-951) without calling the listener. Returns whether it was newer than the cache.
  bool apply_leader_hint(std::string_view topic, int32_t partition, int32_t leader, int32_t leader_epoch);

  // Returns the connection for Produce and Fetch requests if it can send. Otherwise it returns null, connects if
  // necessary, and calls the listener's on_can_send() later. A failed connection triggers a metadata refresh.
  Connection* data_connection(int32_t broker);

  // Calls `use` exactly once: with a connection to `broker` or kAnyBroker that can send, or with an error at the
  // deadline, after a fatal error or on close(). For a specific broker, a failed connection attempt ends the wait too,
  // so that the caller can look the broker up again. The connection is never one on which a Fetch may be waiting.
  using ConnectionHandler = std::move_only_function<void(Expected<Connection*> connection)>;
  void with_connection(int32_t broker, uint64_t deadline_ns, ConnectionHandler use);
  // Does the same with a separate connection to a specific broker, because a coordinator may hold JoinGroup and
  // SyncGroup for minutes.
  void with_join_connection(int32_t broker, uint64_t deadline_ns, ConnectionHandler use);

  // Returns the most recent connection failure, which explains a timeout. A later success with that broker clears it.
  [[nodiscard]] const Error& last_connection_error() const;
  // Returns the better explanation for a timeout: the last error of the operation, or else the connection failure.
  [[nodiscard]] const Error* timeout_cause(const Error* last_error) const;
  [[nodiscard]] const NetworkCounters& counters() const;
  // Returns the statistics without partitions. Any thread may call it, also after close().
  [[nodiscard]] Statistics statistics() const;

  // Closes all connections. All outstanding handlers run with kClosed inside this call, so it must not be called from
  // one of them. Afterwards with_connection() calls its handler at once, with kClosed.
  void close();
  // Returns whether the cluster has been closed and no operation is pending in the kernel.
  [[nodiscard]] bool idle() const;

 private:
  struct State;
  std::unique_ptr<State> state_;
};

}  // namespace pelton::client::detail
