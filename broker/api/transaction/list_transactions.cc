// ListTransactions: the transactional ids of all shards that pass the request's filters.
//
// The committed state of the coordinators is read in slices. Each slice is matched against the pattern on the worker
// pool, and is then appended to the response.

#include "proto/messages/list_transactions.h"

#include <re2/re2.h>

#include <algorithm>
#include <bitset>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/api/services/handlers.h"
#include "broker/api/services/services.h"
#include "broker/coordinator/runtime/coordinator_lookup.h"
#include "broker/coordinator/transaction/transaction_shard.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/network/net/large_answers.h"
#include "broker/security/auth/authorize.h"

namespace pelton::broker::list_transactions_api {
namespace {

using proto::ErrorCode;
using proto::ListTransactionsRequest;
using proto::ListTransactionsResponse;
using transaction::TransactionMetadata;
using transaction::TransactionState;
using Listed = ListTransactionsResponse::TransactionState;

// It bounds the memory of a slice, and the time of its job. Each visited id counts with its length and the size of its
// entry in the response.
constexpr size_t kSliceBytes = 64 * 1024;
constexpr int64_t kMaxPatternMemory = 256 * 1024;

struct Candidate {
  std::string id;
  int64_t producer_id = -1;
  TransactionState state = TransactionState::kEmpty;
};

// A job on the worker pool shares it with the request, which does not touch it meanwhile.
struct Slice {
  std::vector<Candidate> candidates;
  std::string pattern;  // An empty pattern matches every id.
  std::unique_ptr<re2::RE2> compiled;

  void match() {
    if (!compiled) {
      re2::RE2::Options options;
      options.set_log_errors(false);
      options.set_max_mem(kMaxPatternMemory);
      compiled = std::make_unique<re2::RE2>(pattern, options);
    }
    if (!compiled->ok()) return;
    std::erase_if(candidates, [&](const Candidate& one) { return !re2::RE2::FullMatch(one.id, *compiled); });
  }
};

struct Listing {
  Listing(Request& request, ListTransactionsRequest& its_body) : size(request), body(its_body) {}
  LargeAnswer size;
  ListTransactionsRequest& body;  // Its producer ids are sorted.
  std::bitset<static_cast<size_t>(TransactionState::kPrepareEpochFence) + 1> states;
  std::vector<std::string_view> unknown_states;
  std::shared_ptr<Slice> slice = std::make_shared<Slice>();
  std::vector<Listed> listed;
  // The next slice begins here.
  ShardId shard = 0;
  int32_t partition = 0;
  std::string first_id;
};

Listing& listing_of(Request& request) { return *static_cast<Listing*>(request.state); }

void respond(Request& request, ErrorCode error) {
  ListTransactionsResponse response;
  response.error_code = proto::wire(error);
  if (error == ErrorCode::kNone) {
    response.unknown_state_filters = listing_of(request).unknown_states;
    response.transaction_states = listing_of(request).listed;
  }
  request.respond_large(response);
}

bool passes(const Listing& listing, const TransactionMetadata& metadata, int64_t now_ms) {
  const ListTransactionsRequest& body = listing.body;
  if (!body.state_filters.empty() && !listing.states.test(static_cast<size_t>(metadata.state))) return false;
  if (body.duration_filter >= 0 && metadata.start_ms >= now_ms - body.duration_filter) return false;
  return body.producer_id_filters.empty() ||
         std::ranges::binary_search(body.producer_id_filters, metadata.producer.id, {}, &proto::ProducerId::value);
}

void read_slice(BrokerShard& here, Request& request);

void append_slice(BrokerShard&, Request& request) {
  Listing& listing = listing_of(request);
  size_t bytes = 0;
  for (const Candidate& candidate : listing.slice->candidates) bytes += sizeof(Listed) + candidate.id.size();
  if (listing.size.must_begin(bytes)) return listing.size.begin(&append_slice);
  if (!listing.size.has_room(bytes)) return respond(request, ErrorCode::kInvalidRequest);
  listing.size.grow(bytes);
  for (const Candidate& candidate : std::exchange(listing.slice->candidates, {})) {
    if (!authorize_quietly(request, Operation::kDescribe, ResourceType::kTransactionalId, candidate.id)) continue;
    listing.listed.push_back({request.arena().copy(std::string_view(candidate.id)),
                              proto::ProducerId(candidate.producer_id), to_string(candidate.state)});
  }
  coordinator::continue_on(request, listing.shard, &read_slice);
}

// The first call compiles the pattern, even without candidates.
void match_slice(BrokerShard& here, Request& request) {
  const std::shared_ptr<Slice>& slice = listing_of(request).slice;
  if (slice->pattern.empty()) return append_slice(here, request);
  auto matched = [&here, &request] {
    if (!listing_of(request).slice->compiled->ok()) return respond(request, ErrorCode::kInvalidRegularExpression);
    append_slice(here, request);
  };
  if (!here.services->transactions.environment().offload([slice] { slice->match(); }, matched))
    respond(request, ErrorCode::kCoordinatorLoadInProgress);
}

void read_slice(BrokerShard& here, Request& request) {
  Listing& listing = listing_of(request);
  auto found = here.services->transactions.list_from(listing.partition);
  if (found.index < 0) {
    // On a direct listener each shard is a broker, and the client queries them all.
    if (request.connection().direct() || ++listing.shard == here.shard.count())
      return respond(request, ErrorCode::kNone);
    listing.partition = 0;
    return request.hop(listing.shard, &read_slice);
  }
  // A missing id would make its open transactions look as if they were hanging.
  if (found.error != ErrorCode::kNone) return respond(request, ErrorCode::kCoordinatorLoadInProgress);
  int64_t now_ms = here.services->transactions.environment().wall_ms();
  size_t bytes = 0;
  auto visit = [&](std::string_view id, const TransactionMetadata& metadata) {
    if (bytes >= kSliceBytes) return false;
    bytes += sizeof(Listed) + id.size();
    if (passes(listing, metadata, now_ms))
      listing.slice->candidates.push_back({std::string(id), metadata.producer.id, metadata.state});
    return true;
  };
  std::optional<std::string> next = found.coordinator->visit_from(listing.first_id, visit);
  listing.partition = next ? found.index : found.index + 1;
  listing.first_id = next.value_or("");
  if (listing.slice->candidates.empty()) return request.continue_later(&read_slice);
  match_slice(here, request);
}

}  // namespace

void handle(BrokerShard& here, Request& request) {
  auto* body = request.decode<ListTransactionsRequest>();
  if (body == nullptr) return;
  auto& listing = request.make_state<Listing>(request, *body);
  request.state = &listing;
  std::ranges::sort(body->producer_id_filters, {}, &proto::ProducerId::value);
  for (std::string_view name : body->state_filters) {
    if (auto state = transaction::parse_transaction_state(name)) {
      listing.states.set(static_cast<size_t>(*state));
    } else {
      listing.unknown_states.push_back(name);
    }
  }
  std::ranges::sort(listing.unknown_states);
  listing.unknown_states.erase(std::ranges::unique(listing.unknown_states).begin(), listing.unknown_states.end());
  listing.slice->pattern = body->transactional_id_pattern.value_or("");
  if (request.connection().direct()) listing.shard = here.shard.id();
  match_slice(here, request);
}

}  // namespace pelton::broker::list_transactions_api
