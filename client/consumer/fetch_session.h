// FetchSession: the client's side of an incremental fetch session with one broker (KIP-227). It remembers what the
// broker has been sent, so that a request lists only the partitions that have changed.
//
// It does no I/O, and allows one request in flight.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "client/consumer/record_reader.h"
#include "pelton/types.h"
#include "proto/messages/fetch.h"
#include "reactor/base/uuid.h"

namespace pelton::client::detail {

struct FetchTarget {
  Uuid topic_id;
  Position position;
  int32_t leader_epoch = -1;
  uint64_t generation = 0;  // It is not sent. The caller uses it to recognize the response to an outdated target.
  bool follower = false;    // The broker is not the partition's leader.
  // It applies if it is below the limit that all partitions have.
  size_t max_bytes = SIZE_MAX;
  friend bool operator==(const FetchTarget&, const FetchTarget&) = default;
};

class FetchSession {
 public:
  // An incremental response omits a partition that has no records and an unchanged end offset. `needs_end_offset`
  // prevents that for the first response after a seek or after the partition's return.
  void set(const TopicPartition& partition, const FetchTarget& target, bool needs_end_offset = false);
  void remove(const TopicPartition& partition);
  [[nodiscard]] bool empty() const { return wanted_ == 0; }
  [[nodiscard]] int32_t id() const { return id_; }
  // Versions from 13 on need the id of every topic.
  [[nodiscard]] int16_t max_version() const;

  // Sets the session fields and the partitions of the request. Its arrays are valid until the next non-const call.
  void build(proto::FetchRequest& request, int16_t version, int32_t partition_max_bytes);
  // Handles the top-level fields of the response, and returns whether its partitions can be used.
  bool on_response(int16_t error_code, int32_t session_id);
  // Makes the next request a full one, which also closes the current session.
  void reset() { epoch_ = 0; }

  struct Sent {
    const TopicPartition& partition;
    FetchTarget target;
  };
  // Returns what the broker has been asked for a partition of its response.
  [[nodiscard]] std::optional<Sent> find(std::string_view topic, const Uuid& topic_id, int32_t partition) const;
  // The next full request starts after this partition, so that fetch.max.bytes starves none. Within a session the
  // broker rotates the partitions itself.
  void note_served(const TopicPartition& partition) { last_served_ = partition; }

 private:
  struct Entry {
    std::optional<FetchTarget> wanted;
    std::optional<FetchTarget> sent;
  };
  using Entries = std::map<TopicPartition, Entry>;

  void add_all(int32_t max_bytes);
  void add_changes(int32_t max_bytes);
  void add(Entries::value_type& entry, int32_t max_bytes);
  void forget(Entries::iterator entry);

  Entries entries_;
  std::set<TopicPartition> changed_;
  std::map<Uuid, std::string> names_;  // It holds the topics that the broker knows by their ids.
  size_t wanted_ = 0;
  size_t wanted_without_id_ = 0;
  int32_t id_ = 0;
  int32_t epoch_ = 0;  // The epoch of the next request. A request with epoch 0 is full.
  int16_t version_ = 0;
  bool needs_full_request_ = false;
  TopicPartition last_served_;

  // The request points into these.
  std::vector<proto::FetchRequest::FetchTopic> topics_;
  std::vector<proto::FetchRequest::FetchPartition> partitions_;
  std::vector<proto::FetchRequest::ForgottenTopic> forgotten_topics_;
  std::vector<int32_t> forgotten_partitions_;
  std::set<TopicPartition> built_;
};

}  // namespace pelton::client::detail
