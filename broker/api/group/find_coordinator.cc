// FindCoordinator: the broker that coordinates a group, a transactional id or a share partition.

#include "proto/messages/find_coordinator.h"

#include "broker/api/services/handlers.h"
#include "broker/api/services/services.h"
#include "broker/coordinator/runtime/coordinator_lookup.h"
#include "broker/coordinator/share_state/state_key.h"
#include "broker/core/common/answer_limit.h"
#include "broker/core/metadata/topology.h"
#include "broker/core/metadata/well_known.h"
#include "broker/core/request/controller_client.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/security/auth/authorize.h"

namespace pelton::broker::find_coordinator_api {
namespace {

using proto::ErrorCode;
using proto::FindCoordinatorRequest;
using proto::FindCoordinatorResponse;
using Coordinator = FindCoordinatorResponse::Coordinator;

enum class KeyType : int8_t { kGroup = 0, kTransaction = 1, kShare = 2 };

constexpr int16_t kSeveralKeysFrom = 4;
constexpr int16_t kShareKeysFrom = 6;

struct Finding {
  std::string_view topic;
  std::span<Coordinator> answers;
};

void set_error(Coordinator& answer, ErrorCode error, std::string_view message = {}) {
  answer.error_code = proto::wire(error);
  answer.error_message = message;
  answer.node_id = proto::BrokerId(-1);
  answer.host = {};
  answer.port = -1;
}

bool allowed(const Request& request, KeyType type, std::string_view key) {
  switch (type) {
    case KeyType::kGroup:
      return authorize(request, Operation::kDescribe, ResourceType::kGroup, key);
    case KeyType::kTransaction:
      return authorize(request, Operation::kDescribe, ResourceType::kTransactionalId, key);
    case KeyType::kShare:
      return authorize(request, Operation::kClusterAction, ResourceType::kCluster, kClusterResource);
  }
  return false;
}

ErrorCode refusal(KeyType type) {
  switch (type) {
    case KeyType::kGroup:
      return ErrorCode::kGroupAuthorizationFailed;
    case KeyType::kTransaction:
      return ErrorCode::kTransactionalIdAuthorizationFailed;
    case KeyType::kShare:
      return ErrorCode::kClusterAuthorizationFailed;
  }
  return ErrorCode::kInvalidRequest;
}

std::string_view topic_of(KeyType type) {
  if (type == KeyType::kShare) return kShareStateTopic;
  return type == KeyType::kGroup ? kOffsetsTopic : kTransactionsTopic;
}

void respond(Request& request, std::span<Coordinator> answers) {
  FindCoordinatorResponse response;
  if (request.version() >= kSeveralKeysFrom) {
    response.coordinators = answers;
  } else {
    const Coordinator& only = answers.front();
    response.error_code = only.error_code;
    response.error_message = only.error_message;
    if (only.error_code == 0) response.error_message = "NONE";
    response.node_id = only.node_id;
    response.host = only.host;
    response.port = only.port;
  }
  request.respond(response);
}

void find(BrokerShard& here, Request& request) {
  auto& finding = *static_cast<Finding*>(request.state);
  Topology seen = topology(*here.catalog, request.connection(), here.config);
  for (Coordinator& answer : finding.answers) {
    if (answer.error_code != 0) continue;
    auto place = finding.topic == kShareStateTopic
                     ? share_state::place_of(*here.catalog, *share_state::parse_share_key(answer.key))
                     : coordinator::place_of(*here.catalog, finding.topic, answer.key);
    const BrokerNode* node = place ? seen.coordinator(finding.topic, place->partition) : nullptr;
    if (node == nullptr) {
      set_error(answer, ErrorCode::kCoordinatorNotAvailable);
      continue;
    }
    answer.node_id = node->id;
    answer.host = node->host;
    answer.port = node->port;
  }
  respond(request, finding.answers);
}

// Errors that need no look at the catalog. Whether any key is left to be found.
bool check(const Request& request, KeyType type, std::span<Coordinator> answers) {
  bool any = false;
  for (Coordinator& answer : answers) {
    bool known = type == KeyType::kGroup || type == KeyType::kTransaction ||
                 (type == KeyType::kShare && request.version() >= kShareKeysFrom);
    if (!known) {
      set_error(answer, ErrorCode::kInvalidRequest, "unknown key type");
    } else if (!allowed(request, type, answer.key)) {
      set_error(answer, refusal(type), "not authorized to find this coordinator");
    } else if (type == KeyType::kShare && !share_state::parse_share_key(answer.key)) {
      set_error(answer, ErrorCode::kInvalidRequest, "the key is not of the form groupId:topicId:partition");
    } else {
      any = true;
    }
  }
  return any;
}

}  // namespace

void handle(BrokerShard& here, Request& request) {
  auto* asked = request.decode<FindCoordinatorRequest>();
  if (asked == nullptr) return;
  std::span<Coordinator> answers;
  if (!answer_has_room(request.arena(), asked->coordinator_keys.size() * sizeof(Coordinator)))
    return request.close_connection("too many keys in one request");
  if (request.version() >= kSeveralKeysFrom) {
    answers = request.arena().array<Coordinator>(asked->coordinator_keys.size());
    for (size_t i = 0; i < answers.size(); ++i) answers[i].key = asked->coordinator_keys[i];
  } else {
    answers = request.arena().array<Coordinator>(1);
    answers[0].key = asked->key;
  }
  auto type = static_cast<KeyType>(asked->key_type);
  if (!check(request, type, answers)) return respond(request, answers);
  Finding* finding = request.arena().make<Finding>();
  *finding = {topic_of(type), answers};
  request.state = finding;
  if (here.catalog->find(finding->topic) != nullptr) return find(here, request);
  auto& creation = request.make_state<TopicCreation>(TopicCreation{.names = {finding->topic}, .for_client = false});
  here.services->controller.create_topics(request, creation, &find);
}

}  // namespace pelton::broker::find_coordinator_api
