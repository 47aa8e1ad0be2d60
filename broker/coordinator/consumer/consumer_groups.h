// The consumer groups (KIP-848) of one partition of __consumer_offsets.
//
// Replacing a resolved regular expression always raises the group epoch, because partitions would stay unassigned if
// another member keeps the old expression and the new one matches nothing. A static member may join again with its own
// member id, because its response may have been lost and UNRELEASED_INSTANCE_ID is fatal for a consumer.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "broker/coordinator/consumer/group.h"
#include "broker/coordinator/consumer/reconciliation.h"
#include "broker/coordinator/consumer/records.h"
#include "broker/coordinator/consumer/regex_resolution.h"
#include "broker/coordinator/modern/protocol.h"
#include "broker/coordinator/runtime/state_machine.h"
#include "broker/core/metadata/snapshot.h"
#include "proto/messages/consumer_group_heartbeat.h"
#include "reactor/base/log.h"

namespace pelton::broker::consumer_group {

using group::RebalanceCause;
using modern::next_epoch;
using modern::records_too_large;
using modern::Status;

// What consumer groups need from the coordinator that contains them.
class Host {
 public:
  // It provides the topics, the group configs and the broker's configuration, and it is never null.
  virtual const std::shared_ptr<const CatalogSnapshot>& catalog() const = 0;
  // Called when a member joins a group id that a classic group has. On success the classic group is gone: it was
  // deleted because it was empty, or its records were replaced by those of a consumer group.
  virtual Status upgrade(std::string_view group_id) = 0;
  // Called before `leaving` is removed, if at least one member remains and all remaining members are classic. Returns
  // true if it has replaced the group by a classic group, which destroys `group`.
  virtual bool downgrade(Group& group, std::span<Member* const> leaving) = 0;

 protected:
  ~Host() = default;
};

struct Client {
  std::string_view id;
  std::string_view host;
  // It is called only when a resolution of regular expressions starts. Without it, every topic is allowed.
  std::function<TopicFilter()> make_topic_filter;
};

struct HeartbeatResult {
  Status status;
  std::string member_id;
  int32_t member_epoch = 0;
  int32_t heartbeat_interval_ms = 0;
  std::optional<OwnedTopics> assignment;
};

// Checks the fields of a request, without the state of its group.
Status validate_heartbeat(const proto::ConsumerGroupHeartbeatRequest& request, int16_t version,
                          const ConsumerGroupConfig& config);
// Returns false if `group.version` is 0 or the configuration disables the consumer protocol.
bool is_enabled(const CatalogSnapshot& catalog);

// The changes to the counts of Group::subscribed_topics() that a step is about to write.
using TopicDelta = std::map<std::string_view, int64_t>;
void count_topics(TopicDelta& delta, const std::vector<std::string>& topics, int64_t change);

class ConsumerGroups final : public modern::ModernProtocol<Traits> {
 public:
  // All arguments outlive it.
  ConsumerGroups(Host& host, coordinator::Environment& environment, coordinator::RecordWriter& writer,
                 MemoryGauge& memory, group::GroupMap& groups);

  // The request has passed validate_heartbeat().
  HeartbeatResult heartbeat(const proto::ConsumerGroupHeartbeatRequest& request, const Client& client);

  // --- The steps of a heartbeat, which also serve classic members ---

  // Adds or updates the member, and bumps the group epoch if its subscription or the subscribed topics have changed.
  // With `replaced`, the new member takes over the partitions of that static member at epoch 0, and `replaced` is
  // destroyed. Nothing changes if the memory limit or the batch size rejects the member.
  Status update_member(Group& group, std::string_view member_id, const MemberMetadata& metadata,
                       Member* replaced = nullptr, std::string_view client_reason = {});
  // Computes the target assignment if it is behind the group epoch and the assignment interval has passed. A large
  // assignment is computed on a worker thread and takes effect later.
  void update_target(Group& group);
  // Moves the member one step towards its target, and starts or cancels its rebalance timeout.
  Status reconcile(Member& member, const ReportedPartitions& owned, bool subscription_changed = false);
  // Removes distinct members and bumps the group epoch, or lets the host downgrade the group. It may destroy the group.
  void remove_members(Group& group, std::span<Member* const> members, const RebalanceCause& cause);

  // Uses the member's own timeout if it is classic, and the group's otherwise.
  void restart_session(Member& member);
  // Returns the hash of these topics in the current catalog.
  int64_t metadata_hash(const NameCounts& topics) const;

  // --- group::GroupProtocol ---
  bool owns_record(int16_t type) const override;
  bool replay(const coordinator::ReplayedRecord& record, int16_t type) override;
  void loaded() override;
  void topics_changed(const TopicChanges& changes) override;

 private:
  using Request = proto::ConsumerGroupHeartbeatRequest;

  // heartbeat.cc
  // Serves a heartbeat while no record can be written. A heartbeat that needs one gets `refusal`.
  Status keep_alive(const Request& request, const Client& client, proto::ErrorCode refusal);
  Status leave(const Request& request);
  Status join(const Request& request, std::string_view member_id, const Client& client, bool& subscription_changed);
  Status refresh(const Request& request, const Client& client, bool& subscription_changed);
  Status apply_request(Group& group, std::string_view member_id, Member* replaced, const Request& request,
                       const Client& client, bool& subscription_changed);

  // membership.cc
  int64_t hash_after(const Group& group, const TopicDelta& delta) const;
  size_t bytes_of_new_topics(const Group& group, const TopicDelta& delta) const;
  void add_epoch_records(RecordBuffer& records, const Group& group, const TopicDelta& delta, bool bump) const;
  void refresh_hash(Group& group);

  // background.cc
  assignor::Kind assignor_of(const Group& group) const;
  void resolve_regexes(Group& group, const Client& client);
  void store_regexes(Group& group, const RegexResolution& resolution);
  // Writes the changed entries as one batch. Returns false, and changes nothing, if they are too large.
  bool write_regexes(Group& group, std::span<const RegexResolution::Entry> entries);

  // --- modern::ModernProtocol ---
  const CatalogSnapshot& catalog() const override { return *host_.catalog(); }
  int32_t max_size() const override { return catalog().broker_config()->consumer_groups.max_size; }
  std::string_view assignor_name(const Group& group) const override;
  void remove_member(Member& member, std::string_view reason) override;

  const ConsumerGroupConfig& config() const { return catalog().broker_config()->consumer_groups; }

  Host& host_;
  uint64_t topics_version_ = 1;  // It counts the catalogs that changed a topic.
  LogLimiter regex_log_;
};

}  // namespace pelton::broker::consumer_group
