#include "tests/sim/cluster/controller_quorum.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <string>
#include <utility>
#include <vector>

#include "broker/core/metadata/well_known.h"
#include "proto/messages/api_versions.h"
#include "proto/messages/describe_configs.h"
#include "proto/messages/describe_quorum.h"

namespace pelton::sim {

using proto::ApiKey;
using proto::ErrorCode;

namespace {

constexpr std::array kControllerNodes = {100, 101, 102};

uint16_t controller_port(int32_t node) { return static_cast<uint16_t>(19'000 + node); }

template <class... Requests>
auto version_ranges() {
  return std::array{proto::ApiVersionsResponse::ApiVersion{static_cast<int16_t>(Requests::kApiKey),
                                                           Requests::kMinVersion, Requests::kMaxVersion}...};
}

}  // namespace

ControllerQuorum::ControllerQuorum(World& world, SimNetwork& network, const Report& report, QuorumLog& log,
                                   ModelController& controller)
    : world_(world), network_(network), report_(report), log_(log), controller_(controller) {
  for (int32_t node : kControllerNodes) {
    network_.assign_port(controller_port(node), kControllerMachine);
    SocketFd listener = *network_.listen({"127.0.0.1", controller_port(node)}, 64);
    network_.listener(listener).changed = [this, listener, node] { accept(listener, node); };
  }
  log_.on_change = [this] {
    world_.after(0, [this] {
      for (const auto& session : sessions_) {
        if (session->resume) std::exchange(session->resume, nullptr)();
      }
    });
  };
  end_outage();
  tick();
}

std::string ControllerQuorum::voters() {
  std::string text;
  for (int32_t node : kControllerNodes) text += fmt::format(",{}@127.0.0.1:{}", node, controller_port(node));
  return text.substr(1);
}

void ControllerQuorum::tick() {
  world_.after(50 * kMilli, [this] { tick(); });
  if (outage_) return;
  controller_.expire_sessions();
  controller_.flush();
  if (!world_.chance(0.03)) return;
  broker::MetadataRecords records;
  records.add(proto::NoOpRecord{});
  log_.append(records);
}

void ControllerQuorum::begin_outage(Outage kind) {
  CHECK(available());
  report_.note(fmt::format("controller outage of kind {}", static_cast<int>(kind)));
  world_.count(Fault::kControllerOutage);
  controller_.flush();
  outage_ = kind;
  if (kind == Outage::kNoLeader) {
    leader_ = -1;
    for (const auto& session : sessions_) session->connection->reset(Side::kServer);
    return;
  }
  broker::MetadataRecords records;
  if (kind == Outage::kOpenTransaction) records.add(proto::BeginTransactionRecord{});
  for (const auto& [name, topic] : controller_.image().topics) records.add(proto::RemoveTopicRecord{topic.id});
  kind == Outage::kOpenTransaction ? log_.append(records) : log_.append_doomed(records);
}

void ControllerQuorum::end_outage() {
  leader_ = kControllerNodes[world_.below(kControllerNodes.size())];
  report_.note(fmt::format("controller {} is active", leader_));
  log_.begin_epoch(leader_);
  if (std::exchange(outage_, std::nullopt) == Outage::kOpenTransaction) {
    broker::MetadataRecords records;
    records.add(proto::AbortTransactionRecord{});
    log_.append(records);
  }
  controller_.restart_sessions();
}

void ControllerQuorum::take_snapshot() {
  CHECK(available());
  controller_.flush();
  report_.note(fmt::format("metadata snapshot at offset {}", log_.end()));
  log_.replace_with_snapshot(controller_.image().to_records());
}

// ---------------------------------------------------------------- connections

void ControllerQuorum::accept(SocketFd listener, int32_t node) {
  for (const auto& connection : std::exchange(network_.listener(listener).waiting, {})) {
    Session* session = sessions_.emplace_back(std::make_unique<Session>()).get();
    session->connection = connection;
    session->node = node;
    connection->watch(Side::kServer, [this, session] { world_.after(0, [this, session] { transfer(*session); }); });
  }
}

void ControllerQuorum::transfer(Session& session) {
  while (!session.output.empty()) {
    iovec piece{session.output.data(), session.output.size()};
    int64_t sent = session.connection->send(Side::kServer, &piece, 1);
    if (sent <= 0) break;
    session.output.erase(0, static_cast<size_t>(sent));
  }
  for (uint8_t buffer[4096];;) {
    int64_t received = session.connection->recv(Side::kServer, buffer);
    if (received <= 0) break;
    session.input += as_text(Bytes(buffer, static_cast<size_t>(received)));
  }
  proto::NextFrame next = proto::next_frame(as_bytes(session.input), proto::kMinRequestBytes, INT32_MAX);
  if (!session.request.empty() || next.state != proto::NextFrame::State::kReady) return;
  session.request = as_text(next.body);
  session.input.erase(0, next.consumed());
  auto head = proto::read_request_head(as_bytes(session.request));
  if (!head) report_.fail("a request to the controller has an invalid header");
  session.head = *head;
  session.fetch_deadline_ns = 0;
  session.interference = interfere ? interfere(static_cast<ApiKey>(head->api_key)) : Interference{};
  if (static_cast<ApiKey>(head->api_key) == ApiKey::kBrokerHeartbeat &&
      is_peer_report(decode<proto::BrokerHeartbeatRequest>(session)))
    session.interference.request_delay_ns += report_delay_ns;
  world_.after(session.interference.request_delay_ns, [this, &session] { dispatch(session); });
}

template <class Request>
Request ControllerQuorum::decode(const Session& session) {
  arena_.reset(SIZE_MAX);
  proto::WireReader in(session.head.body, arena_);
  Request request;
  request.decode(in, session.head.api_version);
  if (!in.ok() || in.left() != 0) report_.fail("a request to the controller cannot be decoded");
  return request;
}

template <class Response>
void ControllerQuorum::respond(Session& session, const Response& response, int64_t required_offset) {
  const proto::RequestHead& head = session.head;
  size_t size = proto::response_header_size(head.api_key, head.api_version) + response.size(head.api_version);
  std::vector<uint8_t> frame(proto::kFrameSizeBytes + size);
  store_be<int32_t>(frame.data(), static_cast<int32_t>(size));
  proto::WireWriter out(MutableBytes(frame).subspan(proto::kFrameSizeBytes));
  proto::write_response_header(out, head.api_key, head.api_version, head.correlation_id);
  response.encode(out, head.api_version);
  send_when_committed(session, std::string(as_text(frame)), required_offset);
}

void ControllerQuorum::send_when_committed(Session& session, const std::string& frame, int64_t required_offset) {
  if (log_.high_watermark() < required_offset) {
    session.resume = [this, &session, frame, required_offset] { send_when_committed(session, frame, required_offset); };
    return;
  }
  world_.after(session.interference.response_delay_ns, [this, &session, frame] {
    if (session.interference.loses_response) {
      world_.count(Fault::kLostControllerResponse);
      return session.connection->reset(Side::kServer);
    }
    session.output += frame;
    session.request.clear();
    transfer(session);
  });
}

// ---------------------------------------------------------------- requests

template <class Request>
void ControllerQuorum::serve(Session& session) {
  auto request = decode<Request>(session);
  decltype(controller_.handle(request)) response;
  if (available() && session.node == leader_) {
    response = controller_.handle(request);
    controller_.flush();
    return respond(session, response, log_.end());
  }
  if constexpr (Request::kApiKey == ApiKey::kCreateTopics) {
    response.topics = arena_.array<proto::CreateTopicsResponse::CreatableTopicResult>(request.topics.size());
    for (size_t i = 0; const auto& topic : request.topics) {
      response.topics[i++] = {.name = topic.name, .error_code = wire(ErrorCode::kNotController)};
    }
  } else {
    response.error_code = wire(ErrorCode::kNotController);
  }
  respond(session, response);
}

void ControllerQuorum::dispatch(Session& session) {
  switch (static_cast<ApiKey>(session.head.api_key)) {
    case ApiKey::kApiVersions:
      return serve_api_versions(session);
    case ApiKey::kDescribeConfigs:
      return serve_describe_configs(session);
    case ApiKey::kDescribeQuorum:
      return serve_describe_quorum(session);
    case ApiKey::kFetch:
      return serve_fetch(session);
    case ApiKey::kFetchSnapshot:
      return serve_snapshot(session);
    case ApiKey::kBrokerRegistration:
      return serve<proto::BrokerRegistrationRequest>(session);
    case ApiKey::kBrokerHeartbeat:
      return serve<proto::BrokerHeartbeatRequest>(session);
    case ApiKey::kAlterPartition:
      return serve<proto::AlterPartitionRequest>(session);
    case ApiKey::kAllocateProducerIds:
      return serve<proto::AllocateProducerIdsRequest>(session);
    case ApiKey::kAssignReplicasToDirs:
      return serve<proto::AssignReplicasToDirsRequest>(session);
    case ApiKey::kCreateTopics:
      return serve<proto::CreateTopicsRequest>(session);
    default:
      report_.fail(fmt::format("the controller has not advertised API {}", session.head.api_key));
  }
}

void ControllerQuorum::serve_api_versions(Session& session) {
  auto ranges =
      version_ranges<proto::ApiVersionsRequest, proto::FetchRequest, proto::FetchSnapshotRequest,
                     proto::BrokerRegistrationRequest, proto::BrokerHeartbeatRequest, proto::AlterPartitionRequest,
                     proto::AllocateProducerIdsRequest, proto::AssignReplicasToDirsRequest, proto::CreateTopicsRequest,
                     proto::DescribeConfigsRequest, proto::DescribeQuorumRequest>();
  respond(session, proto::ApiVersionsResponse{.api_keys = ranges});
}

// Each node describes only itself and the topics, even as a standby.
void ControllerQuorum::serve_describe_configs(Session& session) {
  using Response = proto::DescribeConfigsResponse;
  auto request = decode<proto::DescribeConfigsRequest>(session);
  Response::DescribeConfigsResourceResult allowed{.name = "unclean.leader.election.enable", .value = "true"};
  Response::DescribeConfigsResourceResult forbidden{.name = allowed.name, .value = "false"};
  const std::string session_ms = std::to_string(controller_.session_ns / kMilli);
  Response::DescribeConfigsResourceResult session_timeout{.name = "broker.session.timeout.ms", .value = session_ms};
  std::vector<Response::DescribeConfigsResult> results;
  for (const auto& resource : request.resources) {
    Response::DescribeConfigsResult& result = results.emplace_back();
    result.resource_type = resource.resource_type;
    result.resource_name = resource.resource_name;
    const std::string name(resource.resource_name);
    const bool is_topic = resource.resource_type == static_cast<int8_t>(ConfigOwner::kTopic);
    if (denies_describe_configs) {
      result.error_code = wire(ErrorCode::kClusterAuthorizationFailed);
    } else if (is_topic ? !controller_.image().topics.contains(name) : name != std::to_string(session.node)) {
      result.error_code = wire(is_topic ? ErrorCode::kUnknownTopicOrPartition : ErrorCode::kInvalidRequest);
    } else if (resource.configuration_keys &&
               std::ranges::count(*resource.configuration_keys, session_timeout.name) > 0) {
      result.configs = {&session_timeout, 1};
    } else {
      const bool unclean = is_topic ? controller_.allows_unclean(name) : controller_.unclean_by_default();
      result.configs = {unclean ? &allowed : &forbidden, 1};
    }
  }
  respond(session, Response{.results = results});
}

void ControllerQuorum::serve_describe_quorum(Session& session) {
  using Response = proto::DescribeQuorumResponse;
  // The leader's clock differs from those of the brokers.
  constexpr int64_t kLeaderClockMs = 1'000'000;
  decode<proto::DescribeQuorumRequest>(session);
  if (denies_describe_quorum)
    return respond(session, Response{.error_code = wire(ErrorCode::kClusterAuthorizationFailed)});
  std::array<Response::ReplicaState, kControllerNodes.size()> states;
  for (size_t i = 0; int32_t node : kControllerNodes) {
    states[i++] = {.replica_id = proto::BrokerId(node),
                   .log_end_offset = log_.end(),
                   .last_fetch_timestamp = kLeaderClockMs - (node == leader_ ? 0 : standby_silence_ms)};
  }
  Response::PartitionData partition{
      .leader_id = proto::BrokerId(leader_), .high_watermark = log_.high_watermark(), .current_voters = states};
  if (session.node != leader_) partition = {.error_code = wire(ErrorCode::kNotLeaderOrFollower)};
  Response::TopicData topic{.topic_name = broker::kMetadataTopic, .partitions = {&partition, 1}};
  respond(session, Response{.topics = {&topic, 1}});
}

void ControllerQuorum::serve_fetch(Session& session) {
  auto request = decode<proto::FetchRequest>(session);
  if (request.cluster_id != kClusterId || request.topics.size() != 1 || request.topics[0].partitions.size() != 1 ||
      request.topics[0].topic_id != broker::kMetadataTopicId) {
    report_.fail("a Fetch request to the controller is not for this cluster's metadata");
  }
  const auto& position = request.topics[0].partitions[0];
  if (position.fetch_offset < 0 || position.last_fetched_epoch < 0 ||
      position.last_fetched_epoch > position.current_leader_epoch || position.current_leader_epoch > log_.epoch()) {
    report_.fail("a Fetch request to the controller has an invalid offset or epoch");
  }
  if (session.fetch_deadline_ns == 0) {
    session.fetch_deadline_ns = world_.now_ns() + static_cast<uint64_t>(request.max_wait_ms) * kMilli;
    world_.at(session.fetch_deadline_ns, [&session] {
      if (session.resume) std::exchange(session.resume, nullptr)();
    });
  }
  std::vector<uint8_t> records;
  proto::FetchResponse::PartitionData data{.high_watermark = -1, .records = proto::Records::of({})};
  if (position.current_leader_epoch < log_.epoch()) {
    data.error_code = wire(ErrorCode::kFencedLeaderEpoch);
  } else if (session.node != leader_) {
    data.error_code = wire(ErrorCode::kNotLeaderOrFollower);
  } else {
    data = log_.read(position, records);
    bool has_news = !records.empty() || data.snapshot_id.epoch >= 0 || data.diverging_epoch.epoch >= 0 ||
                    data.high_watermark > position.high_watermark;
    if (!has_news && world_.now_ns() < session.fetch_deadline_ns) {
      session.resume = [this, &session] { serve_fetch(session); };
      return;
    }
  }
  data.current_leader = {proto::BrokerId{leader_}, log_.epoch()};
  proto::FetchResponse::FetchableTopicResponse topic{.topic_id = broker::kMetadataTopicId, .partitions = {&data, 1}};
  proto::FetchResponse::NodeEndpoint endpoint{proto::BrokerId{leader_}, "127.0.0.1", controller_port(leader_)};
  respond(session,
          proto::FetchResponse{.responses = {&topic, 1}, .node_endpoints = {&endpoint, leader_ < 0 ? 0U : 1U}});
}

void ControllerQuorum::serve_snapshot(Session& session) {
  auto request = decode<proto::FetchSnapshotRequest>(session);
  if (request.topics.size() != 1 || request.topics[0].name != broker::kMetadataTopic ||
      request.topics[0].partitions.size() != 1) {
    report_.fail("a FetchSnapshot request is not for the metadata partition");
  }
  proto::FetchSnapshotResponse::PartitionSnapshot data{.current_leader = {proto::BrokerId{leader_}, log_.epoch()}};
  if (session.node != leader_ || !log_.read_snapshot(request.topics[0].partitions[0], data)) {
    return respond(session, proto::FetchSnapshotResponse{.error_code = wire(ErrorCode::kUnknownServerError)});
  }
  proto::FetchSnapshotResponse::TopicSnapshot topic{broker::kMetadataTopic, {&data, 1}};
  respond(session, proto::FetchSnapshotResponse{.topics = {&topic, 1}});
}

}  // namespace pelton::sim
