#include "tests/sim/client/share_consumer.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <ranges>
#include <vector>

#include "tests/sim/client/records.h"

namespace pelton::sim {

using proto::ErrorCode;

namespace {

constexpr int16_t kVersionWithRenew = 2;
constexpr int32_t kClosingEpoch = -1;
constexpr size_t kMaxFormerlyHeld = 50;

// Adds an entry for the partition. The partitions of a topic must be added one after the other.
template <class Topic, class Entry>
void add_share_entry(std::vector<Topic>& topics, Uuid topic_id, const Entry& entry, proto::Arena& arena) {
  if (topics.empty() || topics.back().topic_id != topic_id) topics.push_back({.topic_id = topic_id});
  std::span<Entry> entries = arena.array<Entry>(topics.back().partitions.size() + 1);
  std::ranges::copy(topics.back().partitions, entries.begin());
  entries.back() = entry;
  topics.back().partitions = entries;
}

bool has_renewal(const std::map<SharePartition, std::map<int64_t, Acknowledgement>>& acknowledgements) {
  return std::ranges::any_of(acknowledgements, [](const auto& entry) {
    return std::ranges::count(std::views::values(entry.second), Acknowledgement::kRenew) > 0;
  });
}

}  // namespace

ShareConsumer::ShareConsumer(Context& context, const ShareMember& member, ShareTopics& topics, LeaderTerm leader_term,
                             bool loses_accepts)
    : Client(context, member.name() + "-fetcher"),
      member_(member),
      topics_(topics),
      shares_(context.model.shares()),
      leader_term_(std::move(leader_term)),
      loses_accepts_(loses_accepts) {}

// ---------------------------------------------------------------- sessions

void ShareConsumer::work() {
  topics_.refresh(link_, member_.group(), [this] { open_session(); });
}

void ShareConsumer::lost() {
  if (in_flight_ && in_flight_->fetches) {
    for (const SharePartition& partition : in_session_) shares_.lost_fetch(partition, in_flight_->sent_ns);
  }
  in_flight_.reset();
  forget_locks();
}

void ShareConsumer::forget_locks() {
  for (const auto& [partition, offsets] : held_) {
    for (const auto& [offset, is_record] : offsets) {
      if (is_record) formerly_held_.emplace_back(partition, offset);
    }
  }
  held_.clear();
}

void ShareConsumer::open_session() {
  std::vector<SharePartition> candidates = topics_.partitions(member_.group());
  std::erase_if(candidates, [this](const SharePartition& partition) {
    return !member_.is_assigned(partition) || topics_.leader_port(partition) == 0;
  });
  if (candidates.empty()) return later(200 * kMilli, [this] { work(); });
  go_to_port(topics_.leader_port(candidates[world_.below(candidates.size())]));
  session_ = shares_.open_session();
  member_id_ = member_.id();
  session_epoch_ = 0;
  version_ = world_.chance(0.8) ? kVersionWithRenew : int16_t{1};
  requests_left_ = world_.between(2, context_.routes != nullptr ? 10 : 50);
  ignores_assignment_ = context_.producing && world_.chance(0.5);
  in_session_.clear();
  failed_.clear();
  fetch({});
}

std::set<SharePartition> ShareConsumer::wanted_partitions() const {
  std::set<SharePartition> wanted;
  for (const SharePartition& partition : topics_.partitions(member_.group())) {
    bool is_here = context_.routes == nullptr || topics_.leader_port(partition) == link_.port();
    bool may_fetch = member_.is_assigned(partition) || (ignores_assignment_ && shares_.has_delivered(partition));
    if (is_here && may_fetch && !failed_.contains(partition)) wanted.insert(partition);
  }
  return wanted;
}

void ShareConsumer::act() {
  if (--requests_left_ == 0 || member_id_ != member_.id() || wanted_partitions().empty()) {
    return acknowledge(draw_acknowledgements(false), true);
  }
  if (context_.producing && world_.chance(0.02)) {
    world_.count(Fault::kDroppedShareSession);
    if (world_.chance(0.5)) fetch(draw_acknowledgements(false));
    return later(world_.below(5 * kMilli), [this] { restart(); });
  }
  bool stale = context_.producing && world_.chance(0.08);
  Acknowledgements acknowledgements =
      stale ? draw_stale_acknowledgement() : draw_acknowledgements(version_ >= kVersionWithRenew && world_.chance(0.3));
  if (!acknowledgements.empty() && world_.chance(0.3)) return acknowledge(std::move(acknowledgements), false);
  fetch(std::move(acknowledgements));
}

// ---------------------------------------------------------------- acknowledgements

Acknowledgement ShareConsumer::draw_type(int64_t offset, bool may_renew) {
  if (!context_.producing) return Acknowledgement::kAccept;
  // No member can process these records, so they reach the delivery limit.
  if (offset % 61 == 7) return Acknowledgement::kRelease;
  uint64_t choice = world_.below(100);
  if (choice < 4) return Acknowledgement::kRelease;
  if (choice < 7) return Acknowledgement::kReject;
  return choice < 20 && may_renew ? Acknowledgement::kRenew : Acknowledgement::kAccept;
}

ShareConsumer::Acknowledgements ShareConsumer::draw_acknowledgements(bool may_renew) {
  Acknowledgements drawn;
  for (auto& [partition, offsets] : held_) {
    bool keeps_some = context_.producing && world_.chance(0.15);
    for (auto at = offsets.begin(); at != offsets.end();) {
      auto [offset, is_record] = *at++;
      if (keeps_some && world_.chance(0.3)) continue;
      Acknowledgement type = is_record ? draw_type(offset, may_renew) : Acknowledgement::kGap;
      drawn[partition][offset] = type;
      if (type == Acknowledgement::kRenew) continue;
      if (is_record && type != Acknowledgement::kAccept) formerly_held_.emplace_back(partition, offset);
      offsets.erase(offset);
    }
  }
  return drawn;
}

ShareConsumer::Acknowledgements ShareConsumer::draw_stale_acknowledgement() {
  while (formerly_held_.size() > kMaxFormerlyHeld) formerly_held_.pop_front();
  if (formerly_held_.empty()) return {};
  const auto& [partition, offset] =
      world_.chance(0.5) ? formerly_held_.back() : formerly_held_[world_.below(formerly_held_.size())];
  if (!in_session_.contains(partition)) return {};
  held_[partition].erase(offset);
  return {{partition, {{offset, static_cast<Acknowledgement>(world_.between(1, 3))}}}};
}

// Each run of consecutive offsets becomes one batch, which has a single type if all its offsets agree.
template <class Batch>
std::span<Batch> ShareConsumer::to_batches(const std::map<int64_t, Acknowledgement>& types, proto::Arena& arena) {
  std::span<Batch> batches = arena.array<Batch>(types.size());
  std::span<int8_t> codes = arena.array<int8_t>(types.size());
  size_t count = 0;
  for (size_t used = 0; const auto& [offset, type] : types) {
    bool is_lost = loses_accepts_ && type == Acknowledgement::kAccept;
    codes[used++] = static_cast<int8_t>(is_lost ? Acknowledgement::kRelease : type);
    if (count == 0 || batches[count - 1].last_offset + 1 != offset) batches[count++].first_offset = offset;
    Batch& batch = batches[count - 1];
    batch.last_offset = offset;
    batch.acknowledge_types = codes.first(used).last(static_cast<size_t>(offset - batch.first_offset + 1));
  }
  for (Batch& batch : batches.first(count)) {
    std::span<int8_t>& own = batch.acknowledge_types;
    if (std::ranges::count(own, own.front()) == std::ssize(own)) own = own.first(1);
  }
  return batches.first(count);
}

// ---------------------------------------------------------------- requests

void ShareConsumer::fetch(Acknowledgements acknowledgements) {
  using Request = proto::ShareFetchRequest;
  bool renews = has_renewal(acknowledgements);
  std::set<SharePartition> next = renews ? in_session_ : wanted_partitions();
  for (const auto& [partition, types] : acknowledgements) next.insert(partition);
  proto::Arena arena(SIZE_MAX);
  std::vector<Request::FetchTopic> topics;
  for (const SharePartition& partition : next) {
    Request::FetchPartition entry{.partition_index = partition.index};
    if (auto found = acknowledgements.find(partition); found != acknowledgements.end()) {
      entry.acknowledgement_batches = to_batches<Request::AcknowledgementBatch>(found->second, arena);
    } else if (in_session_.contains(partition)) {
      continue;
    }
    add_share_entry(topics, partition.topic_id, entry, arena);
  }
  std::vector<Request::ForgottenTopic> forgotten;
  for (const SharePartition& partition : in_session_) {
    if (!next.contains(partition)) add_share_entry(forgotten, partition.topic_id, partition.index, arena);
  }
  in_session_ = std::move(next);
  Request request{.max_bytes = 0, .is_renew_ack = renews, .topics = topics, .forgotten_topics_data = forgotten};
  if (!renews) {
    request.max_wait_ms = static_cast<int32_t>(world_.between(0, 400));
    request.min_bytes = world_.chance(0.8) ? 1 : static_cast<int32_t>(world_.below(20'000));
    request.max_bytes = world_.chance(0.7) ? 1 << 20 : static_cast<int32_t>(world_.between(1, 30'000));
    request.max_records = world_.chance(0.5) ? 500 : static_cast<int32_t>(world_.between(1, 30));
    request.batch_size = static_cast<int32_t>(world_.between(1, static_cast<uint64_t>(request.max_records)));
    request.share_acquire_mode = version_ >= kVersionWithRenew && world_.chance(0.5) ? 1 : 0;
  }
  send<proto::ShareFetchResponse>(request, {.acknowledgements = std::move(acknowledgements),
                                            .record_limit = request.share_acquire_mode == 1 ? request.max_records : 0,
                                            .fetches = !renews});
}

void ShareConsumer::acknowledge(Acknowledgements acknowledgements, bool closes) {
  using Request = proto::ShareAcknowledgeRequest;
  proto::Arena arena(SIZE_MAX);
  std::vector<Request::AcknowledgeTopic> topics;
  for (const auto& [partition, types] : acknowledgements) {
    Request::AcknowledgePartition entry{partition.index, to_batches<Request::AcknowledgementBatch>(types, arena)};
    add_share_entry(topics, partition.topic_id, entry, arena);
  }
  Request request{.is_renew_ack = has_renewal(acknowledgements), .topics = topics};
  send<proto::ShareAcknowledgeResponse>(request, {.acknowledgements = std::move(acknowledgements), .closes = closes});
}

template <class Response, class Request>
void ShareConsumer::send(Request& request, InFlight in_flight) {
  request.group_id = member_.group().id;
  request.member_id = member_id_;
  request.share_session_epoch = in_flight.closes ? kClosingEpoch : session_epoch_++;
  in_flight.sent_ns = world_.now_ns();
  for (const SharePartition& partition : in_session_)
    in_flight.terms[partition] = leader_term_(link_.port(), partition);
  for (const auto& [partition, types] : in_flight.acknowledgements) {
    in_flight.terms[partition] = leader_term_(link_.port(), partition);
    for (const auto& [offset, type] : types) {
      note(partition, fmt::format("sends type {} for offset {}", static_cast<int>(type), offset));
      shares_.acknowledging(partition, offset, type, session_);
    }
  }
  in_flight_ = std::move(in_flight);
  auto decode = [this](proto::WireReader& in) {
    Response response;
    if (link_.decode(in, version_, response)) on_response(response);
  };
  link_.call(request, version_, decode, kShareRequestTimeoutNs);
}

// ---------------------------------------------------------------- responses

template <class Response>
void ShareConsumer::on_response(const Response& response) {
  InFlight sent = *std::exchange(in_flight_, std::nullopt);
  if (response.error_code != 0) {
    // A late request of an earlier connection may have replaced the session.
    auto error = static_cast<ErrorCode>(response.error_code);
    if (error == ErrorCode::kShareSessionNotFound || error == ErrorCode::kInvalidShareSessionEpoch) return restart();
    return bug(fmt::format("the share session gets the unexpected error {}", response.error_code));
  }
  shares_.session_worked(session_, sent.sent_ns);
  for (const auto& topic : response.responses) {
    for (const auto& data : topic.partitions) {
      auto requested =
          sent.terms.find({.group = &member_.group(), .topic_id = topic.topic_id, .index = data.partition_index});
      if (requested == sent.terms.end()) return bug("the response has a partition that is not in the session");
      on_partition(sent, requested->first, data);
    }
  }
  if (!sent.acknowledgements.empty()) return bug("the response lacks the result of an acknowledgement");
  if (sent.record_limit > 0 && sent.acquired > sent.record_limit) {
    return bug(fmt::format("{} records are acquired with a record limit of {}", sent.acquired, sent.record_limit));
  }
  if (sent.closes) {
    forget_locks();
    return later(failed_.empty() ? kMilli : 100 * kMilli, [this] { work(); });
  }
  if (context_.producing && sent.acquired > 0 && world_.chance(0.03)) {
    world_.count(Fault::kExpiredLock);
    // The acknowledgements arrive shortly before or after the locks expire.
    auto lock_ns = static_cast<uint64_t>(member_.group().lock_ms) * kMilli;
    return later(lock_ns - 10 * kMilli + world_.latency(10 * kMilli, 500 * kMilli), [this] { act(); });
  }
  later(world_.below(context_.producing ? 120 * kMilli : 10 * kMilli), [this] { act(); });
}

ShareModel::Request ShareConsumer::describe(const InFlight& sent, const SharePartition& partition) const {
  uint64_t term = leader_term_(link_.port(), partition);
  return {.session = session_, .sent_ns = sent.sent_ns, .term = term == sent.terms.at(partition) ? term : 0};
}

void ShareConsumer::on_partition(InFlight& sent, const SharePartition& partition,
                                 const proto::ShareFetchResponse::PartitionData& data) {
  on_acknowledged(sent, partition, data.acknowledge_error_code);
  // As in Apache Kafka, a leader that has not yet seen the deletion of its topic fails to load the deleted state.
  // A deposed leader can also be the deposed share coordinator, whose copy lacks the initialization of the state.
  const bool may_lack_state = describe(sent, partition).term == 0;
  if (may_lack_state && data.error_code == wire(ErrorCode::kUnknownServerError)) {
    failed_.insert(partition);
  } else if (data.error_code != 0) {
    on_error("ShareFetch", partition, data.error_code);
  }
  auto records = read_records(data.records.bytes);
  if (!records) return bug(records.error());
  ShareModel::Request request = describe(sent, partition);
  for (const auto& range : data.acquired_records) {
    note(partition, fmt::format("acquires {} to {}, delivery {}, term {}", range.first_offset, range.last_offset,
                                range.delivery_count, request.term));
    for (int64_t offset = range.first_offset; offset <= range.last_offset; ++offset) {
      auto found = std::ranges::lower_bound(*records, offset, {}, &LogRecord::offset);
      const LogRecord* record = found != records->end() && found->offset == offset ? &*found : nullptr;
      shares_.delivered(partition, offset, range.delivery_count, record, request);
      bool is_record = record != nullptr && !record->control;
      held_[partition][offset] = is_record;
      if (is_record) ++sent.acquired;
    }
  }
}

void ShareConsumer::on_partition(InFlight& sent, const SharePartition& partition,
                                 const proto::ShareAcknowledgeResponse::PartitionData& data) {
  on_acknowledged(sent, partition, data.error_code);
}

void ShareConsumer::on_acknowledged(InFlight& sent, const SharePartition& partition, int16_t code) {
  auto entry = sent.acknowledgements.extract(partition);
  if (entry.empty()) return;
  note(partition, fmt::format("gets result {} for its acknowledgements", code));
  ShareModel::Request request = describe(sent, partition);
  if (code == 0) {
    for (const auto& [offset, type] : entry.mapped()) shares_.confirmed(partition, offset, type, request);
    return;
  }
  // The broker has no state for offsets that it has not delivered since it became the leader.
  if (code == wire(ErrorCode::kInvalidRecordState) || code == wire(ErrorCode::kInvalidRequest)) {
    return shares_.refused(partition, entry.mapped(), request);
  }
  on_error("an acknowledgement", partition, code);
}

// These errors depend on the share coordinator too, so the client cannot tell whether the current faults justify them.
void ShareConsumer::on_error(const char* what, const SharePartition& partition, int16_t code) {
  note(partition, fmt::format("gets error {} for {}", code, what));
  failed_.insert(partition);
  auto error = static_cast<ErrorCode>(code);
  if (proto::retriable(error) || error == ErrorCode::kFencedStateEpoch) return;
  bug(fmt::format("{} for {} gets the unexpected error {}", what, partition.to_string(), code));
}

void ShareConsumer::note(const SharePartition& partition, const std::string& what) const {
  if (!world_.prints_trace()) return;
  fmt::print("{:12.6f} {}: {} at port {} {}\n", static_cast<double>(world_.now_ns()) / 1e9, partition.to_string(),
             member_id_, link_.port(), what);
}

}  // namespace pelton::sim
