// DescribeLogDirs: the data directories, their room, and the sizes of the partitions in each.

#include "proto/messages/describe_log_dirs.h"

#include <algorithm>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "broker/api/services/handlers.h"
#include "broker/api/services/services.h"
#include "broker/core/common/answer_limit.h"
#include "broker/core/config/log_dir_paths.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/replica/directories/directory_shard.h"
#include "broker/replica/directories/log_mover.h"
#include "broker/replica/partition/fan_out.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/remote/remote_metadata.h"
#include "broker/replica/remote/remote_tier.h"
#include "broker/replica/remote/store_access.h"
#include "broker/replica/tiering/tiering_shard.h"
#include "broker/security/auth/authorize.h"
#include "storage/file/lookup_files.h"

namespace pelton::broker::describe_log_dirs_api {
namespace {

using proto::DescribeLogDirsRequest;
using proto::DescribeLogDirsResponse;
using proto::ErrorCode;

struct SizeSlot : FanOut<SizeSlot>::SlotBase {
  const TopicInfo* topic = nullptr;
  Uuid topic_id;
  int32_t index = 0;
  const storage::LogDir* home = nullptr;  // null: it is offline
  uint64_t bytes = 0;
  const storage::LogDir* future_home = nullptr;  // It is null unless the log is being moved.
  uint64_t future_bytes = 0;
  int64_t future_lag = 0;
  std::unique_ptr<TieringStatus> tiering;  // It is null unless the partition is tiered.
  int64_t local_only_bytes = -1;
  int64_t restore_loss_offsets = -1;
};

// Holds the result of statvfs for each of LogDirs::places().
using Spaces = std::vector<std::optional<FileSystemSpace>>;

struct SizesState {
  std::shared_ptr<const CatalogSnapshot> catalog;  // holds the topics
  std::span<SizeSlot> slots;                       // by topic and partition
};

void measure_restore_loss(const BrokerShard& here, const storage::Log& log, SizeSlot& slot) {
  const RemoteTier& remote = *here.services->remote;
  const storage::RemoteSegments* segments = remote.metadata.segments({slot.topic->id, slot.index});
  if (segments == nullptr) return;
  const int64_t uploaded_end = std::max(segments->highest_offset(log.leader_epochs()) + 1, log.log_start_offset());
  slot.local_only_bytes = static_cast<int64_t>(log.size_from(std::max(uploaded_end, log.local_log_start_offset())));
  // A cluster cannot be restored, and the backup of another owner describes that node.
  const StoreAccess::State state = remote.access.state;
  if (state == StoreAccess::State::kShared || state == StoreAccess::State::kReadOnly) return;
  const std::scoped_lock lock(remote.access.backup_mutex);
  const CatalogSnapshot* backup = remote.access.backed_up.get();
  if (backup == nullptr && here.config.remote.backup_enabled) return;
  const TopicInfo* saved = backup != nullptr ? backup->find(slot.topic->id) : nullptr;
  const bool is_saved = saved != nullptr && saved->partition(slot.index) != nullptr;
  const int64_t restored_end = is_saved ? uploaded_end : log.log_start_offset();
  slot.restore_loss_offsets = std::max<int64_t>(log.next_offset() - restored_end, 0);
}

bool look_up(BrokerShard& here, SizeSlot& slot) {
  Partition* partition = here.partitions->find(slot.topic->id, slot.index);
  if (partition == nullptr || partition->retired() || partition->log().failed()) return true;
  slot.home = partition->log().home();
  slot.bytes = partition->log().size_bytes();
  if (auto status = here.services->tiering ? here.services->tiering->status(*partition) : std::nullopt)
    slot.tiering = std::make_unique<TieringStatus>(std::move(*status));
  if (slot.tiering) measure_restore_loss(here, partition->log(), slot);
  if (const storage::LogMove* move = here.services->directories.mover().find({slot.topic_id, slot.index})) {
    slot.future_home = &move->target();
    slot.future_bytes = move->progress().segment_bytes;
    slot.future_lag = std::max<int64_t>(partition->log().next_offset() - move->progress().end_offset, 0);
  }
  return true;
}

std::span<DescribeLogDirsResponse::DescribeLogDirsTopic> topics_of(proto::Arena& arena,
                                                                   std::span<const SizeSlot> slots,
                                                                   const storage::LogDir* home) {
  auto topics = arena.array<DescribeLogDirsResponse::DescribeLogDirsTopic>(slots.size());
  auto partitions = arena.array<DescribeLogDirsResponse::DescribeLogDirsPartition>(slots.size());
  const TopicInfo* topic = nullptr;
  size_t topic_count = 0, told = 0;
  for (const SizeSlot& slot : slots) {
    const bool future = slot.future_home == home;
    if (slot.home != home && !future) continue;
    partitions[told].partition_index = slot.index;
    partitions[told].partition_size = static_cast<int64_t>(future ? slot.future_bytes : slot.bytes);
    partitions[told].offset_lag = future ? slot.future_lag : 0;
    partitions[told].is_future_key = future;
    if (slot.tiering && !future) {
      partitions[told].remote_bytes = static_cast<int64_t>(slot.tiering->remote_bytes);
      partitions[told].copy_lag_bytes = static_cast<int64_t>(slot.tiering->copy_lag_bytes);
      partitions[told].remote_error = slot.tiering->last_error;
      partitions[told].local_only_bytes = slot.local_only_bytes;
      partitions[told].restore_loss_offsets = slot.restore_loss_offsets;
    }
    if (slot.topic != topic) {
      topic = slot.topic;
      topics[topic_count++] = {.name = topic->name, .partitions = partitions.subspan(told, 0)};
    }
    auto& row = topics[topic_count - 1].partitions;
    row = {row.data(), row.size() + 1};
    ++told;
  }
  return topics.first(topic_count);
}

DescribeLogDirsResponse::DescribeLogDirsResult describe(BrokerShard& here, Request& request,
                                                        const storage::LogDirs::Place& place,
                                                        const std::optional<FileSystemSpace>& space) {
  DescribeLogDirsResponse::DescribeLogDirsResult result;
  result.log_dir = request.arena().copy(absolute_directory(place.path));
  if (!place.online()) {
    result.error_code = proto::wire(ErrorCode::kKafkaStorageError);
    return result;
  }
  auto& state = *static_cast<SizesState*>(request.state);
  result.is_cordoned = here.config.cordons.has(place.path);
  result.topics = topics_of(request.arena(), state.slots, place.directory.get());
  if (space) {
    result.total_bytes = static_cast<int64_t>(space->total_bytes);
    result.usable_bytes = static_cast<int64_t>(space->usable_bytes);
  }
  return result;
}

void respond(BrokerShard& here, Request& request, const Spaces& spaces) {
  std::vector<DescribeLogDirsResponse::DescribeLogDirsResult> results;
  for (size_t i = 0; i < spaces.size(); ++i) {
    const storage::LogDirs::Place& place = here.log_dirs.places()[i];
    if (place.for_partitions) results.push_back(describe(here, request, place, spaces[i]));
  }
  DescribeLogDirsResponse response;
  response.results = results;
  request.respond(response);
}

// statvfs may wait for a network file system. All requests of a shard share one queue, and so one worker thread.
void measure_space(BrokerShard& here, Request& request) {
  auto spaces = std::make_shared<Spaces>(here.log_dirs.places().size());
  auto measure = [&directories = here.log_dirs, spaces](FileSystem& files) {
    for (size_t i = 0; i < spaces->size(); ++i) {
      const storage::LogDirs::Place& place = directories.places()[i];
      if (!place.for_partitions || !place.online()) continue;
      if (Result<FileSystemSpace> space = files.space(place.path)) (*spaces)[i] = *space;
    }
    return Status();
  };
  here.storage.files->work().run("statvfs", nullptr, std::move(measure),
                                 [&here, &request, spaces](Status) { respond(here, request, *spaces); });
}

// On a direct listener a broker has one shard's partitions.
bool shown_here(const Request& request, const CatalogSnapshot& catalog, const PartitionInfo& partition) {
  if (request.connection().direct()) return partition.shard == request.home();
  return has_local_replica(*catalog.broker_config(), partition);
}

size_t count_shown(const Request& request, const CatalogSnapshot& catalog) {
  if (!catalog.broker_config()->cluster.has_other_brokers()) return catalog.partition_count();
  size_t count = 0;
  for (const auto& [name, topic] : catalog.topics())
    for (const PartitionInfo& partition : topic->partitions) count += shown_here(request, catalog, partition) ? 1 : 0;
  return count;
}

void add(std::span<SizeSlot> slots, size_t& used, const TopicInfo& topic, const PartitionInfo& partition) {
  SizeSlot& slot = slots[used++];
  slot.topic = &topic;
  slot.topic_id = topic.id;
  slot.index = partition.index;
  slot.shard = partition.shard;
}

std::span<SizeSlot> all_partitions(Request& request, const CatalogSnapshot& catalog, size_t count) {
  auto slots = request.make_states<SizeSlot>(count);
  size_t used = 0;
  for (const auto& [name, topic] : catalog.topics())
    for (const PartitionInfo& partition : topic->partitions)
      if (shown_here(request, catalog, partition)) add(slots, used, *topic, partition);
  return slots.first(used);
}

std::span<SizeSlot> asked_partitions(Request& request, const CatalogSnapshot& catalog,
                                     const DescribeLogDirsRequest& asked) {
  std::set<std::pair<std::string_view, int32_t>> wanted;
  for (const auto& topic : *asked.topics)
    for (int32_t index : topic.partitions)
      if (auto* info = catalog.find_partition(topic.topic, index); info && shown_here(request, catalog, *info))
        wanted.insert({topic.topic, index});
  auto slots = request.make_states<SizeSlot>(wanted.size());
  size_t used = 0;
  for (const auto& [name, index] : wanted) add(slots, used, *catalog.find(name), *catalog.find_partition(name, index));
  return slots.first(used);
}

}  // namespace

void handle(BrokerShard& here, Request& request) {
  auto* asked = request.decode<DescribeLogDirsRequest>();
  if (asked == nullptr) return;
  if (!authorize(request, Operation::kDescribe, ResourceType::kCluster, kClusterResource)) {
    DescribeLogDirsResponse response;
    response.error_code = proto::wire(ErrorCode::kClusterAuthorizationFailed);
    return request.respond(response);
  }
  auto& state = request.make_state<SizesState>();
  request.state = &state;
  state.catalog = here.catalog;
  // Either way not more than there are.
  const size_t count = count_shown(request, *here.catalog);
  if (!answer_has_room(request.arena(), count * sizeof(SizeSlot)))
    return request.close_connection("too many partitions for one DescribeLogDirs response");
  state.slots = asked->topics ? asked_partitions(request, *here.catalog, *asked)
                              : all_partitions(request, *here.catalog, count);
  request.make_state<FanOut<SizeSlot>>(here, request, &look_up, &measure_space).start(state.slots);
}

}  // namespace pelton::broker::describe_log_dirs_api
