// The base of the consumer, share or streams groups of one partition of __consumer_offsets. It replays their records,
// runs their timeouts, stores their targets, and has the steps that their heartbeats share.
//
// The group coordinator owns it, on one shard. Every step writes its records and replays them before it returns, so
// the next step sees the new state. The caller responds when the group's records are committed. The log is a valid
// state after each step, so a crash between two steps is harmless.
//
// While the partition rejects writes, a target or a resolved regular expression that a worker thread finishes is
// dropped, because all heartbeats of its group would wait for the records. A later heartbeat computes it again.
#pragma once

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "broker/coordinator/group_type/group_map.h"
#include "broker/coordinator/group_type/group_protocol.h"
#include "broker/coordinator/modern/decoded_record.h"
#include "broker/coordinator/modern/group.h"
#include "broker/coordinator/modern/metadata_hash.h"
#include "broker/coordinator/modern/records.h"
#include "broker/coordinator/modern/target_job.h"
#include "reactor/base/check.h"
#include "reactor/base/duration.h"
#include "reactor/base/log.h"
#include "reactor/base/printable.h"

namespace pelton::broker::modern {

inline constexpr uint64_t kOversizedRetryNs = ns_of_ms(10'000);

template <class Traits>
class ModernProtocol : public group::GroupProtocol, public Listener<Traits> {
 public:
  using Group = typename Traits::Group;
  using Member = typename Traits::Member;

  Group* find(std::string_view group_id) const { return group::group_cast<Group>(groups_.find(group_id)); }
  auto all() const { return groups_.all<Group>(); }
  // Returns false if the partition has had no group of this type since its load began.
  bool has_had_groups() const { return has_had_groups_; }

  // Returns the error for a group id that find() does not know.
  Status group_not_found(std::string_view group_id) const {
    const std::string problem =
        groups_.find(group_id) != nullptr ? fmt::format("is not a {} group", type_name()) : "not found";
    return {proto::ErrorCode::kGroupIdNotFound, fmt::format("Group {:.256} {}.", group_id, problem)};
  }

  // Returns GROUP_MAX_SIZE_REACHED if the member is new and the group is full.
  Status check_size(const Group& group, std::string_view member_id, std::optional<std::string_view> instance_id) const {
    if (std::cmp_less(group.member_count(), max_size()) || group.find(member_id) != nullptr) return {};
    if (instance_id && group.find_static(*instance_id) != nullptr) return {};
    return {proto::ErrorCode::kGroupMaxSizeReached,
            fmt::format("The {} group has reached its maximum capacity of {} members.", type_name(), max_size())};
  }

  void start_timeout(Member& member, Timeout timeout, int32_t delay_ms) {
    environment_.timers().start(member.timer(timeout), environment_.now_ns() + ns_of_ms(std::max(delay_ms, 0)));
  }
  void cancel_timeout(Member& member, Timeout timeout) { environment_.timers().cancel(member.timer(timeout)); }

  // --- group::GroupProtocol ---
  void unloaded(proto::ErrorCode) override { groups_by_topic_.clear(); }
  void topics_changed(const TopicChanges& changes) override {
    for (const TopicInfo* topic : changes.changed) topic_hashes_.forget(topic->name);
    for (const TopicInfo* topic : changes.removed) topic_hashes_.forget(topic->name);
    if (!has_had_groups_) return;
    groups_by_topic_.for_each_affected(changes, [](Group& group) { group.transient.hash_is_stale = true; });
  }

  // --- Listener ---
  void topic_use_changed(Group& group, std::string_view topic, bool used) override {
    groups_by_topic_.set(topic, group, used);
    if (!used) topic_hashes_.forget(topic);
  }

  void timed_out(Member& member, Timeout timeout) override {
    // A removal that cannot be committed would make the other members' heartbeats wait for it.
    constexpr int32_t kRetryMs = 1'000;
    if (!accepts_writes()) return start_timeout(member, timeout, kRetryMs);
    const std::string_view reason = timeout == Timeout::kSession       ? "session_timeout"
                                    : timeout == Timeout::kClassicSync ? "sync_timeout"
                                                                       : "rebalance_timeout";
    group::log_member_timed_out(member.group.id(), member.cause(reason));
    remove_member(member, reason);
  }

 protected:
  // All arguments outlive it.
  ModernProtocol(coordinator::Environment& environment, coordinator::RecordWriter& writer, MemoryGauge& memory,
                 group::GroupMap& groups)
      : environment_(environment), writer_(writer), memory_(memory), groups_(groups) {}
  ~ModernProtocol() = default;

  // --- The parts that each type provides ---
  virtual int32_t max_size() const = 0;
  virtual std::string_view assignor_name(const Group& group) const = 0;
  // Removes the member and raises the group epoch. It may destroy the group.
  virtual void remove_member(Member& member, std::string_view reason) = 0;
  virtual void target_stored(Group&) {}

  // --- The steps of a heartbeat ---

  // Returns the metadata hash of these sorted topics.
  int64_t hash_of(std::span<const std::string_view> topics) const {
    return topic_hashes_.group_hash(this->catalog(), topics);
  }

  // Returns the member that has sent a heartbeat.
  template <class Request>
  std::expected<Member*, Status> find_sender(const Request& request) const {
    using proto::ErrorCode;
    auto fail = [](ErrorCode error, std::string message) { return std::unexpected(Status{error, std::move(message)}); };
    const Group* group = find(request.group_id);
    if (group == nullptr) return std::unexpected(group_not_found(request.group_id));
    if (!request.instance_id) {
      if (Member* member = group->find(request.member_id)) return member;
      return fail(ErrorCode::kUnknownMemberId,
                  fmt::format("Member {:.256} is not a member of group {:.256}.", request.member_id, request.group_id));
    }
    Member* member = group->find_static(*request.instance_id);
    if (member == nullptr)
      return fail(ErrorCode::kUnknownMemberId, fmt::format("Instance id {:.256} is unknown.", *request.instance_id));
    if (member->id == request.member_id) return member;
    return fail(ErrorCode::kFencedInstanceId,
                fmt::format("Static member {:.256} with instance id {:.256} was fenced by member {:.256}.",
                            request.member_id, *request.instance_id, member->id));
  }

  // Runs the job and stores its targets. A large job runs on a worker thread and takes effect later. If the worker pool
  // is full, the next heartbeat tries again.
  void compute_target(Group& group, const std::shared_ptr<TargetJob<Traits>>& job, bool may_offload) {
    if (may_offload && job->is_large()) {
      group.transient.assigning = offload(group, job, [this, &group, job] { store_target_in_steps(group, job); });
      return;
    }
    job->run();
    TargetProgress progress;
    store_target(group, *job, progress, nullptr);
  }

  // Stores the next assignment of a member that revokes, and starts or cancels its rebalance timeout.
  Status store_assignment(Member& member, const typename Traits::Current& next) {
    RecordBuffer records;
    add_current_assignment(records, member.group.id(), member.id, next);
    if (!write(records)) return records_too_large();
    if (!next.is_revoking()) {
      cancel_timeout(member, Timeout::kRebalance);
    } else if (!member.is_classic()) {
      start_timeout(member, Timeout::kRebalance, member.metadata.rebalance_timeout_ms);
    }
    note_progress(member.group);
    return {};
  }

  // Destroys the member. `records` holds the group's new epoch, which goes first, so that a crash between two batches
  // still causes a rebalance.
  void write_removal(RecordBuffer& records, Member& member, int32_t epoch, std::string_view reason) {
    Group& group = member.group;
    note_rebalance(group, epoch, member.cause(reason));
    CommonRecords<Traits>::add_member_tombstones(records, group.id(), member.id);
    // An empty group needs no assignment, and its next member does not wait for the assignment interval.
    if (group.member_count() == 1) CommonRecords<Traits>::add_target_epoch(records, group.id(), epoch, 0);
    writer_.write_each(records);
    note_progress(group);
  }

  // Logs that the group gets the new epoch `epoch`.
  void note_rebalance(Group& group, int32_t epoch, const group::RebalanceCause& cause) {
    if (!group.transient.rebalance_began_ns) group.transient.rebalance_began_ns = environment_.now_ns();
    group::log_rebalance_started({group.id(), type_name(), epoch}, cause);
  }

  // Logs the completion of a rebalance once.
  void note_progress(Group& group) {
    std::optional<uint64_t>& began_ns = group.transient.rebalance_began_ns;
    if (!began_ns || !group.rebalance_is_complete()) return;
    group::log_rebalance_completed({group.id(), type_name(), group.epoch(), group.member_count()}, assignor_name(group),
                                   environment_.now_ns() - *began_ns);
    began_ns.reset();
  }

  // Runs job->run() on a worker thread, and then store() on the shard if the group still exists. While a group exists,
  // so does this object. Returns false if the worker pool is full.
  template <class Job, class Store>
  bool offload(Group& group, const std::shared_ptr<Job>& job, Store store) {
    std::optional<Lifetime>& lifetime = group.transient.lifetime;
    if (!lifetime) lifetime.emplace();
    return environment_.offload([job] { job->run(); }, lifetime->guard(std::move(store)));
  }

  // --- Records ---
  bool accepts_writes() const { return writer_.write_error() == proto::ErrorCode::kNone; }

  // Writes and replays the records as one batch. Returns false, and changes nothing, if they are too large.
  bool write(const RecordBuffer& records) {
    if (records.empty()) return true;
    const uint64_t before = replayed_records_;
    coordinator::Continuation* no_continuation = nullptr;
    writer_.write(records, coordinator::Replay::kYes, no_continuation);
    return replayed_records_ != before;
  }

  // Replays the record with the function whose key has its type. The function gets a null value for a tombstone.
  template <class... Apply>
  bool replay_with(const coordinator::ReplayedRecord& record, int16_t type, Apply... apply) {
    return (replay_as(record, type, apply) || ...);
  }

  static void apply_target_epoch(Group& group, const typename Traits::TargetEpochKey&,
                                 const typename Traits::TargetEpochValue* value) {
    if (value == nullptr) return group.set_target_epoch(-1, 0);
    group.set_target_epoch(value->assignment_epoch, value->assignment_timestamp);
  }

  coordinator::Environment& environment_;
  coordinator::RecordWriter& writer_;
  MemoryGauge& memory_;
  group::GroupMap& groups_;

 private:
  using Target = typename Traits::Target;

  struct TargetProgress {
    size_t next = 0;         // It is an index into the job's targets.
    bool oversized = false;  // The target of a member did not fit into a batch.
  };

  static std::string_view type_name() { return group::to_string(Traits::kType); }

  // Compaction can remove any earlier record of a group, so a value creates the group and member that it names, and a
  // tombstone of something unknown is ignored.
  template <class Key, class Value>
  bool replay_as(const coordinator::ReplayedRecord& record, int16_t type,
                 void (*apply)(Group&, const Key&, const Value*)) {
    if (type != Key::kRecordType) return false;
    const DecodedRecord<Key, Value> decoded(record);
    if (!decoded.valid) return false;
    ++replayed_records_;
    if (record.value) {
      apply(find_or_add(decoded.key.group_id), decoded.key, &decoded.value);
    } else if (Group* group = find(decoded.key.group_id)) {
      apply(*group, decoded.key, nullptr);
      if (std::is_same_v<Key, typename Traits::GroupKey>) groups_.erase(decoded.key.group_id);
    }
    return true;
  }

  Group& find_or_add(std::string_view group_id) {
    if (Group* found = find(group_id)) return *found;
    groups_.erase(group_id);  // A group of another type may have the id.
    const bool added = groups_.add(std::make_unique<Group>(std::string(group_id), *this, memory_));
    CHECK(added);
    has_had_groups_ = true;
    return *find(group_id);
  }

  // A null pointer is an empty target.
  static bool same_target(const Target* left, const Target* right) {
    if (left == right) return true;
    if (left != nullptr && right != nullptr) return *left == *right;
    return *(left != nullptr ? left : right) == Target{};
  }

  // The group's requests wait meanwhile, so none of them sees a part of the target.
  void store_target_in_steps(Group& group, const std::shared_ptr<TargetJob<Traits>>& job) {
    const Lifetime& lifetime = *group.transient.lifetime;
    group::GroupTasks& tasks = groups_.tasks();
    if (tasks.has_task(group.id())) {
      auto retry = lifetime.guard([this, &group, job](proto::ErrorCode error) {
        if (error == proto::ErrorCode::kNone) store_target_in_steps(group, job);
      });
      return tasks.wait(environment_.budget(), group.id(), coordinator::continue_with(std::move(retry)));
    }
    auto store = lifetime.guard([this, &group, job, progress = TargetProgress()](WorkStep& step, bool& done) mutable {
      done = store_target(group, *job, progress, &step);
    });
    tasks.run(environment_.budget(), group.id(), [store = std::move(store)](WorkStep& step) mutable {
      bool done = true;  // A group that is gone needs no target.
      store(step, done);
      return done;
    });
  }

  // Writes the targets that differ from the stored ones. Returns false if `step`, which may be null, must yield.
  bool write_member_targets(Group& group, TargetJob<Traits>& job, TargetProgress& progress, WorkStep* step) {
    constexpr size_t kMemberCost = 4;
    constexpr size_t kBytesPerUnit = 32;
    RecordBuffer records;
    for (; progress.next < job.targets.size(); ++progress.next) {
      if (step != nullptr && step->must_yield(kMemberCost)) return false;
      const auto& [id, instance_id] = job.assignees[progress.next];
      const std::shared_ptr<const Target> target = std::move(job.targets[progress.next]);
      // The replacement of a static member takes over its target, possibly without a new group epoch.
      const Member* member = group.find(id);
      if (member == nullptr && instance_id) member = group.find_static(*instance_id);
      if (member == nullptr) continue;
      auto stored = group.targets().find(member->id);
      if (stored != group.targets().end() && same_target(stored->second.get(), target.get())) continue;
      records.clear();
      Traits::add_member_target(records, group.id(), member->id, target.get());
      if (!writer_.write_each(records)) progress.oversized = true;
      if (step != nullptr) step->add_cost(records.payload_bytes() / kBytesPerUnit);
    }
    return true;
  }

  // Members may have come and gone during the computation. The result is still a valid target for its epoch, and the
  // group epoch is then ahead of it, so a group with constant changes keeps making progress. Returns true at the end.
  bool store_target(Group& group, TargetJob<Traits>& job, TargetProgress& progress, WorkStep* step) {
    // A target that cannot be committed would make all heartbeats wait for it, so a usable one stays.
    const bool keeps_target = progress.next == 0 && !accepts_writes() && group.target_epoch() >= Group::kInitialEpoch;
    const bool wanted = !keeps_target && group.target_epoch() < job.epoch;
    if (wanted && !write_member_targets(group, job, progress, step)) return false;
    group.transient.assigning = false;
    if (!wanted) return true;
    // The records may need several batches. The epoch goes last, so the target is computed again after a crash.
    if (progress.oversized) {
      log_warn("The assignment of a member of {} group {} exceeds max.message.bytes of __consumer_offsets", type_name(),
               printable(group.id()));
      group.transient.assign_after_ns = environment_.now_ns() + kOversizedRetryNs;
      return true;
    }
    RecordBuffer records;
    CommonRecords<Traits>::add_target_epoch(records, group.id(), job.epoch, environment_.wall_ms());
    write(records);
    target_stored(group);
    return true;
  }

  TopicIndex<Group> groups_by_topic_;
  mutable TopicHashes topic_hashes_;
  uint64_t replayed_records_ = 0;
  bool has_had_groups_ = false;
};

}  // namespace pelton::broker::modern
