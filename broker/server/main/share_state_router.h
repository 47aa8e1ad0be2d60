// The ShareStateChannel of one shard, on a single node and in a cluster.
//
// A call travels to a coordinator of this broker as a cross-shard message, and to another broker in a request. The
// calling shard's router owns it throughout. Each call belongs to a request, a group or a share partition, whose
// memory limits therefore bound the calls. The router must outlive the shard's share coordinators and its callers.
#pragma once

#include <cstdint>
#include <map>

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

  // Call this when the event loops have ended. No message is sent afterwards, because its shard may be gone.
  void close() { closed_ = true; }

 private:
  struct Call;

  void start(share::StateCall call, Callback done, bool from_peer);
  void route(Call& call);
  // Runs on the coordinator's shard.
  void submit(Call& call);
  void fail(Call& call, proto::ErrorCode error);
  void finish_attempt(Call& call);
  [[nodiscard]] bool should_retry(const Call& call) const;
  void create_topic();

  BrokerShard& here_;
  PeerShard& peers_;
  IntrusiveList<Call, ShareStateRouter> calls_;          // The list owns its elements.
  std::map<int32_t, share_state::StateSender> senders_;  // The key is the broker id.
  uint64_t next_creation_ns_ = 0;
  bool closed_ = false;
};

}  // namespace pelton::broker
