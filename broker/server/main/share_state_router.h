// The ShareStateChannel of one shard, on a single node and in a cluster.
//
// A call travels to a coordinator of this broker through ShardCalls, and to another broker in a request. The
// calling shard's router owns it throughout. Each call belongs to a request, a group or a share partition, whose
// memory limits therefore bound the calls. The router must outlive the shard's share coordinators and its callers.
//
// The router creates __share_group_state when it is missing, and retries for 15 s.
#pragma once

#include <cstdint>
#include <map>

#include "broker/coordinator/runtime/coordinator_lookup.h"
#include "broker/coordinator/share_state/state_sender.h"
#include "broker/core/shard/share_state_channel.h"
#include "reactor/base/intrusive_list.h"

namespace pelton::broker {

class ShareStateRouter final : public share::ShareStateChannel {
 public:
  ShareStateRouter(BrokerShard& here, PeerShard& peers);
  ~ShareStateRouter();
  ShareStateRouter(const ShareStateRouter&) = delete;
  ShareStateRouter& operator=(const ShareStateRouter&) = delete;

  void call(share::StateCall call, Callback done) override;
  void serve(share::StateCall call, Callback done) override;

 private:
  struct Call;

  void start(share::StateCall call, Callback done, bool from_peer);
  void route(Call& call);
  void submit(Call& call, const coordinator::Place& place);
  // Ends the attempt from the event loop, so that no callback runs inside call() or inside a coordinator.
  void finish_later(Call& call, share::StateResult result);
  void finish_attempt(Call& call, share::StateResult result);
  [[nodiscard]] bool should_retry(const Call& call, proto::ErrorCode error) const;
  void create_topic();

  BrokerShard& here_;
  PeerShard& peers_;
  IntrusiveList<Call, ShareStateRouter> calls_;          // The list owns its elements.
  std::map<int32_t, share_state::StateSender> senders_;  // The key is the broker id.
  uint64_t next_creation_ns_ = 0;
};

}  // namespace pelton::broker
