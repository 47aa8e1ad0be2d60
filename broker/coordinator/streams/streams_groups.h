// The streams groups (KIP-1071) of one partition of __consumer_offsets.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "broker/coordinator/group_type/topic_directory.h"
#include "broker/coordinator/modern/protocol.h"
#include "broker/coordinator/streams/group.h"
#include "broker/coordinator/streams/reconciliation.h"
#include "broker/coordinator/streams/records.h"
#include "broker/core/metadata/group_settings.h"
#include "proto/messages/streams_group_heartbeat.h"

namespace pelton::broker::streams_group {

using modern::Status;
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

class StreamsGroups final : public modern::ModernProtocol<Traits> {
 public:
  // All arguments outlive it.
  StreamsGroups(const group::TopicDirectory& directory, coordinator::Environment& environment,
                coordinator::RecordWriter& writer, MemoryGauge& memory, group::GroupMap& groups);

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
  Status leave(const HeartbeatRequest& request);

  // target.cc
  // Computes the target if it is behind the group epoch. Returns the reason if that has to wait. A large target is
  // computed on a worker thread and takes effect later.
  std::string_view update_target(Group& group, const StreamsSettings& settings);

  // --- modern::ModernProtocol ---
  const CatalogSnapshot& catalog() const override { return *directory_.catalog(); }
  int32_t max_size() const override { return catalog().broker_config()->streams_groups.max_size; }
  std::string_view assignor_name(const Group& group) const override;
  void remove_member(Member& member, std::string_view reason) override;

  const group::TopicDirectory& directory_;
};

}  // namespace pelton::broker::streams_group
