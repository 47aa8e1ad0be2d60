#include "tools/cli/admin/transaction_hanging.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

namespace pelton::cli {
namespace {

// ListTransactions silently omits the transactions of a coordinator that is offline.
Error check_transaction_coordinators(client::Admin& admin) {
  auto topic = admin.describe_topic("__transaction_state");
  if (!topic) return topic.error().code() == ErrorCode::kUnknownTopicOrPartition ? Error() : topic.error();
  for (const client::PartitionInfo& info : topic->partitions) {
    if (info.leader >= 0) continue;
    return {ErrorCode::kLeaderNotAvailable,
            fmt::format("cannot determine which transactions hang, because {}-{} has no leader", topic->name,
                        info.partition)};
  }
  return {};
}

}  // namespace

Expected<ActiveProducers> open_transactions(client::Admin& admin,
                                            const std::vector<client::TopicPartition>& partitions) {
  // A partition can have many producers, so batches keep the responses small.
  constexpr ptrdiff_t kPartitionsPerCall = 500;
  ActiveProducers open;
  for (auto first = partitions.begin(); first != partitions.end();) {
    auto last = first + std::min(kPartitionsPerCall, partitions.end() - first);
    auto producers = admin.describe_producers({first, last});
    if (!producers) return producers;
    for (client::ActiveProducer& producer : *producers) {
      if (producer.transaction_start_offset >= 0) open.push_back(std::move(producer));
    }
    first = last;
  }
  return open;
}

Expected<ActiveProducers> hanging_among(client::Admin& admin, const ActiveProducers& open) {
  if (open.empty()) return open;
  if (Error error = check_transaction_coordinators(admin)) return error;
  client::TransactionFilter filter;
  std::map<std::pair<client::TopicPartition, int64_t>, int64_t> suspects;  // The values are start offsets.
  for (const client::ActiveProducer& producer : open) {
    filter.producer_ids.push_back(producer.producer_id);
    suspects[{producer.partition, producer.producer_id}] = producer.transaction_start_offset;
  }
  auto listings = admin.list_transactions(filter);
  if (!listings) return listings.error();
  for (const client::TransactionListing& listing : *listings) {
    auto transaction = admin.describe_transaction(listing.id);
    if (transaction.error().code() == ErrorCode::kTransactionalIdNotFound) continue;
    if (!transaction) return transaction.error();
    for (const auto& partition : transaction->partitions) suspects.erase({partition, listing.producer_id});
  }

  // A coordinator also forgets a transaction that has just ended, so the partitions are read again.
  std::vector<client::TopicPartition> partitions;
  for (const auto& [key, offset] : suspects) {
    if (partitions.empty() || partitions.back() != key.first) partitions.push_back(key.first);
  }
  auto hanging = open_transactions(admin, partitions);
  if (!hanging) return hanging;
  std::erase_if(*hanging, [&](const client::ActiveProducer& producer) {
    auto suspect = suspects.find({producer.partition, producer.producer_id});
    return suspect == suspects.end() || suspect->second != producer.transaction_start_offset;
  });
  return hanging;
}

Error check_not_hidden(client::Admin& admin, int64_t producer_id) {
  auto listings = admin.list_transactions({.producer_ids = {producer_id}});
  if (!listings || !listings->empty()) return listings.error();
  const Error error = admin.list_acls({.resource_type = client::AclResourceType::kCluster}).error();
  if (error) return error.code() == ErrorCode::kSecurityDisabled ? Error() : error;
  return {ErrorCode::kInvalidTxnState,
          fmt::format("the transaction may be live, because ACLs can hide the transactional id of producer {}; add "
                      "--force if this user may describe all transactional ids",
                      producer_id)};
}

}  // namespace pelton::cli
