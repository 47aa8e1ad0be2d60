#include "broker/server/main/local_transaction_channel.h"

#include <algorithm>
#include <utility>

#include "broker/api/services/services.h"
#include "broker/coordinator/group/group_shard.h"
#include "broker/coordinator/runtime/java_string.h"
#include "broker/coordinator/transaction/transaction_shard.h"
#include "broker/core/metadata/well_known.h"
#include "broker/core/request/controller_client.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/data/produce/produce_shard.h"
#include "broker/replica/partition/log_opener.h"
#include "broker/replica/partition/partition_set.h"

namespace pelton::broker {

using proto::ErrorCode;

struct LocalTransactionChannel::Call : ListHook<LocalTransactionChannel> {
  virtual ~Call() = default;
  // Runs on the target shard, and leads to channel.reply() there.
  virtual void serve(LocalTransactionChannel& channel) = 0;
  // Runs on the origin shard.
  virtual void complete() = 0;

  void deliver(Shard& shard) {
    if (!served)
      return serve(static_cast<LocalTransactionChannel&>(shard.context<BrokerShard>().services->transaction_channel));
    std::unique_ptr<Call> self(this);
    complete();
  }

  ShardId origin = 0;
  bool served = false;
  Message message = Message::bind<&Call::deliver>(this);
};

struct LocalTransactionChannel::AddCall final : Call {
  void serve(LocalTransactionChannel& channel) override {
    if (error != ErrorCode::kNone) return channel.reply(*this);
    channel.here_.services->transactions.add_partition(std::move(add), [this, &channel](ErrorCode result) {
      if (channel.closed_) return;
      error = result;
      channel.reply(*this);
    });
  }
  void complete() override { done(error); }

  coordinator::AddPartition add;
  coordinator::ErrorCallback done;
  ErrorCode error = ErrorCode::kNone;
};

// The markers of one write_markers() call that go to one shard.
struct LocalTransactionChannel::MarkersCall final : Call {
  struct Target {
    Uuid topic_id;
    int32_t index;
    size_t position;  // In Results::errors.
    ErrorCode error = ErrorCode::kNone;
  };
  // Only the origin shard touches the results.
  struct Results {
    std::vector<ErrorCode> errors;
    size_t pending_calls = 0;
    MarkersCallback done;
  };

  void serve(LocalTransactionChannel& channel) override {
    pending = targets.size() + 1;  // One more holds the call here until every marker has been started.
    for (Target& target : targets) {
      write_local_marker(channel.here_, target.topic_id, target.index, marker,
                         [this, &channel, &target](ErrorCode error) {
                           if (channel.closed_) return;
                           target.error = error;
                           if (--pending == 0) channel.reply(*this);
                         });
    }
    if (--pending == 0) channel.reply(*this);
  }
  void complete() override {
    for (const Target& target : targets) results->errors[target.position] = target.error;
    if (--results->pending_calls == 0) results->done(std::move(results->errors));
  }

  coordinator::Marker marker;
  std::vector<Target> targets;
  size_t pending = 0;
  std::shared_ptr<Results> results;
};

// The call visits one shard after the other.
struct LocalTransactionChannel::StatusCall final : Call {
  void serve(LocalTransactionChannel& channel) override {
    Shard& shard = channel.here_.shard;
    error = channel.here_.services->transactions.find_transactions(producer_ids, found);
    if (error != ErrorCode::kNone || shard.id() + 1 == shard.count()) return channel.reply(*this);
    shard.send(static_cast<ShardId>(shard.id() + 1), message);
  }
  void complete() override { done(error, std::move(found)); }

  std::vector<int64_t> producer_ids;
  StatusCallback done;
  ErrorCode error = ErrorCode::kNone;
  std::vector<coordinator::TransactionStatus> found;
};

struct LocalTransactionChannel::ProducerIdCall final : Call {
  void serve(LocalTransactionChannel& channel) override {
    server = &channel;
    waiter.owner = this;
    waiter.ready = [](void* owner, ErrorCode result, int64_t id) {
      auto& call = *static_cast<ProducerIdCall*>(owner);
      call.error = result;
      call.producer_id = id;
      call.server->reply(call);
    };
    channel.here_.services->controller.next_producer_id(waiter);
  }
  void complete() override { done(error, producer_id); }

  ProducerIdCallback done;
  LocalTransactionChannel* server = nullptr;
  ProducerIdWaiter waiter;
  ErrorCode error = ErrorCode::kNone;
  int64_t producer_id = -1;
};

LocalTransactionChannel::LocalTransactionChannel(BrokerShard& here) : here_(here) {}

LocalTransactionChannel::~LocalTransactionChannel() { calls_.clear_and_dispose(std::default_delete<Call>()); }

void LocalTransactionChannel::send(ShardId to, std::unique_ptr<Call> call) {
  if (closed_) return;
  call->origin = here_.shard.id();
  calls_.push_back(*call.release());
  here_.shard.send(to, calls_.back().message);
}

void LocalTransactionChannel::reply(Call& call) {
  call.served = true;
  here_.shard.send(call.origin, call.message);
}

void LocalTransactionChannel::add_partition(coordinator::AddPartition call, coordinator::ErrorCallback done) {
  auto sent = std::make_unique<AddCall>();
  ShardId to = here_.shard.id();
  const TopicInfo* topic = here_.catalog->find(kTransactionsTopic);
  if (topic == nullptr || topic->partitions.empty()) {
    sent->error = ErrorCode::kCoordinatorNotAvailable;
  } else {
    int32_t index = coordinator_partition_of(call.transactional_id, static_cast<int32_t>(topic->partitions.size()));
    to = topic->partition(index)->shard;
  }
  sent->add = std::move(call);
  sent->done = std::move(done);
  send(to, std::move(sent));
}

void LocalTransactionChannel::write_markers(const coordinator::Marker& marker,
                                            std::vector<coordinator::TransactionPartition> partitions,
                                            MarkersCallback done) {
  auto results = std::make_shared<MarkersCall::Results>();
  results->errors.assign(partitions.size(), ErrorCode::kUnknownTopicOrPartition);
  results->done = std::move(done);
  std::vector<std::unique_ptr<MarkersCall>> by_shard(here_.shard.count());
  auto call_to = [&](ShardId shard) -> MarkersCall& {
    if (by_shard[shard] == nullptr) {
      by_shard[shard] = std::make_unique<MarkersCall>();
      by_shard[shard]->marker = marker;
      by_shard[shard]->results = results;
      ++results->pending_calls;
    }
    return *by_shard[shard];
  };
  for (size_t i = 0; i < partitions.size(); ++i) {
    const TopicInfo* topic = here_.catalog->find(partitions[i].topic);
    const PartitionInfo* info = topic == nullptr ? nullptr : topic->partition(partitions[i].index);
    if (info != nullptr) call_to(info->shard).targets.push_back({topic->id, info->index, i});
  }
  if (results->pending_calls == 0) call_to(here_.shard.id());  // An empty call delivers the results.
  for (ShardId shard = 0; shard < here_.shard.count(); ++shard) {
    if (by_shard[shard] != nullptr) send(shard, std::move(by_shard[shard]));
  }
}

void LocalTransactionChannel::find_transactions(std::vector<int64_t> producer_ids, StatusCallback done) {
  auto sent = std::make_unique<StatusCall>();
  std::ranges::sort(producer_ids);
  producer_ids.erase(std::ranges::unique(producer_ids).begin(), producer_ids.end());
  sent->producer_ids = std::move(producer_ids);
  sent->done = std::move(done);
  send(0, std::move(sent));
}

void LocalTransactionChannel::next_producer_id(ProducerIdCallback done) {
  auto sent = std::make_unique<ProducerIdCall>();
  sent->done = std::move(done);
  send(kCatalogShard, std::move(sent));
}

namespace {

void write_marker_now(BrokerShard& here, Uuid topic_id, int32_t index, const coordinator::Marker& marker,
                      coordinator::ErrorCallback done, const std::optional<storage::ActiveProducer>& expected) {
  Partition* partition = here.partitions->find(topic_id, index);
  if (partition == nullptr || !partition->is_leader()) return done(ErrorCode::kNotLeaderOrFollower);
  if (partition->under_min_isr()) return done(ErrorCode::kNotEnoughReplicas);
  if (partition->id().topic == kTransactionsTopic && !partition->log().failed()) {
    // The coordinator counts on being the only writer of this log, so a marker that would end nothing is omitted.
    auto producer = partition->log().find_producer(marker.producer_id);
    if (!producer || producer->transaction_first_offset < 0) return done(ErrorCode::kNone);
  }
  if (partition->id().topic != kOffsetsTopic) {
    return here.services->produce.markers().write(*partition, marker, std::move(done), expected);
  }
  if (expected && partition->log().find_producer(marker.producer_id) != expected) {
    return done(ErrorCode::kConcurrentTransactions);
  }
  here.services->groups.complete_transaction(index, marker, std::move(done));
}

}  // namespace

void write_local_marker(BrokerShard& here, Uuid topic_id, int32_t index, const coordinator::Marker& marker,
                        coordinator::ErrorCallback done, const std::optional<storage::ActiveProducer>& expected) {
  if (!here.partitions->opener().must_wait(topic_id, index)) {
    return write_marker_now(here, topic_id, index, marker, std::move(done), expected);
  }
  auto resume = [&here, topic_id, index, marker, expected, done = std::move(done)]() mutable {
    write_marker_now(here, topic_id, index, marker, std::move(done), expected);
  };
  here.partitions->opener().when_open(topic_id, index, std::move(resume));
}

}  // namespace pelton::broker
