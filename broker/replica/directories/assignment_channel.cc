#include "broker/replica/directories/assignment_channel.h"

#include <algorithm>
#include <span>
#include <tuple>
#include <utility>

#include "broker/control/controller/leaders.h"
#include "broker/control/controller/topic_changes.h"
#include "broker/network/peer/peer.h"
#include "broker/replica/partition/directory_choice.h"
#include "proto/messages/assign_replicas_to_dirs.h"
#include "proto/messages/metadata_records.h"

namespace pelton::broker {
namespace {

class ControllerChannel final : public AssignmentChannel {
 public:
  explicit ControllerChannel(BrokerShard& here)
      : here_(here), controller_(here, Peer::kActiveController, here.config.cluster.session_timeout_ms) {}

  void send(std::vector<DirectoryAssignment> assignments, std::function<void()> done) override {
    sorted_ = std::move(assignments);
    std::ranges::sort(sorted_);
    controller_.call<Assign, Assigned>(
        [this](Assign& request, proto::Arena& arena, int16_t /*version*/) { build(request, arena); },
        [this, then = std::move(done)](PeerResult<Assigned>& result) {
          const int16_t before = std::exchange(last_error_, result.message.error_code);
          if (last_error_ != 0 && last_error_ != before) {
            log_warn("The controller has rejected AssignReplicasToDirs with error code {}; retrying", last_error_);
          }
          then();
        });
  }

 private:
  using Assign = proto::AssignReplicasToDirsRequest;
  using Assigned = proto::AssignReplicasToDirsResponse;

  // Appends the next element of `unused` to `row`, which is empty or ends right before it.
  template <class T>
  static T& grow(std::span<T>& row, std::span<T>& unused) {
    row = {unused.data() - row.size(), row.size() + 1};
    unused = unused.subspan(1);
    return row.back();
  }

  void build(Assign& request, proto::Arena& arena) const {
    request.broker_id = proto::BrokerId(here_.config.node_id);
    request.broker_epoch = here_.broker_epoch;
    auto directories = arena.array<Assign::DirectoryData>(sorted_.size());
    auto topics = arena.array<Assign::TopicData>(sorted_.size());
    auto partitions = arena.array<Assign::PartitionData>(sorted_.size());
    for (const auto& [directory, replica] : sorted_) {
      if (request.directories.empty() || request.directories.back().id != directory) {
        grow(request.directories, directories).id = directory;
      }
      auto& row = request.directories.back().topics;
      if (row.empty() || row.back().topic_id != replica.topic_id) grow(row, topics).topic_id = replica.topic_id;
      grow(row.back().partitions, partitions).partition_index = replica.index;
    }
  }

  BrokerShard& here_;
  Peer controller_;
  std::vector<DirectoryAssignment> sorted_;
  int16_t last_error_ = 0;
};

class DirectoryChange final : public CatalogChange {
 public:
  explicit DirectoryChange(std::vector<DirectoryAssignment> assignments) : assignments_(std::move(assignments)) {}

  [[nodiscard]] bool makes_nothing() const override { return true; }
  [[nodiscard]] bool frees_space() const override { return true; }  // A move is a way off a full disk.
  void plan(const CatalogReplay& state, MetadataRecords& records) override {
    for (auto& [directory, replica] : assignments_) {
      const TopicInfo* topic = state.find(replica.topic_id);
      const PartitionInfo* info = topic != nullptr ? topic->partition(replica.index) : nullptr;
      if (info == nullptr || info->directory == directory) continue;
      proto::PartitionChangeRecord record;
      record.partition_id = replica.index;
      record.topic_id = replica.topic_id;
      record.directories = std::span(&directory, 1);
      records.add(record, partition_record_version(state));
    }
  }
  void done(proto::ErrorCode /*error*/) override {}

 private:
  std::vector<DirectoryAssignment> assignments_;
};

class CatalogChannel final : public AssignmentChannel {
 public:
  explicit CatalogChannel(BrokerShard& here) : here_(here) {}

  void send(std::vector<DirectoryAssignment> assignments, std::function<void()> done) override {
    assignments_ = std::move(assignments);
    done_ = std::move(done);
    here_.shard.send(kCatalogShard, submit_);
  }

 private:
  void submit(Shard& shard) {
    auto& there = shard.context<BrokerShard>();
    if (there.stopping) return;
    std::ignore = there.catalog_writer->submit(std::make_unique<DirectoryChange>(std::move(assignments_)));
    // A partition has a leader only if its directory is online.
    if (has_offline_directory(there.log_dirs)) {
      std::ignore = there.catalog_writer->submit(std::make_unique<LostLogDirChange>(there));
    }
    shard.send(here_.shard.id(), submitted_);
  }
  void on_submitted(Shard& /*shard*/) { std::exchange(done_, nullptr)(); }

  BrokerShard& here_;
  std::vector<DirectoryAssignment> assignments_;
  std::function<void()> done_;
  Message submit_ = Message::bind<&CatalogChannel::submit>(this);
  Message submitted_ = Message::bind<&CatalogChannel::on_submitted>(this);
};

}  // namespace

std::unique_ptr<AssignmentChannel> AssignmentChannel::create(BrokerShard& here) {
  if (here.config.cluster.enabled) return std::make_unique<ControllerChannel>(here);
  return std::make_unique<CatalogChannel>(here);
}

}  // namespace pelton::broker
