// Converts classic groups into consumer groups (upgrade) and back (downgrade), as group.consumer.migration.policy
// allows. A conversion with members is one batch, so a crash leaves one kind of group or the other.
//
// The group coordinator of one partition owns it, on one shard.
//
// A static classic member that replaces the last member of the consumer protocol also downgrades the group. That
// downgrade skips the rebalance only if every member has reached its target, because it could otherwise give a member
// partitions that another member still owns. A downgrade stores what each member holds, not its target, for the sake of
// a later upgrade.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string_view>

#include "broker/coordinator/classic/classic_groups.h"
#include "broker/coordinator/consumer/consumer_groups.h"
#include "broker/coordinator/group_type/group_config.h"
#include "broker/coordinator/group_type/topic_directory.h"

namespace pelton::broker::group {

class GroupMigration final : public consumer_group::Host {
 public:
  // All arguments outlive it. The constructor only stores them.
  GroupMigration(const GroupConfig& config, coordinator::Environment& environment, coordinator::RecordWriter& writer,
                 MemoryGauge& memory, const TopicDirectory& directory, ClassicGroups& classic_groups,
                 consumer_group::ConsumerGroups& consumer_groups)
      : config_(config),
        environment_(environment),
        writer_(writer),
        memory_(memory),
        directory_(directory),
        classic_groups_(classic_groups),
        consumer_groups_(consumer_groups) {}

  const ConsumerGroupConfig& policy() const { return catalog()->broker_config()->consumer_groups; }
  bool allows_downgrade(size_t members) const;
  // Replaces the group by a classic group with the members other than `leaving`, which must all be classic. Returns
  // false, and changes nothing, if they share no protocol or the records do not fit into a batch.
  bool convert_to_classic(consumer_group::Group& group, std::span<consumer_group::Member* const> leaving,
                          int32_t generation, bool rebalance);

  // --- consumer_group::Host ---
  const std::shared_ptr<const CatalogSnapshot>& catalog() const override { return directory_.catalog(); }
  consumer_group::Status upgrade(std::string_view group_id) override;
  bool downgrade(consumer_group::Group& group, std::span<consumer_group::Member* const> leaving) override;

 private:
  // Returns the reason why the group cannot be upgraded, or an empty text after adding its records.
  std::string_view add_upgrade_records(const ClassicGroup& group, RecordBuffer& records) const;
  // Fills the empty group `classic` with the members that stay, and with the partitions that they hold.
  bool copy_members(const consumer_group::Group& group, std::span<consumer_group::Member* const> leaving,
                    int32_t generation, ClassicGroup& classic);

  const GroupConfig& config_;
  coordinator::Environment& environment_;
  coordinator::RecordWriter& writer_;
  MemoryGauge& memory_;
  const TopicDirectory& directory_;
  ClassicGroups& classic_groups_;
  consumer_group::ConsumerGroups& consumer_groups_;
};

}  // namespace pelton::broker::group
