// DescribeLogDirs: the data directories, their room, and the sizes of the partitions in each.
// With Pelton's tagged fields, it also lists the broker's problems and the replicas that lack records, and gives the
// broker's version and the space of the files that retention does not delete.

#include "proto/messages/describe_log_dirs.h"

#include <algorithm>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

#include "broker/api/problems/kept_space.h"
#include "broker/api/problems/problem_finder.h"
#include "broker/api/problems/replica_problems.h"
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
#include "reactor/base/version.h"
#include "reactor/core/work_budget.h"
#include "storage/file/lookup_files.h"
#include "storage/log/core/log_tiering.h"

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

void measure_restore_loss(const BrokerShard& here, const storage::Log& log, SizeSlot& slot) {
  const RemoteTier& remote = *here.services->remote;
  const storage::RemoteSegments* segments = remote.metadata.segments({slot.topic->id, slot.index});
  if (segments == nullptr) return;
  const int64_t uploaded_end = std::max(segments->highest_offset(log.leader_epochs()) + 1, log.log_start_offset());
  slot.local_only_bytes =
      static_cast<int64_t>(log.tiering().size_from(std::max(uploaded_end, log.local_log_start_offset())));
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

using TopicRow = DescribeLogDirsResponse::DescribeLogDirsTopic;
using PartitionRow = DescribeLogDirsResponse::DescribeLogDirsPartition;

PartitionRow row_of(const SizeSlot& slot, bool future) {
  PartitionRow row;
  row.partition_index = slot.index;
  row.partition_size = static_cast<int64_t>(future ? slot.future_bytes : slot.bytes);
  row.offset_lag = future ? slot.future_lag : 0;
  row.is_future_key = future;
  if (slot.tiering && !future) {
    row.remote_bytes = static_cast<int64_t>(slot.tiering->remote_bytes);
    row.copy_lag_bytes = static_cast<int64_t>(slot.tiering->copy_lag_bytes);
    row.remote_error = slot.tiering->last_error;
    row.local_only_bytes = slot.local_only_bytes;
    row.restore_loss_offsets = slot.restore_loss_offsets;
  }
  return row;
}

// Selects the partitions, measures them on their shards, and builds the response, each in steps. The request owns it.
class LogDirsListing {
 public:
  LogDirsListing(BrokerShard& here, Request& request, const DescribeLogDirsRequest& asked)
      : here_(here),
        request_(request),
        catalog_(here.catalog),
        asked_(asked),
        lists_all_(!asked.topics),
        unlisted_(catalog_->topics().begin()),
        fan_out_(here, request, &look_up, &resume<&LogDirsListing::measure_kept_files>),
        spaces_(here.log_dirs.places().size()),
        kept_(spaces_.size()),
        rows_(spaces_.size()) {
    if (asked.topics) unread_ = *asked.topics;
    request.state = this;
  }

  void select() {
    if (WorkStep step(here_.shard.loop().budget()); !select_topics(step)) {
      return request_.continue_later(&resume<&LogDirsListing::select>);
    }
    next_ = selected_.begin();
    add_slots();
  }

 private:
  struct Selected {
    const TopicInfo* topic = nullptr;
    std::vector<bool> wanted;  // It is empty if the request is for all partitions.
    std::span<SizeSlot> slots;
  };
  using SelectedByName = std::map<std::string_view, Selected>;

  template <void (LogDirsListing::*Next)()>
  static void resume(BrokerShard& /*here*/, Request& request) {
    (static_cast<LogDirsListing*>(request.state)->*Next)();
  }

  bool select_topics(WorkStep& step) {
    for (; lists_all_ && unlisted_ != catalog_->topics().end(); ++unlisted_) {
      if (step.must_yield()) return false;
      selected_.try_emplace(selected_.end(), unlisted_->first)->second.topic = unlisted_->second.get();
    }
    for (; !unread_.empty(); unread_ = unread_.subspan(1)) {
      if (step.must_yield()) return false;
      const TopicInfo* topic = catalog_->find(unread_.front().topic);
      if (topic == nullptr) continue;
      Selected& selected = selected_[topic->name];
      selected.topic = topic;
      selected.wanted.resize(topic->partitions.size());
      for (const int32_t index : unread_.front().partitions) {
        if (topic->partition(index) != nullptr) selected.wanted[static_cast<size_t>(index)] = true;
      }
    }
    return true;
  }

  // On a direct listener a broker has one shard's partitions.
  bool is_shown(const Selected& selected, const PartitionInfo& partition) const {
    if (!lists_all_ && !selected.wanted[static_cast<size_t>(partition.index)]) return false;
    if (request_.connection().direct()) return partition.shard == request_.home();
    return has_local_replica(*catalog_->broker_config(), partition);
  }

  void add_slots() {
    WorkStep step(here_.shard.loop().budget());
    for (; next_ != selected_.end(); ++next_) {
      Selected& selected = next_->second;
      const TopicInfo& topic = *selected.topic;
      if (step.must_yield(topic.partitions.size())) return request_.continue_later(&resume<&LogDirsListing::add_slots>);
      const auto shown = [&](const PartitionInfo& partition) { return is_shown(selected, partition); };
      const auto count = static_cast<size_t>(std::ranges::count_if(topic.partitions, shown));
      if (!answer_has_room(request_.arena(), count * sizeof(SizeSlot)))
        return request_.close_connection("too many partitions for one DescribeLogDirs response");
      selected.slots = request_.make_states<SizeSlot>(count);
      auto slot = selected.slots.begin();
      for (const PartitionInfo& partition : topic.partitions) {
        if (!shown(partition)) continue;
        slot->topic = &topic;
        slot->topic_id = topic.id;
        slot->index = partition.index;
        slot->shard = partition.shard;
        fan_out_.add(*slot++);
      }
    }
    next_ = selected_.begin();
    fan_out_.start();
  }

  void measure_kept_files() {
    if (!asked_.describe_details) return list_incomplete();
    measure_kept_space(here_, [this](KeptSpaceReport report) {
      kept_ = std::move(report);
      list_incomplete();
    });
  }

  void list_incomplete() {
    if (!asked_.describe_incomplete) return list_problems();
    find_incomplete_replicas(here_, [this](const std::optional<std::vector<ReplicaKey>>& keys) {
      if (!keys) return request_.close_connection("the broker is stopping");
      for (const ReplicaKey& key : *keys) incomplete_.push_back({key.topic_id, key.index});
      list_problems();
    });
  }

  // The search measures the disks too, and responds even if one of them hangs.
  void list_problems() {
    // A request that is only for the incomplete replicas or for the details must not wait for statvfs.
    const bool is_ordinary = !asked_.describe_incomplete && !asked_.describe_details;
    const bool needs_space = is_ordinary || lists_all_ || !selected_.empty();
    if (!asked_.describe_problems) return needs_space ? measure_space() : add_rows();
    find_problems(here_, [this](SharedProblemReport report) {
      report_ = std::move(report);
      for (const Problem& each : report_->problems) problems_.push_back({each.kind.code, each.kind.severe, each.text});
      for (size_t i = 0; i < spaces_.size(); ++i) spaces_[i] = report_->disks[i].space;
      add_rows();
    });
  }

  // statvfs may wait for a network file system. All requests of a shard share one queue, and so one worker thread.
  void measure_space() {
    auto spaces = std::make_shared<Spaces>(spaces_.size());
    auto measure = [&directories = here_.log_dirs, spaces](FileSystem& files) {
      for (size_t i = 0; i < spaces->size(); ++i) {
        const storage::LogDirs::Place& place = directories.places()[i];
        if (!place.for_partitions || !place.online()) continue;
        if (Result<FileSystemSpace> space = files.space(place.path)) (*spaces)[i] = *space;
      }
      return Status();
    };
    here_.storage.files->work().run("statvfs", nullptr, std::move(measure), [this, spaces](Status) {
      spaces_ = std::move(*spaces);
      add_rows();
    });
  }

  void add_rows() {
    WorkStep step(here_.shard.loop().budget());
    for (; next_ != selected_.end(); ++next_) {
      if (step.must_yield(rows_.size() + next_->second.slots.size()))
        return request_.continue_later(&resume<&LogDirsListing::add_rows>);
      for (size_t i = 0; i < rows_.size(); ++i) {
        const storage::LogDirs::Place& place = here_.log_dirs.places()[i];
        if (place.online()) add_row(next_->second, place.directory.get(), rows_[i]);
      }
    }
    respond();
  }

  void add_row(const Selected& selected, const storage::LogDir* home, std::vector<TopicRow>& rows) {
    const auto is_there = [home](const SizeSlot& slot) { return slot.home == home || slot.future_home == home; };
    const auto count = static_cast<size_t>(std::ranges::count_if(selected.slots, is_there));
    if (count == 0) return;
    rows.push_back({.name = selected.topic->name, .partitions = request_.arena().array<PartitionRow>(count)});
    auto row = rows.back().partitions.begin();
    for (const SizeSlot& slot : selected.slots) {
      if (is_there(slot)) *row++ = row_of(slot, slot.future_home == home);
    }
  }

  void respond() {
    for (size_t i = 0; i < rows_.size(); ++i) {
      const storage::LogDirs::Place& place = here_.log_dirs.places()[i];
      if (!place.for_partitions) continue;
      DescribeLogDirsResponse::DescribeLogDirsResult& result = results_.emplace_back();
      result.log_dir = request_.arena().copy(absolute_directory(place.path));
      if (!place.online()) {
        result.error_code = proto::wire(ErrorCode::kKafkaStorageError);
        continue;
      }
      result.is_cordoned = here_.config.cordons.has(place.path);
      result.topics = rows_[i];
      if (kept_[i]) {
        result.stray_bytes = static_cast<int64_t>(kept_[i]->stray);
        result.cut_bytes = static_cast<int64_t>(kept_[i]->cut);
      }
      if (!spaces_[i]) continue;
      result.total_bytes = static_cast<int64_t>(spaces_[i]->total_bytes);
      result.usable_bytes = static_cast<int64_t>(spaces_[i]->usable_bytes);
    }
    DescribeLogDirsResponse response;
    response.results = results_;
    response.lists_problems = asked_.describe_problems;
    response.problems = problems_;
    response.lists_incomplete = asked_.describe_incomplete;
    response.incomplete_replicas = incomplete_;
    if (asked_.describe_details) {
      response.software_name = "Pelton";
      response.software_version = project_version();
    }
    request_.respond_large(response);
  }

  BrokerShard& here_;
  Request& request_;
  const std::shared_ptr<const CatalogSnapshot> catalog_;
  const DescribeLogDirsRequest& asked_;
  const bool lists_all_;
  TopicsByName::Iterator unlisted_;
  std::span<const DescribeLogDirsRequest::DescribableLogDirTopic> unread_;
  SelectedByName selected_;
  SelectedByName::iterator next_;
  FanOut<SizeSlot> fan_out_;
  Spaces spaces_;
  KeptSpaceReport kept_;
  std::vector<std::vector<TopicRow>> rows_;  // It has the rows of each of LogDirs::places().
  std::vector<DescribeLogDirsResponse::DescribeLogDirsResult> results_;
  SharedProblemReport report_;  // `problems_` points into it.
  std::vector<DescribeLogDirsResponse::Problem> problems_;
  std::vector<DescribeLogDirsResponse::IncompleteReplica> incomplete_;
};

}  // namespace

void handle(BrokerShard& here, Request& request) {
  auto* asked = request.decode<DescribeLogDirsRequest>();
  if (asked == nullptr) return;
  if (!authorize(request, Operation::kDescribe, ResourceType::kCluster, kClusterResource)) {
    DescribeLogDirsResponse response;
    response.error_code = proto::wire(ErrorCode::kClusterAuthorizationFailed);
    return request.respond(response);
  }
  request.make_state<LogDirsListing>(here, request, *asked).select();
}

}  // namespace pelton::broker::describe_log_dirs_api
