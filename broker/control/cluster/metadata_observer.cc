#include "broker/control/cluster/metadata_observer.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <limits>
#include <utility>

#include "broker/control/cluster/history_check.h"
#include "broker/core/metadata/well_known.h"
#include "broker/network/peer/peer_shard.h"
#include "proto/messages/error_code.h"
#include "proto/messages/fetch.h"
#include "proto/messages/fetch_snapshot.h"
#include "reactor/base/duration.h"
#include "reactor/base/event_log.h"
#include "reactor/base/printable.h"

namespace pelton::broker {
namespace {

constexpr int32_t kMetadataWaitMs = 500;
constexpr int32_t kMetadataFetchBytes = 1 << 20;
constexpr int64_t kObserverBackoffMs = 20;
constexpr int64_t kMaxObserverBackoffMs = 250;
constexpr int64_t kMaxMetadataOffset = int64_t{1} << 62;
// A leader that has lost its majority resigns after 1.5 times controller.quorum.fetch.timeout.ms, or 3 s by default.
constexpr int64_t kMaxDeposedLeaderMs = 15'000;

constinit EventKind controller_changed_event{"controller_changed", "Found the active controller"};
constinit EventKind metadata_snapshot_event{"metadata_snapshot_fetched", "Fetched a metadata snapshot"};

// Returns null unless the response has exactly the one partition that was requested.
template <class Topics>
const auto* only_partition(const Topics& topics) {
  return topics.size() == 1 && topics[0].partitions.size() == 1 ? topics[0].partitions.data() : nullptr;
}

std::optional<PeerAddress> controller_address(int32_t id, const ClusterConfig& config,
                                              const proto::FetchResponse& response) {
  if (id < 0) return std::nullopt;
  auto voter = std::ranges::find(config.controllers, id, &ControllerAddress::id);
  if (voter != config.controllers.end()) return PeerAddress{voter->host, voter->port};
  for (const auto& node : response.node_endpoints) {
    if (node.node_id.value == id && !node.host.empty() && std::in_range<uint16_t>(node.port))
      return PeerAddress{std::string(node.host), static_cast<uint16_t>(node.port)};
  }
  return std::nullopt;
}

// Returns null unless the error points to a mistake in this broker's configuration.
const char* fetch_advice(proto::ErrorCode error) {
  switch (error) {
    case proto::ErrorCode::kUnknownTopicId:
      return "check that this is the address of a controller, not of a broker";
    case proto::ErrorCode::kUnknownServerError:
      return "check the controller's log, and that no controller has this broker's node.id";
    default:
      return nullptr;
  }
}

}  // namespace

MetadataObserver::MetadataObserver(BrokerShard& here, PeerShard& peers, MembershipStatus& status, MetadataCopy& copy,
                                   Listener& listener)
    : here_(here),
      peers_(peers),
      static_config_(here.config),
      status_(status),
      copy_(copy),
      listener_(listener),
      log_([this] { return make_state(); }, here.config.node_id,
           [this](Bytes batch, MetadataPosition position) { copy_.add(batch, position); }) {}

// Stopping at a record would stop every broker of the cluster at once, and again after each restart.
std::unique_ptr<CatalogReplay> MetadataObserver::make_state() {
  auto empty = std::make_unique<CatalogReplay>(here_.shard.count(), static_config_);
  empty->skip_invalid_records([this](const std::string& reason) {
    ++status_.skipped_records;
    if (uint64_t suppressed = 0; errors_.allow(here_.shard.loop().now_ns(), suppressed))
      log_error("Skipped a metadata record, so this broker may disagree with the controller: {}", printable(reason));
  });
  return empty;
}

void MetadataObserver::start() {
  CHECK(!static_config_.cluster.controllers.empty());
  const ControllerAddress& first = static_config_.cluster.controllers[next_controller_++];
  problem_ = "no controller has responded";
  connect_to({first.host, first.port});
  send_next();
}

void MetadataObserver::stop() {
  stopped_ = true;
  here_.shard.loop().timers().cancel(retry_);
  peer_.reset();
}

bool MetadataObserver::caught_up() const {
  return status_.high_watermark > 0 &&
         log_.applied_end() >= std::max(status_.high_watermark, copy_.last_change().end_offset);
}

void MetadataObserver::connect_to(PeerAddress address) {
  if (peer_ && address == address_) return;
  address_ = std::move(address);
  int32_t timeout_ms =
      std::min(static_config_.cluster.quorum_request_timeout_ms, std::numeric_limits<int32_t>::max() - kMetadataWaitMs);
  peer_ = std::make_unique<Peer>(peers_, address_, timeout_ms + kMetadataWaitMs);
}

void MetadataObserver::send_next() { log_.download() != nullptr ? fetch_snapshot() : fetch(); }

void MetadataObserver::fetch() {
  using Fetch = proto::FetchRequest;
  auto build = [this, topic = Fetch::FetchTopic(), partition = Fetch::FetchPartition()](Fetch& request, proto::Arena&,
                                                                                        int16_t version) mutable {
    constexpr int16_t kWithReplicaState = 15;
    fetch_sent_ns_ = here_.shard.loop().now_ns();
    partition.current_leader_epoch = leader_epoch_;
    partition.fetch_offset = log_.fetch_position().end_offset;
    partition.last_fetched_epoch = log_.fetch_position().epoch;
    partition.partition_max_bytes = kMetadataFetchBytes;
    partition.replica_directory_id = here_.log_dirs.metadata().directory_id();
    partition.high_watermark = status_.high_watermark;
    topic = {.topic = kMetadataTopic, .topic_id = kMetadataTopicId, .partitions = {&partition, 1}};
    request.cluster_id = static_config_.cluster_id;
    (version >= kWithReplicaState ? request.replica_state.replica_id : request.replica_id) =
        proto::BrokerId(static_config_.node_id);
    request.max_wait_ms = kMetadataWaitMs;
    request.max_bytes = kMetadataFetchBytes;
    request.topics = {&topic, 1};
    if (!must_check_history()) return;
    partition.fetch_offset = history_probe_offset(copy_.last_change());
    partition.last_fetched_epoch = std::min(copy_.last_change().epoch, leader_epoch_);
    request.max_wait_ms = 0;
  };
  peer_->call<Fetch, proto::FetchResponse>(build, [this](auto& result) {
    result.error ? try_next_controller(std::string(result.error.message())) : on_fetched(result.message);
  });
}

void MetadataObserver::on_fetched(const proto::FetchResponse& response) {
  const auto* partition = only_partition(response.responses);
  if (response.error_code != 0 || partition == nullptr || partition->error_code != 0) return on_rejected(response);
  if (must_check_history()) return check_history(response);
  history_checked_ = true;
  if (partition->current_leader.leader_epoch >= leader_epoch_) {
    leader_epoch_ = partition->current_leader.leader_epoch;
    leader_id_ = partition->current_leader.leader_id.value;
  }
  confirm_leader();
  status_.high_watermark = std::max(status_.high_watermark, partition->high_watermark);
  high_watermark_ns_ = fetch_sent_ns_;
  SnapshotName snapshot{partition->snapshot_id.end_offset, partition->snapshot_id.epoch};
  if (partition->diverging_epoch.epoch >= 0) {
    if (log_.fetch_position().end_offset == log_.applied_end()) return fail_for_lost_history();
    log_.roll_back();
  } else if (snapshot.end_offset < 0) {
    auto added = log_.append(partition->records.bytes, partition->high_watermark);
    if (!added) report_invalid(added.error());
  } else if (snapshot.end_offset < log_.applied_end()) {
    return fail_for_lost_history();
  } else if (snapshot.epoch < 0 || snapshot.end_offset > kMaxMetadataOffset || snapshot == log_.fetch_position()) {
    report_invalid("the id of the snapshot is invalid");
  } else {
    log_.begin_snapshot(snapshot);
  }
  apply();
}

bool MetadataObserver::must_check_history() const {
  return !history_checked_ && (copy_.last_change().end_offset > 0 || copy_.refused());
}

void MetadataObserver::check_history(const proto::FetchResponse& response) {
  if (leader_epoch_ < std::max(status_.controller_epoch, copy_.last_change().epoch)) return on_outdated_leader();
  const History history = judge_history(copy_.last_change(), *only_partition(response.responses));
  if (history == History::kLost) return fail_for_lost_history();
  if (history == History::kUnknown && copy_.refused()) {
    return listener_.fail(
        fmt::format("this broker has refused controllers with an older history, and cannot check the one at {}, whose "
                    "log starts after the broker's copy. If the controllers have been restored from the newest copy "
                    "(docs/backup.md), nothing is lost by running 'pelton-cli log accept-metadata {}'",
                    address_.to_string(), fmt::join(copy_.refuse(), " --path ")));
  }
  copy_.end_refusal();
  history_checked_ = true;
  outdated_epoch_ = -1;
  fetch();
}

// The leader either has an older history, or does not know yet that it has been replaced.
void MetadataObserver::on_outdated_leader() {
  const uint64_t now_ns = here_.shard.loop().now_ns();
  if (std::exchange(outdated_epoch_, leader_epoch_) != leader_epoch_) outdated_since_ns_ = now_ns;
  if (copy_.refused() || now_ns - outdated_since_ns_ > ns_of_ms(kMaxDeposedLeaderMs)) return fail_for_lost_history();
  try_next_controller(fmt::format("{} leads in the outdated epoch {}", address_.to_string(), leader_epoch_));
}

void MetadataObserver::on_rejected(const proto::FetchResponse& response) {
  peers_.controller_contact().on_fetch_failed();
  history_checked_ = false;
  const auto* partition = response.error_code == 0 ? only_partition(response.responses) : nullptr;
  auto error = static_cast<proto::ErrorCode>(partition != nullptr ? partition->error_code : response.error_code);
  if (error == proto::ErrorCode::kInconsistentClusterId && status_.last_fetch_ns == 0) {
    return listener_.fail(fmt::format(
        "the controller at {} does not belong to cluster {}, which is the id in {}/meta.properties; correct "
        "the addresses of the controllers, or start with empty log directories and the right CLUSTER_ID",
        address_.to_string(), static_config_.cluster_id, here_.log_dirs.metadata().path()));
  }
  std::string rejection = fmt::format("{} responded to Fetch with {}", address_.to_string(), proto::name(error));
  const char* advice = status_.last_fetch_ns == 0 ? fetch_advice(error) : nullptr;
  if (advice != nullptr) rejection += fmt::format("; {}", advice);
  if (partition == nullptr || advice != nullptr) {
    report_invalid(rejection);
  } else {
    const int32_t named = partition->current_leader.leader_id.value;
    rejection += named < 0 ? std::string(" and knows no leader") : fmt::format(" and names {} as the leader", named);
  }
  // Restored controllers can have a lower epoch. Only a fetch in that epoch shows whether its leader is still active.
  if (partition == nullptr || partition->current_leader.leader_epoch < (must_check_history() ? 0 : leader_epoch_))
    return try_next_controller(rejection);
  const bool changed = partition->current_leader.leader_epoch != leader_epoch_;
  const bool newer = partition->current_leader.leader_epoch > leader_epoch_;
  leader_epoch_ = partition->current_leader.leader_epoch;
  leader_id_ = partition->current_leader.leader_id.value;
  auto leader = controller_address(leader_id_, static_config_.cluster, response);
  // A leader that has resigned still names itself.
  if (!leader || (*leader == address_ && !changed)) return try_next_controller(rejection);
  outage_.note(address_.to_string(), rejection, here_.shard.loop().now_ns());
  connect_to(std::move(*leader));
  here_.start_timer(retry_, ns_of_ms(newer ? 1 : kObserverBackoffMs));
}

// Only the leader serves a fetch, so its address is announced after that has succeeded.
void MetadataObserver::confirm_leader() {
  problem_.clear();
  failures_ = 0;
  status_.last_fetch_ns = here_.shard.loop().now_ns();
  outage_.end(status_.last_fetch_ns);
  status_.controller_id = leader_id_;
  peers_.controller_contact().on_fetched(leader_epoch_, status_.last_fetch_ns);
  listener_.on_controller(address_);
  if (std::exchange(status_.controller_epoch, leader_epoch_) == leader_epoch_ || !controller_changed_event.admit())
    return;
  controller_changed_event.log(
      {{"controller", leader_id_}, {"address", address_.to_string()}, {"epoch", leader_epoch_}});
}

// Following such a controller would delete the topics that it has forgotten.
void MetadataObserver::fail_for_lost_history() {
  listener_.fail(fmt::format(
      "the controller at {} no longer has the metadata that was committed up to offset {}, so it was formatted again "
      "or restored from an older state. Restore the controllers from the brokers' copies with 'pelton-cli log "
      "restore-metadata' (docs/backup.md). To accept the loss instead, run 'pelton-cli log accept-metadata {}'",
      address_.to_string(), std::max(log_.applied_end(), copy_.last_change().end_offset),
      fmt::join(copy_.refuse(), " --path ")));
}

void MetadataObserver::fetch_snapshot() {
  using Fetch = proto::FetchSnapshotRequest;
  auto build = [this, topic = Fetch::TopicSnapshot(), partition = Fetch::PartitionSnapshot()](
                   Fetch& request, proto::Arena&, int16_t) mutable {
    const ObservedLog::Download& download = *log_.download();
    partition.current_leader_epoch = leader_epoch_;
    partition.snapshot_id = {.end_offset = download.id.end_offset, .epoch = download.id.epoch};
    partition.position = download.position;
    partition.replica_directory_id = here_.log_dirs.metadata().directory_id();
    topic = {.name = kMetadataTopic, .partitions = {&partition, 1}};
    request.cluster_id = static_config_.cluster_id;
    request.replica_id = proto::BrokerId(static_config_.node_id);
    request.max_bytes = kMetadataFetchBytes;
    request.topics = {&topic, 1};
  };
  peer_->call<Fetch, proto::FetchSnapshotResponse>(build, [this](auto& result) {
    result.error ? try_next_controller(std::string(result.error.message())) : on_snapshot_piece(result.message);
  });
}

void MetadataObserver::on_snapshot_piece(const proto::FetchSnapshotResponse& response) {
  const auto* piece = only_partition(response.topics);
  const ObservedLog::Download& download = *log_.download();
  if (response.error_code != 0 || piece == nullptr || piece->error_code != 0 || piece->position != download.position ||
      SnapshotName{piece->snapshot_id.end_offset, piece->snapshot_id.epoch} != download.id) {
    return try_next_controller(fmt::format("{} did not send the snapshot that it offered", address_.to_string()));
  }
  status_.last_fetch_ns = here_.shard.loop().now_ns();
  if (auto added = log_.append_snapshot(piece->unaligned_records.bytes, piece->size); !added) {
    log_.roll_back();
    report_invalid(added.error());
  } else if (download.complete && metadata_snapshot_event.admit()) {
    metadata_snapshot_event.log({{"offset", download.id.end_offset}, {"bytes", piece->size}});
  }
  apply();
}

// The snapshots of two controllers may order their records differently, so a download starts again.
void MetadataObserver::try_next_controller(const std::string& problem) {
  outage_.note(address_.to_string(), problem, here_.shard.loop().now_ns());
  problem_ = outage_.reasons();
  status_.controller_id = -1;
  peers_.controller_contact().on_fetch_failed();
  history_checked_ = false;
  log_.roll_back();
  const auto& all = static_config_.cluster.controllers;
  auto next = [&] {
    const ControllerAddress& controller = all[next_controller_++ % all.size()];
    return PeerAddress{controller.host, controller.port};
  };
  PeerAddress candidate = next();
  connect_to(candidate == address_ ? next() : candidate);
  int64_t backoff_ms = std::min(++failures_ * kObserverBackoffMs, kMaxObserverBackoffMs);
  here_.start_timer(retry_, ns_of_ms(backoff_ms));
}

void MetadataObserver::report_invalid(const std::string& problem) {
  problem_ = printable(problem);
  if (uint64_t suppressed = 0; errors_.allow(here_.shard.loop().now_ns(), suppressed))
    log_error("Cannot fetch the metadata from the controller: {}; retrying", problem_);
}

// Any record may be the first one to change a large topic, which is then copied.
void MetadataObserver::apply() {
  if (stopped_) return;
  WorkBudget& budget = here_.shard.loop().budget();
  Result<bool, std::string> complete = false;
  for (WorkStep step(budget); complete && !*complete && !step.must_yield(WorkBudget::kExpensive);) {
    complete = log_.apply_some(1);
  }
  if (!complete) return listener_.fail("cannot apply the cluster's metadata: " + printable(complete.error()));
  status_.fenced_end = log_.fenced_end();
  if (!*complete) return budget.defer(apply_);
  // The next response would otherwise postpone the publication of this one.
  if (CatalogReplay* state = log_.state();
      status_.state == MemberState::kRunning && state != nullptr && state->has_changes()) {
    if (WorkStep step(budget); !state->prepare_snapshot(step)) return budget.defer(apply_);
  }
  listener_.on_metadata();
  if (stopped_) return;
  if (problem_.empty()) return send_next();
  here_.start_timer(retry_, ns_of_ms(kMaxObserverBackoffMs));
}

}  // namespace pelton::broker
