// The admin client's operations on transactions and producers.
#include <algorithm>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "client/admin/admin_core.h"
#include "client/admin/admin_results.h"
#include "client/call/queries.h"
#include "client/call/topic_array.h"
#include "pelton/admin.h"
#include "proto/messages/describe_producers.h"
#include "proto/messages/describe_transactions.h"
#include "proto/messages/error_code.h"
#include "proto/messages/init_producer_id.h"
#include "proto/messages/list_transactions.h"
#include "proto/messages/write_txn_markers.h"
#include "reactor/base/printable.h"

namespace pelton::client {

Expected<std::vector<TransactionListing>> Admin::list_transactions(const TransactionFilter& filter) {
  using Request = proto::ListTransactionsRequest;
  using Reply = proto::ListTransactionsResponse;
  using Listings = std::vector<TransactionListing>;
  std::vector<std::string_view> states(filter.states.begin(), filter.states.end());
  for (std::string_view state : states) {
    if (Error error = detail::check_name("transaction state", state)) return error;
  }
  std::vector<proto::ProducerId> producers;
  producers.reserve(filter.producer_ids.size());
  for (int64_t id : filter.producer_ids) producers.emplace_back(id);
  auto listings = core_->query<Listings>([&](detail::Call& call, Listings& result) {
    detail::query_metadata(call, std::vector<std::string>(), false, [&](const proto::MetadataResponse& metadata) {
      for (const auto& broker : metadata.brokers) {
        auto write = [&](int16_t, auto send) {
          send(Request{.state_filters = states, .producer_id_filters = producers});
        };
        auto read = [&, coordinator = broker.node_id.value](const Reply& reply, int16_t) {
          if (reply.error_code != 0) return call.fail(detail::broker_error(reply.error_code, "listing transactions"));
          if (!reply.unknown_state_filters.empty()) {
            return call.fail({ErrorCode::kInvalidArgument,
                              "there is no transaction state '" + printable(reply.unknown_state_filters[0]) + "'"});
          }
          for (const auto& entry : reply.transaction_states) {
            result.push_back({std::string(entry.transactional_id), std::string(entry.transaction_state), coordinator,
                              entry.producer_id.value});
          }
        };
        call.request<Request, Reply>(broker.node_id.value, Request::kMaxVersion, write, read);
      }
    });
  });
  if (!listings) return listings;
  // Two brokers report a transaction while its coordinator moves.
  std::ranges::sort(*listings, {}, &TransactionListing::id);
  listings->erase(std::ranges::unique(*listings, {}, &TransactionListing::id).begin(), listings->end());
  return listings;
}

Expected<TransactionDescription> Admin::describe_transaction(const std::string& id) {
  using Request = proto::DescribeTransactionsRequest;
  using Reply = proto::DescribeTransactionsResponse;
  if (Error error = detail::check_name("transactional id", id)) return error;
  return core_->query<TransactionDescription>([&](detail::Call& call, TransactionDescription& result) {
    detail::with_transaction_coordinator(call, id, [&](int32_t broker) {
      auto write = [&](int16_t, auto send) {
        std::string_view name = id;
        send(Request{.transactional_ids = {&name, 1}});
      };
      auto read = [&, broker](const Reply& reply, int16_t) {
        if (reply.transaction_states.size() != 1) return call.fail(detail::incomplete_response("DescribeTransactions"));
        const auto& state = reply.transaction_states[0];
        if (state.error_code != 0) return call.fail(detail::broker_error(state.error_code, "transactional id " + id));
        result = {id,
                  std::string(state.transaction_state),
                  broker,
                  state.producer_id.value,
                  state.producer_epoch,
                  state.transaction_timeout_ms,
                  state.transaction_start_time_ms};
        std::set<TopicPartition> partitions;
        for (const auto& topic : state.topics) {
          if (topic.topic.size() > detail::kMaxTopicNameBytes) continue;
          for (int32_t index : topic.partitions) partitions.insert({std::string(topic.topic), index});
        }
        result.partitions.assign(partitions.begin(), partitions.end());
      };
      call.request<Request, Reply>(broker, Request::kMaxVersion, write, read);
    });
  });
}

Expected<std::vector<ActiveProducer>> Admin::describe_producers(const std::vector<TopicPartition>& partitions) {
  using Request = proto::DescribeProducersRequest;
  using Reply = proto::DescribeProducersResponse;
  using Topic = Request::TopicRequest;
  for (const TopicPartition& partition : partitions) {
    if (Error error = detail::check_partition(partition)) return error;
  }
  std::set<TopicPartition> pending(partitions.begin(), partitions.end());
  std::vector<ActiveProducer> result;
  auto add = [&](const TopicPartition& partition, const Reply::PartitionResponse& entry) {
    for (const auto& state : entry.active_producers) {
      result.push_back({partition, state.producer_id.value, state.producer_epoch, state.last_sequence,
                        state.last_timestamp, state.coordinator_epoch, state.current_txn_start_offset});
    }
  };
  Error error = core_->caller().run({core_->timeout_ms()}, [&](detail::Call& call) {
    detail::with_leaders(call, pending, [&](int32_t leader, const std::vector<TopicPartition>& led) {
      auto write = [led](int16_t, auto send) {
        detail::TopicArray<Topic, int32_t, &Topic::partition_indexes> array(led.size());
        for (const TopicPartition& each : led) array.add(each.topic, each.partition);
        send(Request{.topics = array.topics()});
      };
      auto read = [&](const Reply& reply, int16_t) {
        detail::take_results(call, reply.topics, pending, "describing the producers of ", add);
      };
      call.request<Request, Reply>(leader, Request::kMaxVersion, write, read);
    });
  });
  if (error) return error;
  if (!pending.empty()) return detail::incomplete_response("DescribeProducers");
  std::ranges::sort(result, [](const ActiveProducer& a, const ActiveProducer& b) {
    return std::tie(a.partition, a.producer_id) < std::tie(b.partition, b.producer_id);
  });
  return result;
}

Error Admin::fence_producer(const std::string& transactional_id) {
  using Request = proto::InitProducerIdRequest;
  using Reply = proto::InitProducerIdResponse;
  constexpr int16_t kLastStableVersion = 5;
  // InitProducerId would create an unknown id, and it needs a timeout that the broker accepts.
  auto known = describe_transaction(transactional_id);
  if (!known) return known.error();
  return core_->change([&](detail::Call& call) {
    // The coordinator responds with this error until it has written the abort markers.
    call.retry_if([](const Error& error) {
      return static_cast<int32_t>(error.code()) == proto::wire(proto::ErrorCode::kConcurrentTransactions);
    });
    auto write = [&](int16_t, auto send) {
      send(Request{.transactional_id = transactional_id, .transaction_timeout_ms = known->timeout_ms});
    };
    auto read = [&](const Reply& reply, int16_t) {
      if (reply.error_code != 0) call.fail(detail::broker_error(reply.error_code, "fencing " + transactional_id));
    };
    detail::with_transaction_coordinator(call, transactional_id, [&call, write, read](int32_t broker) {
      call.request<Request, Reply>(broker, kLastStableVersion, write, read);
    });
  });
}

Error Admin::abort_hanging_transaction(const ActiveProducer& producer) {
  using Request = proto::WriteTxnMarkersRequest;
  using Reply = proto::WriteTxnMarkersResponse;
  if (Error error = detail::check_partition(producer.partition)) return error;
  if (producer.producer_id < 0 || producer.producer_epoch < 0 || producer.producer_epoch > INT16_MAX) {
    return {ErrorCode::kInvalidArgument, "the producer's id or epoch is out of range"};
  }
  std::set<TopicPartition> pending = {producer.partition};
  Error error = core_->change([&](detail::Call& call) {
    // A second marker could abort the producer's next transaction.
    if (call.outcome_unknown()) return call.finish({ErrorCode::kNetwork, "the abort marker was not acknowledged"});
    auto write = [&](int16_t, auto send) {
      int32_t index = producer.partition.partition;
      Request::WritableTxnMarkerTopic topic{producer.partition.topic, {&index, 1}};
      // The coordinator epoch is -1 until the producer's first marker.
      Request::WritableTxnMarker marker{.producer_id = proto::ProducerId(producer.producer_id),
                                        .producer_epoch = static_cast<int16_t>(producer.producer_epoch),
                                        .transaction_result = false,
                                        .topics = {&topic, 1},
                                        .coordinator_epoch = std::max(producer.coordinator_epoch, 0)};
      send(Request{.markers = {&marker, 1}});
    };
    auto read = [&](const Reply& reply, int16_t) {
      if (reply.markers.size() != 1) return;
      detail::take_results(call, reply.markers[0].topics, pending, "aborting a transaction in ",
                           [](const auto&, const auto&) {});
    };
    detail::with_leaders(call, pending, [&call, write, read](int32_t leader, const std::vector<TopicPartition>&) {
      call.request<Request, Reply>(leader, Request::kMaxVersion, write, read);
    });
  });
  return error || pending.empty() ? error : detail::incomplete_response("WriteTxnMarkers");
}

}  // namespace pelton::client
