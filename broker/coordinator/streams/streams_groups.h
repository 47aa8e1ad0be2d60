// The streams groups (KIP-1071) of one partition of __consumer_offsets.
//
// The group coordinator owns it, on one shard. Every step writes its records and replays them before it returns, so
// the next step sees the new state. The caller responds when the group's records are committed. The log is a valid
// state after each step, so a crash between two steps is harmless.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "broker/coordinator/consumer/protocol_helpers.h"
#include "broker/coordinator/group_type/group_events.h"
#include "broker/coordinator/group_type/group_map.h"
#include "broker/coordinator/group_type/group_protocol.h"
#include "broker/coordinator/group_type/topic_directory.h"
#include "broker/coordinator/streams/group.h"
#include "broker/coordinator/streams/reconciliation.h"
#include "broker/coordinator/streams/records.h"
#include "broker/core/metadata/group_settings.h"
#include "proto/messages/streams_group_heartbeat.h"

namespace pelton::broker::streams_group {

using consumer_group::Status;
using HeartbeatRequest = proto::StreamsGroupHeartbeatRequest;

struct Client {
  std::string_view id;
  std::string_view host;
  int16_t version = 0;  // It is the version of the request.
};

struct HeartbeatResult {
  Status status;
  int32_t member_epoch = 0;
  StreamsSettings settings;  // They are all zero in the response to a member that leaves.
  std::vector<MemberStatus> statuses;
  std::optional<Tasks> assignment;
  int32_t endpoint_epoch = 0;
  std::shared_ptr<const EndpointList> endpoints;  // It is null if the member has the current list.
  // It is set if internal topics are missing. The caller creates them with the client's permissions.
  std::shared_ptr<const ConfiguredTopology> incomplete_topology;
};

// Checks the fields of a request, without the state of its group.
Status validate_heartbeat(const HeartbeatRequest& request);

class StreamsGroups final : public group::GroupProtocol, private GroupListener {
 public:
  // All arguments outlive it.
  StreamsGroups(const group::TopicDirectory& directory, coordinator::Environment& environment,
                coordinator::RecordWriter& writer, MemoryGauge& memory, group::GroupMap& groups);

  Group* find(std::string_view group_id) const { return group::group_cast<Group>(groups_.find(group_id)); }
  // Returns the error for a group id that find() does not know.
  Status group_not_found(std::string_view group_id) const;

  // The request has passed validate_heartbeat().
  HeartbeatResult heartbeat(const HeartbeatRequest& request, const Client& client);

  // Returns true if the caller should now try to create the group's missing topics. The next attempt is due after two
  // heartbeat intervals, or as soon as one of the group's topics appears.
  bool begin_topic_creation(std::string_view group_id);
  // The group's heartbeats report the first failure of the last attempt.
  void topic_creation_failed(std::string_view group_id, std::string_view topic, std::string_view reason);

  // --- group::GroupProtocol ---
  bool owns_record(int16_t type) const override;
  bool replay(const coordinator::ReplayedRecord& record, int16_t type) override;
  void loaded() override;
  void unloaded(proto::ErrorCode) override { groups_by_topic_.clear(); }
  void topics_changed(const TopicChanges& changes) override;

 private:
  struct Heartbeat;
  struct TargetComputation;

  // heartbeat.cc
  Status identify_joiner(Heartbeat& beat) const;
  Status identify_member(Heartbeat& beat) const;
  std::shared_ptr<const ConfiguredTopology> configured_topology(const Heartbeat& beat) const;
  // Writes the changes of the member and the group epoch that they cause as one batch, or changes nothing.
  Status update_group(Heartbeat& beat);
  Status write_update(Heartbeat& beat, const MemberMetadata& member, const GroupMetadata& metadata);
  void store_task_offsets(Member& member, const HeartbeatRequest& request);
  Status advance(Heartbeat& beat, HeartbeatResult& result);
  Status store_assignment(Member& member, const CurrentAssignment& next);
  Status leave(const HeartbeatRequest& request);

  // target.cc
  // Computes the target if it is behind the group epoch. Returns the reason if that has to wait. A large target is
  // computed on a worker thread and takes effect later.
  std::string_view update_target(Group& group, const StreamsSettings& settings);
  void store_target(Group& group, const TargetComputation& computation);

  // replay.cc
  template <class Key, class Value>
  bool replay_as(const coordinator::ReplayedRecord& record);
  Group& find_or_add(std::string_view group_id);

  // streams_groups.cc
  const CatalogSnapshot& catalog() const override { return *directory_.catalog(); }
  void topology_changed(Group& group, const Topology& topology, bool added) override;
  void timed_out(Member& member, Timeout timeout) override;
  void start_timeout(Member& member, Timeout timeout, int32_t delay_ms);
  // Removes the member and raises the group epoch.
  void remove_member(Member& member, std::string_view reason);
  // Logs that the group gets the new epoch `epoch`.
  void note_rebalance(Group& group, int32_t epoch, const group::RebalanceCause& cause);
  // Logs the completion of a rebalance if the group has become stable or empty.
  void note_progress(Group& group);
  // Writes and replays the records as one batch. Returns false, and changes nothing, if they are too large.
  bool write(const RecordBuffer& records);

  const group::TopicDirectory& directory_;
  coordinator::Environment& environment_;
  coordinator::RecordWriter& writer_;
  MemoryGauge& memory_;
  group::GroupMap& groups_;
  consumer_group::TopicIndex<Group> groups_by_topic_;
  uint64_t replayed_records_ = 0;
};

}  // namespace pelton::broker::streams_group
