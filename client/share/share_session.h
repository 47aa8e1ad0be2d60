// ShareSession: the client's side of the share session with one broker. It tracks the epoch and the partitions that the
// broker has cached, queues acknowledgements, and builds requests. It belongs to the loop thread and does no I/O.
//
// One request is in flight at a time, because each request advances the epoch.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <vector>

#include "client/share/acquisition.h"
#include "proto/messages/share_acknowledge.h"
#include "proto/messages/share_fetch.h"

namespace pelton::client::detail {

class ShareSession {
 public:
  using Partitions = std::map<SharePartitionId, TopicPartition>;
  struct PartitionAcknowledgements {
    TopicPartition partition;
    std::vector<AcknowledgedRange> ranges;
    size_t count = 0;  // The application has added this many acknowledgements, before any were merged.
  };
  using Queue = std::map<SharePartitionId, PartitionAcknowledgements>;

  // The arrays of a request point into this.
  template <class Topic, class Partition, class Batch>
  struct Arrays {
    std::vector<Topic> topics;
    std::vector<Partition> partitions;
    std::deque<std::vector<Batch>> batches;
    std::deque<int8_t> types;
  };
  using Fetch = proto::ShareFetchRequest;
  using Acknowledge = proto::ShareAcknowledgeRequest;
  struct FetchArrays : Arrays<Fetch::FetchTopic, Fetch::FetchPartition, Fetch::AcknowledgementBatch> {
    std::vector<Fetch::ForgottenTopic> forgotten_topics;
    std::vector<int32_t> forgotten;
  };
  using AcknowledgeArrays =
      Arrays<Acknowledge::AcknowledgeTopic, Acknowledge::AcknowledgePartition, Acknowledge::AcknowledgementBatch>;

  // It is null until the first fetch, and after end().
  [[nodiscard]] const std::shared_ptr<SessionToken>& token() const { return token_; }
  [[nodiscard]] const Partitions& cached() const { return cached_; }
  [[nodiscard]] const Partitions& wanted() const { return wanted_; }
  void set_wanted(Partitions partitions);
  void add(const Acknowledgement& acknowledgement);
  [[nodiscard]] bool has_queued() const { return !queued.empty() || has_renewals(); }
  // Returns whether queued acknowledgements have let a renewal go first. Nothing may be added until they have been
  // sent, because further renewals could delay them beyond their locks.
  [[nodiscard]] bool overtaken() const { return overtaken_; }
  // Returns whether a ShareFetch can carry all queued acknowledgements. It would fetch each partition that it names.
  [[nodiscard]] bool can_piggyback() const;

  // These set the epoch and the partitions, and move acknowledgements to `sent`. Renewals travel alone and first,
  // because a broker that refuses a renewal fails the partition's other acknowledgements too.
  void build(int32_t broker, Fetch& request, FetchArrays& arrays);
  void build(bool close, Acknowledge& request, AcknowledgeArrays& arrays);
  // Forgets the session. The caller fails the acknowledgements.
  void end();

  Queue queued;
  Queue renewals;
  Queue automatic_renewals;  // They travel apart, because the application may renew a lock that has expired.
  Queue sent;

 private:
  [[nodiscard]] bool has_renewals() const { return !renewals.empty() || !automatic_renewals.empty(); }
  int32_t next_epoch();

  std::shared_ptr<SessionToken> token_;
  int32_t epoch_ = 0;
  Partitions wanted_;
  Partitions cached_;
  bool overtaken_ = false;
  bool differs_ = false;  // The wanted partitions may differ from the cached ones.
};

}  // namespace pelton::client::detail
