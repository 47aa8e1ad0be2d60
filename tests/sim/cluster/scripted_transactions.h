// A transactional producer for directed cases.
#pragma once

#include <cstdint>

#include "tests/sim/cluster/script.h"

namespace pelton::sim {

// A transactional producer of transaction version 2, on a partition that its coordinator does not lead.
class ScriptedTransactions {
 public:
  explicit ScriptedTransactions(Script& s) : s_(s) {
    s.create();
    s.caller.create_internal_topics();
    s.controller.elect(transaction_route(identity_.id), {.preferred = 2});
    s.controller.elect(group_route(identity_.id), {.preferred = 2});
    s.await_healthy();
    finish(init_producer_request(identity_.id, 60'000));
  }

  TransactionRequest write(const char* letter, int32_t sequence = 0) const {
    proto::BatchOptions options{.producer_id = identity_.producer_id,
                                .producer_epoch = identity_.epoch,
                                .base_sequence = sequence,
                                .transactional = true};
    return produce_request(identity_, s_.route.topic, 0, s_.batch(letter, options));
  }
  TransactionRequest end(bool commit) const { return end_transaction_request(identity_, commit); }
  // Sends the request to the coordinator until it succeeds, and adopts the new epoch.
  void finish(const TransactionRequest& request) {
    TransactionResponse response = s_.caller.call_leader(transaction_route(identity_.id), request);
    identity_.producer_id = response.producer_id;
    identity_.epoch = response.epoch;
  }
  void commit_offset(int64_t offset) {
    s_.caller.call_leader(group_route(identity_.id), commit_offset_request(identity_, s_.route.topic, offset));
  }
  int64_t stable_offset() {
    return s_.caller.call_leader(group_route(identity_.id), stable_offset_request(identity_.id, s_.route.topic)).offset;
  }

 private:
  Script& s_;
  TransactionIdentity identity_{.id = "scripted", .version_2 = true};
};

}  // namespace pelton::sim
