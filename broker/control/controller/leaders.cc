#include "broker/control/controller/leaders.h"

#include <optional>
#include <string>
#include <unordered_map>

#include "broker/control/controller/topic_changes.h"
#include "proto/messages/metadata_records.h"

namespace pelton::broker {
namespace {

constexpr int32_t kNobody = -1;

}  // namespace
class LeaderPlanner {
 public:
  LeaderPlanner(const CatalogReplay& state, const BrokerShard& here, LeadersAt when, MetadataRecords& records)
      : dirs_(here.log_dirs),
        self_(here.config.node_id),
        when_(when),
        version_(partition_record_version(state)),
        eligible_replicas_(state.features().contains("eligible.leader.replicas.version")),
        records_(records),
        state_(state),
        log_defaults_(state.broker_config()->log_defaults) {}

  void plan(const TopicInfo& topic, const PartitionInfo& partition) {
    if (partition.replicas.size() != 1 || partition.replicas.front() != self_.value) return;
    storage::LogDir* home = home_of(topic, partition);
    int32_t leader = home != nullptr ? self_.value : kNobody;
    constexpr int16_t kWithDirectories = 1;
    bool moved = home != nullptr && version_ >= kWithDirectories && home->directory_id() != partition.directory;
    bool elected = leader != partition.leader || may_have_lost_records(home, topic);
    if (!elected && !moved) return;
    proto::PartitionChangeRecord record;
    record.partition_id = partition.index;
    record.topic_id = topic.id;
    if (elected) elect(leader, record);
    Uuid directory = home != nullptr ? home->directory_id() : Uuid{};
    if (moved) record.directories = std::span(&directory, 1);
    records_.add(record, version_);
  }

 private:
  storage::LogDir* home_of(const TopicInfo& topic, const PartitionInfo& partition) {
    storage::LogDir* assigned = dirs_.assigned(partition.directory);
    // Old metadata versions do not note that one was found elsewhere: it may be well though the first directory is not.
    if (assigned != nullptr && (when_ != LeadersAt::kStart || !dirs_.several())) return assigned;
    if (!holders_) holders_ = dirs_.holders();
    auto found = holders_->find(storage::TopicPartition{topic.name, partition.index}.directory_name());
    bool is_there = found != holders_->end() && found->second.topic_id == topic.id;
    return is_there ? found->second.directory : dirs_.for_missing(partition.directory);
  }

  // A crash may take records that consumers have seen. What gets their offsets then needs an epoch of its own, by which
  // the consumers find out. Of a topic that is always synced nobody has seen what is lost.
  bool may_have_lost_records(const storage::LogDir* home, const TopicInfo& topic) const {
    if (when_ != LeadersAt::kStart || home == nullptr || home->clean_start()) return false;
    if (is_internal_topic(topic.name)) return false;
    // topic.log_config is worked out with the first snapshot.
    return !topic_log_config(log_defaults_, state_.config(ConfigResourceType::kTopic, topic.name)).synced();
  }

  // With eligible leader replicas the in-sync ones may be none: who was the last is eligible.
  void elect(int32_t leader, proto::PartitionChangeRecord& record) {
    record.leader = proto::BrokerId(leader);
    std::span<proto::BrokerId> none, self(&self_, 1);
    if (leader != kNobody) record.isr = self;
    if (!eligible_replicas_) return;
    record.isr = leader != kNobody ? self : none;
    record.eligible_leader_replicas = leader != kNobody ? none : self;
    record.last_known_elr = none;
  }

  const storage::LogDirs& dirs_;
  proto::BrokerId self_;
  LeadersAt when_;
  int16_t version_;
  bool eligible_replicas_;
  MetadataRecords& records_;
  const CatalogReplay& state_;
  storage::LogConfig log_defaults_;
  std::optional<std::unordered_map<std::string, storage::LogDirs::Holder>> holders_;
};
void plan_leaders(const CatalogReplay& state, const BrokerShard& here, LeadersAt when, MetadataRecords& records) {
  LeaderPlanner planner(state, here, when, records);
  for (const auto& [name, topic] : state.topics()) {
    for (const PartitionInfo& partition : topic->partitions) planner.plan(*topic, partition);
  }
}

LostLogDirChange::LostLogDirChange(const BrokerShard& here) : here_(here) {}

LostLogDirChange::~LostLogDirChange() = default;

bool LostLogDirChange::plan(const CatalogReplay& state, MetadataRecords& records, WorkStep& step) {
  if (leaders_ == nullptr) {
    plan_registration(state, records);
    leaders_ = std::make_unique<LeaderPlanner>(state, here_, LeadersAt::kLostLogDir, records);
  }
  for (auto at = state.topics().lower_bound(next_topic_); at != state.topics().end(); ++at, next_partition_ = 0) {
    const TopicInfo& topic = *at->second;
    for (; next_partition_ < topic.partitions.size(); ++next_partition_) {
      if (step.must_yield()) {
        next_topic_ = topic.name;
        return false;
      }
      leaders_->plan(topic, topic.partitions[next_partition_]);
    }
  }
  return true;
}

void LostLogDirChange::plan_registration(const CatalogReplay& state, MetadataRecords& records) const {
  int32_t node_id = here_.config.node_id;
  const BrokerRegistration* registered = state.broker(node_id);
  std::vector<Uuid> directories = here_.log_dirs.ids();
  constexpr int16_t kWithLogDirs = 2;
  if (registered != nullptr && registered->log_dirs != directories) {
    proto::BrokerRegistrationChangeRecord record;
    record.broker_id = proto::BrokerId(node_id);
    record.broker_epoch = registered->epoch;
    record.log_dirs = directories;
    records.add(record, kWithLogDirs);
  }
}

}  // namespace pelton::broker
