// The ControllerClient of a member of a cluster, which sends changes to the active controller.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "broker/control/cluster/producer_id_blocks.h"
#include "broker/control/forward/forwarder.h"
#include "broker/core/request/controller_client.h"

namespace pelton::broker {

class RemoteController final : public ControllerClient {
 public:
  RemoteController(BrokerShard& here, PeerShard& peers);

  Forwarder& forwarder() { return forwarder_; }
  // Only the client of kCatalogShard has the blocks.
  ProducerIdBlocks& producer_ids() { return *producer_ids_; }

  void submit(Request& request) override;
  void keep_order(Request& request) override;
  [[nodiscard]] std::pair<int16_t, int16_t> versions(proto::ApiKey key) const override;
  void create_topics(Request& request, TopicCreation& topics, Request::Continue next) override;
  void create_own_topic(OwnTopic topic) override;
  void assign_directories(std::vector<DirectoryAssignment> assignments, std::function<void()> done) override;
  bool report_failed_directories() override { return true; }  // Every heartbeat lists them.
  void next_producer_id(ProducerIdWaiter& waiter) override { producer_ids_->next_producer_id(waiter); }

 private:
  BrokerShard& here_;
  PeerShard& peers_;
  Forwarder forwarder_;
  std::optional<ProducerIdBlocks> producer_ids_;
  std::optional<Peer> assigner_;  // It is created at its first use.
  std::vector<DirectoryAssignment> assignments_;
  int16_t last_assignment_error_ = 0;
};

}  // namespace pelton::broker
