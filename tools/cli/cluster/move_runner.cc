#include "tools/cli/cluster/move_runner.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <set>
#include <string>
#include <thread>
#include <utility>

#include "tools/cli/base/terminal.h"
#include "tools/cli/cluster/move_space.h"
#include "tools/cli/cluster/move_steps.h"
#include "tools/cli/cluster/move_throttle.h"
#include "tools/cli/operations/cluster_format.h"
#include "tools/cli/operations/cluster_reader.h"
#include "tools/cli/rules/move_pace.h"

namespace pelton::cli {
namespace {

using MoveClock = std::chrono::steady_clock;
using DirectoryRequests = std::map<int32_t, std::map<client::TopicPartition, std::string>>;

constexpr std::chrono::seconds kProgressInterval{5};
// Removed replicas free their space only after file.delete.delay.ms, which is 1 minute by default.
constexpr std::chrono::minutes kMaxWaitForSpace{10};
constexpr int kMaxSlicesPerPoll = 10;

Error request_directories(client::Admin& admin, const DirectoryRequests& requests) {
  for (const auto& [broker, paths] : requests) {
    auto result = admin.alter_replica_log_dirs(broker, paths);
    if (Error error = first_failure(result, proto::ErrorCode::kReplicaNotAvailable)) return error;
  }
  return {};
}

// Reads the present state of only the topics that have moves.
Expected<ClusterState> read_moving(client::Admin& admin, std::span<const Move> moves, const MoveMarkers& markers) {
  std::set<client::TopicPartition> partitions;
  std::set<std::string> names;
  for (const Move& move : moves) {
    partitions.insert(move.partition->id);
    names.insert(move.partition->id.topic);
  }
  auto cluster = read_brokers(admin, std::vector(partitions.begin(), partitions.end()));
  if (!cluster) return cluster;
  auto topics = admin.describe_topics({names.begin(), names.end()});
  if (!topics) return topics.error();
  add_topics(*cluster, std::move(*topics));
  cluster->take_listed_sizes();
  if (Error error = read_reassignments(admin, *cluster)) return error;
  apply_move_markers(*cluster, markers);
  // The copies come last, so that they show all damage that was found before a new replica joined the ISR.
  if (Error error = read_copies(admin, *cluster, [&](const auto& each) { return partitions.contains(each.id); })) {
    return error;
  }
  return cluster;
}

// Returns why a move cannot advance.
Error move_obstacle(const ClusterState& cluster, const PartitionState& partition, const Move& move) {
  // The controller lowers a replication factor only when all remaining replicas are in sync.
  const bool shrinks =
      move.to.size() < move.partition->original().size() || partition.adding.size() < partition.removing.size();
  for (int32_t broker : shrinks ? move.to : move.copying()) {
    if (Error error = check_up(cluster, broker)) return {ErrorCode::kNetwork, error.message()};
  }
  if (partition.leader >= 0 || move.added().empty()) return {};
  return {ErrorCode::kLeaderNotAvailable, fmt::format("{} has no leader to copy from", partition_label(partition.id))};
}

Error superseded(const Move& move) {
  return {ErrorCode::kInvalidArgument,
          fmt::format("the move of {} was cancelled, has failed, or was replaced by another",
                      partition_label(move.partition->id))};
}

// Adds the copies of the move that have not caught up.
void sample_copies(const Move& move, const PartitionState& now, const ReplicaLocations& locations,
                   std::vector<CopySample>& samples) {
  const ReplicaLocations::Location leader = locations.of(now.id, now.leader);
  for (int32_t broker : move.copying()) {
    const ReplicaLocations::Location own = locations.of(now.id, broker);
    if (has_id(now.adding, broker) && !has_id(now.isr, broker) && !leader.path.empty()) {
      samples.push_back({now.id, now.leader, broker, leader.bytes, own.bytes, now.replicas.size() - 1});
    } else if (!own.future_path.empty()) {
      samples.push_back({now.id, broker, broker, own.bytes, own.future_bytes, 1});
    }
  }
}

// Other files or new records can take the space of a copy that has started. A Pelton broker then pauses that copy.
std::string overrun_text(const ClusterState& cluster, const ReplicaLocations& locations, std::span<const Move> moves) {
  DiskSpace space(cluster, locations);
  for (const Move& move : moves) {
    for (int32_t broker : move.added()) {
      const ReplicaLocations::Location location = locations.of(move.partition->id, broker);
      const Disk* disk = space.find(broker, location.path);
      if (disk == nullptr || disk->room(1) >= 0) continue;
      return fmt::format(
          "broker {} lacks {} to finish its copies, such as {}; free some space, or interrupt the "
          "command and use --cancel",
          broker, size_text(static_cast<uint64_t>(-disk->room(1))), partition_label(move.partition->id));
    }
  }
  return {};
}

std::string stall_text(MovePace::Stall stall, int64_t throttle) {
  const std::string advice =
      std::cmp_greater(stall.needed_rate, throttle)
          ? fmt::format("interrupt the command and repeat it with --throttle {} or more", stall.needed_rate)
          : "the throttle allows for that, so check 'pelton-cli cluster status' for replicas that are served first, "
            "and the brokers' disks and network";
  return fmt::format("the copies are not catching up with their partitions, which receive {}/s; {}",
                     size_text(stall.traffic), advice);
}

class MoveRunner {
 public:
  MoveRunner(client::Admin& admin, MoveSteps& steps, std::span<const Move> moves, MoveLimits limits)
      : admin_(admin),
        steps_(steps),
        moves_(moves.begin(), moves.end()),
        limits_(limits),
        total_bytes_(bytes_to_copy(moves)) {}

  Error run() {
    while (started_ < moves_.size()) {
      space_deadline_ = MoveClock::now() + kMaxWaitForSpace;
      if (Error error = repeat(&MoveRunner::start_batch)) return error;
      if (Error error = repeat(&MoveRunner::poll_batch)) return error;
    }
    return {};
  }

  [[nodiscard]] const std::set<client::TopicPartition>& deleted() const { return deleted_; }

 private:
  // Repeats a step until it returns true, or has failed for too long.
  Error repeat(Expected<bool> (MoveRunner::*step)()) {
    auto last_success = MoveClock::now();
    for (int slices = 1; !interrupted(); slices = std::min(slices + 1, kMaxSlicesPerPoll)) {
      const Expected<bool> done = (this->*step)();
      if (done && *done) return {};
      if (done) last_success = MoveClock::now();
      if (!done && (!done.error().retriable() || MoveClock::now() > last_success + kMaxOutage)) return done.error();
      show_progress(done ? lack_of_space_ : done.error().message());
      for (int i = 0; i < slices && !interrupted(); ++i) std::this_thread::sleep_for(kWaitSlice);
    }
    return {ErrorCode::kAborted, "the command was interrupted"};
  }

  // Makes the moves of the next batch that fit pending, since Apache Kafka's followers copy until their disk is full.
  // The others go to the end of their round.
  void select_fitting(const ClusterState& cluster, size_t count) {
    const ReplicaLocations locations(cluster);
    DiskSpace space(cluster, locations);
    std::vector<Move> postponed;
    pending_.clear();
    for (const Move& move : unstarted().first(count)) {
      const PartitionState* now = cluster.find(move.partition->id);
      if (now != nullptr && !move.copying().empty()) {
        DiskSpace after = space;
        reserve_copies(after, locations, move, *now);
        if (const std::string missing = missing_space_text(after, limits_.disk_fill); !missing.empty()) {
          lack_of_space_ = fmt::format("{} with a copy of {}", missing, partition_label(now->id));
          postponed.push_back(move);
          continue;
        }
        space = std::move(after);
      }
      pending_.push_back(move);
    }
    const std::span<Move> rest = unstarted();
    const size_t round = rest.front().round;
    const auto end = std::ranges::find_if(rest, [&](const Move& move) { return move.round != round; });
    const auto first = std::ranges::copy(pending_, rest.begin()).out;
    std::rotate(first, std::ranges::move(postponed, first).out, end);
  }

  std::span<Move> unstarted() { return std::span(moves_).subspan(started_); }

  Expected<bool> start_batch() {
    const std::span<const Move> batch = first_batch(unstarted(), limits_);
    auto cluster = read_moving(admin_, batch, steps_.markers());
    if (!cluster) return cluster.error();
    select_fitting(*cluster, batch.size());
    if (pending_.empty()) {
      if (MoveClock::now() < space_deadline_) return false;
      return Error{ErrorCode::kInvalidArgument, lack_of_space_ + "; free some space, or plan again"};
    }
    MoveTargets targets;
    DirectoryRequests directories;
    for (const Move& move : pending_) {
      const PartitionState* now = cluster->find(move.partition->id);
      if (now == nullptr) continue;
      if (Error error = move_obstacle(*cluster, *now, move)) return error;
      for (const auto& [broker, path] : move.log_dirs) directories[broker][now->id] = path;
      if (now->target() == move.to) continue;
      // The plan may be hours old, and must not undo what another operator has done since.
      if (now->target() != move.partition->target() && now->replicas != move.partition->replicas)
        return superseded(move);
      targets[now] = move.to;
    }
    if (Error error = set_throttles(admin_, pending_, limits_.bytes_per_second)) return error;
    // The directories come first, so that new replicas are created in them.
    if (Error error = request_directories(admin_, directories)) return error;
    if (Error error = steps_.start(*cluster, targets)) return error;
    // Another command that has just ended may have removed the throttles, which no running move needed yet.
    if (Error error = set_throttles(admin_, pending_, limits_.bytes_per_second)) return error;
    idle_since_.clear();
    lack_of_space_.clear();
    started_ += pending_.size();
    return true;
  }

  Expected<bool> poll_batch() {
    auto cluster = read_moving(admin_, pending_, steps_.markers());
    if (!cluster) return cluster.error();
    if (Error error = steps_.advance(*cluster, pending_)) return error;
    std::erase_if(pending_, [&](const Move& move) { return steps_.stopped().contains(move.partition->id); });
    const ReplicaLocations locations(*cluster);
    std::vector<Move> unfinished;
    std::vector<client::TopicPartition> elections;
    std::vector<CopySample> samples;
    Error obstacle;
    for (const Move& move : pending_) {
      const PartitionState* now = cluster->find(move.partition->id);
      if (now == nullptr) {
        deleted_.insert(move.partition->id);
        continue;
      }
      bool running = now->reassigning(), arrived = now->replicas == move.to;
      for (const auto& [broker, path] : move.log_dirs) {
        const ReplicaLocations::Location location = locations.of(now->id, broker);
        running |= !location.future_path.empty();
        arrived &= location.path == path;
      }
      if (arrived && !running) {
        const int32_t preferred = move.to.front();
        const bool elects = move.to != move.partition->original() || move.only_elects();
        if (elects && now->leader != preferred && has_id(cluster->live_isr(*now), preferred))
          elections.push_back(now->id);
        continue;
      }
      unfinished.push_back(move);
      sample_copies(move, *now, locations, samples);
      if (!obstacle) obstacle = move_obstacle(*cluster, *now, move);
      if (running || obstacle) {
        idle_since_.erase(now->id);
      } else if (MoveClock::now() > idle_since_.emplace(now->id, MoveClock::now()).first->second + kMetadataDelay) {
        return superseded(move);
      }
    }
    // A partition whose election fails keeps a working leader, so only the failure of the request matters.
    if (Error error = admin_.elect_leaders(client::ElectionType::kPreferred, elections).error()) return error;
    finished_ += pending_.size() - unfinished.size();
    finished_bytes_ += bytes_to_copy(pending_) - bytes_to_copy(unfinished);
    pending_ = std::move(unfinished);
    pending_bytes_ = 0;
    for (const Move& move : pending_) pending_bytes_ += move.copied_bytes(locations);
    pace_.add(samples, MoveClock::now().time_since_epoch() / std::chrono::milliseconds(1));
    lack_of_space_ = overrun_text(*cluster, locations, pending_);
    if (obstacle) return obstacle;
    return pending_.empty();
  }

  void show_progress(const std::string& obstacle) {
    if (MoveClock::now() < next_progress_) return;
    next_progress_ = MoveClock::now() + kProgressInterval;
    report(fmt::format("moved {} of {}, copied {} of {}{}{}", finished_, count_text(moves_.size(), "partition"),
                       size_text(finished_bytes_ + pending_bytes_), size_text(total_bytes_),
                       obstacle.empty() ? "" : "; waiting because ", obstacle));
    if (obstacle.empty() && pace_.stall()) report(stall_text(*pace_.stall(), limits_.bytes_per_second));
  }

  client::Admin& admin_;
  MoveSteps& steps_;
  std::vector<Move> moves_;
  const MoveLimits limits_;
  const uint64_t total_bytes_;
  std::vector<Move> pending_;  // These moves of the present batch have not finished.
  std::map<client::TopicPartition, MoveClock::time_point> idle_since_;  // These are neither running nor finished.
  std::set<client::TopicPartition> deleted_;
  MovePace pace_;
  std::string lack_of_space_;
  MoveClock::time_point space_deadline_;
  size_t started_ = 0;
  size_t finished_ = 0;
  uint64_t finished_bytes_ = 0;
  uint64_t pending_bytes_ = 0;
  MoveClock::time_point next_progress_;
};

}  // namespace

Expected<std::set<client::TopicPartition>> execute_moves(client::Admin& admin, std::span<const Move> moves,
                                                         MoveLimits limits) {
  const std::span blocked(std::ranges::find_if(moves, &Move::is_blocked), moves.end());
  catch_interrupts();
  MoveSteps steps(admin, moves);
  MoveRunner runner(admin, steps, moves.first(moves.size() - blocked.size()), limits);
  const Error error = runner.run();
  Error cleanup = remove_idle_throttles(admin);
  if (!cleanup) cleanup = remove_stale_markers(admin);
  if (error || cleanup) {
    report("any moves that have started continue; repeat the command to resume, or use --cancel instead of --execute");
    return error ? error : cleanup;
  }
  if (!steps.stopped().empty()) {
    const client::TopicPartition& first = *steps.stopped().begin();
    return Error{
        ErrorCode::kInvalidArgument,
        fmt::format("kept the old replicas of {}, such as {}, because they may hold the only copy of missing or "
                    "damaged records; 'pelton-cli cluster status' shows whether a repair is possible. Otherwise "
                    "give the records up with 'pelton-cli partition accept-loss {}', and then repeat the command",
                    count_text(steps.stopped().size(), "partition"), partition_label(first),
                    partition_argument(first))};
  }
  if (blocked.empty()) return runner.deleted();
  return Error{ErrorCode::kLeaderNotAvailable,
               fmt::format("{} without a leader could not be moved, such as {}; start a broker with a replica, or see "
                           "docs/log-directories.md#a-partition-without-a-leader",
                           count_text(blocked.size(), "partition"), partition_label(blocked.front().partition->id))};
}

Error cancel_moves(client::Admin& admin, const ClusterState& cluster, std::span<const Move> moves) {
  const ReplicaLocations locations(cluster);
  DirectoryRequests directories;
  PartitionList batch;
  Error failure;
  // The last error ends the command, and the earlier ones may name remedies too.
  auto note = [&](const Error& error) {
    if (error && failure) report(failure.message());
    if (error) failure = error;
  };
  for (const Move& move : moves) {
    const client::TopicPartition& id = move.partition->id;
    for (const auto& [broker, path] : move.log_dirs) directories[broker][id] = locations.of(id, broker).path;
    if (move.partition->reassigning()) batch.push_back(move.partition);
    if (batch.size() < kPartitionsPerRequest && &move != &moves.back()) continue;
    note(revert_moves(admin, cluster, std::exchange(batch, {})));
  }
  note(request_directories(admin, directories));
  note(remove_idle_throttles(admin));
  note(remove_stale_markers(admin));
  return failure;
}

}  // namespace pelton::cli
