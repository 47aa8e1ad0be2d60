// The ControllerClient of a single node, which plans changes itself and writes them to its own metadata log.
#pragma once

#include <functional>
#include <vector>

#include "broker/control/controller/producer_id_allocator.h"
#include "broker/core/request/controller_client.h"

namespace pelton::broker {

class ChangePlanner;

class LocalController final : public ControllerClient {
 public:
  explicit LocalController(BrokerShard& here) : here_(here) {}
  // The metadata log is opened later than the shards are created. Call this before the event loops start.
  void attach(ChangePlanner& planner, ProducerIdAllocator& producer_ids) {
    planner_ = &planner;
    producer_ids_ = &producer_ids;
  }

  void submit(Request& request) override;
  void create_topics(Request& request, TopicCreation& topics, Request::Continue next) override;
  void create_own_topic(OwnTopic topic) override;
  void assign_directories(std::vector<DirectoryAssignment> assignments, std::function<void()> done) override;
  bool report_failed_directories() override;
  void next_producer_id(ProducerIdWaiter& waiter) override { producer_ids_->next_producer_id(waiter); }

 private:
  BrokerShard& here_;
  ChangePlanner* planner_ = nullptr;
  ProducerIdAllocator* producer_ids_ = nullptr;
  bool submitting_topic_ = false;
};

}  // namespace pelton::broker
