#include "broker/coordinator/transaction/remote_sender.h"

#include <type_traits>
#include <utility>
#include <vector>

#include "broker/coordinator/transaction/remote_requests.h"
#include "broker/coordinator/transaction/transaction_metadata.h"
#include "broker/core/shard/broker_shard.h"
#include "client/net/api_versions.h"
#include "reactor/base/duration.h"

namespace pelton::broker::transaction {
namespace {

// Apache Kafka holds a marker for up to 30 s. Its response then shows which partition is stuck.
constexpr int32_t kRemoteTimeoutMs = 35'000;
constexpr uint64_t kLateResponseNs = ns_of_ms(1'000);
// Pelton responds within 5 s even if a partition is stuck.
constexpr int64_t kOverdueMs = 7'000;
// This covers a probe of the old connection and the setup of a new one.
constexpr int64_t kMaxSetupMs = 15'000;
constexpr int16_t kMarkersWithTransactionVersionFrom = 2;

}  // namespace

void RemoteSender::send(RemoteCall call) {
  queue_.push(std::move(call));
  here_.shard.loop().at_turn_end(dispatch_);
}

template <class Request, class Response>
void RemoteSender::start(Lane& lane) {
  if (!lane.peer) lane.peer.emplace(peers_, broker_, kRemoteTimeoutMs);
  Loop& loop = here_.shard.loop();
  loop.timers().start(lane.deadline, loop.now_ns() + ns_of_ms(kMaxSetupMs));
  auto build = [&loop, &lane](Request& request, proto::Arena& arena, int16_t version) {
    lane.sent_ns = loop.now_ns();
    lane.version = version;
    // A slow batch waits for its response, because only that tells the stuck partitions from the others.
    loop.timers().cancel(lane.deadline);
    if (!lane.batch.slow) loop.timers().start(lane.deadline, loop.now_ns() + ns_of_ms(kOverdueMs));
    build_request(lane.batch, arena, request);
    if constexpr (std::is_same_v<Request, proto::WriteTxnMarkersRequest>) {
      if (lane.peer->versions().takes_numbered_markers()) add_marker_identities(lane.batch, arena, request);
    }
  };
  lane.peer->call<Request, Response>(build, [this, &lane](PeerResult<Response>& result) {
    if (!result.error) read_response(result.message, lane.batch);
    finish(lane);
  });
}

void RemoteSender::dispatch() {
  for (Lane& lane : lanes_) {
    if (!lane.batch.entries.empty()) continue;
    lane.batch = queue_.take();
    if (lane.batch.entries.empty()) return;
    if (kind_ == Kind::kMarkers) {
      start<proto::WriteTxnMarkersRequest, proto::WriteTxnMarkersResponse>(lane);
    } else {
      start<proto::AddPartitionsToTxnRequest, proto::AddPartitionsToTxnResponse>(lane);
    }
  }
}

void RemoteSender::finish(Lane& lane) {
  Loop& loop = here_.shard.loop();
  RemoteBatch batch = std::exchange(lane.batch, {});
  queue_.finish(batch, lane.sent_ns && loop.now_ns() - *lane.sent_ns >= kLateResponseNs);
  lane.sent_ns.reset();
  loop.timers().cancel(lane.deadline);
  loop.at_turn_end(dispatch_);
  for (auto& [key, entry] : batch.entries) {
    for (auto& [partition, call] : entry) {
      if (call.done) call.done(call.error);
    }
  }
}

// A request that is given up may still arrive. On every kind of broker, only an epoch makes its marker harmless.
bool RemoteSender::may_repeat(const Lane& lane, const RemoteCall& call) const {
  if (kind_ == Kind::kAdditions || !lane.sent_ns) return true;
  return call.header.marker.transaction_version >= kEpochBumpVersion &&
         lane.version >= kMarkersWithTransactionVersionFrom;
}

void RemoteSender::on_overdue(Lane& lane) {
  Loop& loop = here_.shard.loop();
  if (uint64_t suppressed = 0; overdue_log_.allow(loop.now_ns(), suppressed)) {
    log_warn("Broker {} is slow to respond to {}; continuing on another connection ({} similar messages suppressed)",
             broker_, kind_ == Kind::kMarkers ? "WriteTxnMarkers" : "AddPartitionsToTxn", suppressed);
  }
  std::vector<std::pair<coordinator::ErrorCallback, proto::ErrorCode>> failed;
  bool still_waits = false;
  for (auto& [key, entry] : lane.batch.entries) {
    for (auto& [partition, call] : entry) {
      if (call.done && may_repeat(lane, call)) failed.emplace_back(std::exchange(call.done, nullptr), call.error);
      still_waits = still_waits || call.done != nullptr;
    }
  }
  if (still_waits) {
    queue_.mark_overdue(lane.batch);
    loop.at_turn_end(dispatch_);
  } else {
    lane.peer.reset();
    finish(lane);
  }
  for (auto& [done, error] : failed) done(error);
}

void RemoteSender::follow_catalog() {
  auto moved = [this](const coordinator::TransactionPartition& route) {
    const PartitionInfo* info = here_.catalog->find_partition(route.topic, route.index);
    return info == nullptr || info->leader != broker_;
  };
  std::vector<coordinator::ErrorCallback> failed = queue_.remove(moved);
  for (Lane& lane : lanes_) {
    size_t before = failed.size();
    for (auto& [key, entry] : lane.batch.entries) {
      for (auto& [partition, call] : entry) {
        if (call.done && moved(call.route)) failed.push_back(std::exchange(call.done, nullptr));
      }
    }
    if (failed.size() == before || lane.sent_ns) continue;
    // A marker must not leave after its failure has been reported, because it could end a later transaction.
    lane.peer.reset();
    finish(lane);
  }
  auto error = kind_ == Kind::kMarkers ? proto::ErrorCode::kNotLeaderOrFollower : proto::ErrorCode::kNotCoordinator;
  for (coordinator::ErrorCallback& done : failed) done(error);
}

}  // namespace pelton::broker::transaction
