// The ControllerClient of a single node, which plans changes itself and writes them to its own metadata log.
#pragma once

#include <functional>
#include <optional>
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
  void submit_own_topic(Shard& shard);
  void on_own_topic_submitted(Shard& /*shard*/) { own_topic_.reset(); }
  void submit_assignments(Shard& shard);
  void on_assignments_submitted(Shard& shard);

  BrokerShard& here_;
  ChangePlanner* planner_ = nullptr;
  ProducerIdAllocator* producer_ids_ = nullptr;
  std::optional<OwnTopic> own_topic_;  // It has a value while one of the next two messages is in flight.
  Message submit_topic_ = Message::bind<&LocalController::submit_own_topic>(this);
  Message topic_submitted_ = Message::bind<&LocalController::on_own_topic_submitted>(this);
  std::vector<DirectoryAssignment> assignments_;
  std::function<void()> assigned_;
  Message submit_ = Message::bind<&LocalController::submit_assignments>(this);
  Message submitted_ = Message::bind<&LocalController::on_assignments_submitted>(this);
};

}  // namespace pelton::broker
