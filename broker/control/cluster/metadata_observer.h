// MetadataObserver: finds the active controller and fetches the metadata log from it, as a Raft observer.
//
// It alternates between one request and the replay of its response, so a slow replay needs no queue. It belongs to
// kCatalogShard and never waits for a disk or for another shard.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "broker/control/cluster/controller_outage.h"
#include "broker/control/cluster/membership_status.h"
#include "broker/control/cluster/metadata_copy.h"
#include "broker/control/cluster/observed_log.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/network/peer/peer.h"
#include "reactor/base/log.h"
#include "reactor/core/work_budget.h"

namespace pelton::proto {
struct FetchResponse;
struct FetchSnapshotResponse;
}  // namespace pelton::proto

namespace pelton::broker {

class MetadataObserver {
 public:
  class Listener {
   public:
    virtual void on_controller(const PeerAddress& address) = 0;
    // Every committed record of a response has been applied.
    virtual void on_metadata() = 0;
    // The broker cannot continue. `reason` is one sentence for the operator.
    virtual void fail(std::string reason) = 0;

   protected:
    ~Listener() = default;
  };

  MetadataObserver(BrokerShard& here, PeerShard& peers, MembershipStatus& status, MetadataCopy& copy,
                   Listener& listener);

  void start();
  void stop();

  // Returns null while a batch is partly applied. A snapshot replaces the object, so the caller must not keep it.
  CatalogReplay* state() { return log_.state(); }
  [[nodiscard]] bool caught_up() const;
  // Returns a time by which no more had been committed than MembershipStatus::high_watermark.
  [[nodiscard]] uint64_t high_watermark_ns() const { return high_watermark_ns_; }
  // Returns why the requests fail, or an empty text if the last one succeeded.
  [[nodiscard]] const std::string& problem() const { return problem_; }

 private:
  std::unique_ptr<CatalogReplay> make_state();
  void connect_to(PeerAddress address);
  void send_next();
  void fetch();
  void fetch_snapshot();
  void on_fetched(const proto::FetchResponse& response);
  [[nodiscard]] bool must_check_history() const;
  void check_history(const proto::FetchResponse& response);
  void on_outdated_leader();
  void on_rejected(const proto::FetchResponse& response);
  void on_snapshot_piece(const proto::FetchSnapshotResponse& response);
  void confirm_leader();
  void fail_for_lost_history();
  void try_next_controller(const std::string& problem);
  void report_invalid(const std::string& problem);
  void apply();

  BrokerShard& here_;
  PeerShard& peers_;
  const BrokerConfig static_config_;
  MembershipStatus& status_;
  MetadataCopy& copy_;
  Listener& listener_;
  ObservedLog log_;
  std::unique_ptr<Peer> peer_;
  PeerAddress address_;
  size_t next_controller_ = 0;  // It counts the configured addresses that have been tried.
  int32_t leader_id_ = -1;
  int32_t leader_epoch_ = 0;
  int32_t outdated_epoch_ = -1;  // A leader has served this lower epoch since outdated_since_ns_.
  uint64_t outdated_since_ns_ = 0;
  uint64_t fetch_sent_ns_ = 0;
  uint64_t high_watermark_ns_ = 0;
  bool history_checked_ = false;  // No request has failed since the last check.
  int64_t failures_ = 0;          // It counts the requests since the last successful one.
  bool stopped_ = false;
  std::string problem_;
  ControllerOutage outage_;
  LogLimiter errors_;
  Timer retry_ = Timer::bind<&MetadataObserver::send_next>(this);
  DeferredWork apply_ = DeferredWork::bind<&MetadataObserver::apply>(this);
};

}  // namespace pelton::broker
