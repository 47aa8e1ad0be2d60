#include "broker/control/forward/forwarder.h"

#include <algorithm>
#include <iterator>

#include "broker/control/forward/authorizer_probe.h"
#include "broker/core/shard/broker_shard.h"
#include "proto/messages/frame.h"
#include "reactor/base/duration.h"
#include "reactor/base/printable.h"

namespace pelton::broker {
namespace {

using proto::ErrorCode;

// This is the default of a controller's socket.request.max.bytes.
constexpr size_t kMaxForwardedBytes = size_t{100} << 20;
constexpr int64_t kRetryBackoffMs = 50;
// A request that takes longer than this no longer delays the next one.
constexpr int64_t kHeadStartMs = 200;
// A waiting request's connection is not read, so the end of that connection has to be polled.
constexpr int64_t kClientCheckMs = 1'000;
// The controller enforces shorter timeouts itself.
constexpr int32_t kMinTimeoutMs = 2'000;
// A request at which the controller closes the connection must not be repeated until its deadline.
constexpr int kMaxLostResponses = 3;
constexpr ForwardOutcome kShuttingDown{ErrorCode::kRequestTimedOut, "the broker is shutting down"};

// Every KRaft controller has this version.
struct EncodedCreateTopics {
  static constexpr proto::ApiKey kApiKey = proto::ApiKey::kCreateTopics;
  static constexpr int16_t kMinVersion = 7;
  static constexpr int16_t kMaxVersion = kMinVersion;

  [[nodiscard]] size_t size(int16_t /*version*/) const { return body.size(); }
  void encode(proto::WireWriter& out, int16_t /*version*/) const { out.write_raw(body); }

  Bytes body;
};

}  // namespace

void Forwarder::forward(ForwardedCall call) {
  if (stopped_) return call.done(kShuttingDown);
  if (call.body.size() > kMaxForwardedBytes)
    return call.done({ErrorCode::kInvalidRequest, "the request is too large to forward"});
  if (jobs_.size() >= kMaxQueued) {
    return call.done(
        {ErrorCode::kRequestTimedOut, "too many requests are waiting for the controller; try again later"});
  }
  int32_t timeout_ms = here_.config.cluster.controller_timeout_ms;
  if (call.timeout_ms > 0) timeout_ms = std::min(timeout_ms, std::max(call.timeout_ms, kMinTimeoutMs));
  Job& job = jobs_.emplace_back(*this, std::move(call));
  here_.start_timer(job.deadline, ns_of_ms(timeout_ms));
  if (job.call.client_has_gone) here_.start_timer(job.client_check, ns_of_ms(kClientCheckMs));
  start_next();
}

void Forwarder::stop() {
  stopped_ = true;
  spare_peer_.reset();
  while (!jobs_.empty()) finish(jobs_.front(), kShuttingDown);
}

void Forwarder::Job::expire() {
  owner.finish(*this, {ErrorCode::kRequestTimedOut,
                       "no active controller responded in time; a requested change may still take effect"});
}

// A request in flight is awaited anyway, because the audit log needs its result.
void Forwarder::Job::check_client() {
  if (!in_flight && call.client_has_gone()) return expire();
  owner.here_.start_timer(client_check, ns_of_ms(kClientCheckMs));
}

void Forwarder::start_next() {
  if (stopped_ || head_start_.active() || started_ == std::min(jobs_.size(), kMaxConnections)) return;
  Job& job = *std::next(jobs_.begin(), static_cast<std::ptrdiff_t>(started_++));
  job.peer = std::move(spare_peer_);
  if (!job.peer) {
    job.peer = std::make_unique<Peer>(peers_, Peer::kActiveController, here_.config.cluster.controller_timeout_ms);
  }
  here_.start_timer(head_start_, ns_of_ms(kHeadStartMs));
  job.send();
}

void Forwarder::Job::send_envelope() {
  peer->call<proto::EnvelopeRequest, proto::EnvelopeResponse>(
      [this](proto::EnvelopeRequest& envelope, proto::Arena& arena, int16_t /*version*/) {
        in_flight = true;
        envelope = make_envelope(*call.client, call.key, call.version, call.body, arena);
      },
      [this](const auto& result) { owner.on_envelope(*this, result); });
}

void Forwarder::Job::send() {
  // The envelope follows on the probe's connection. If that ends first, the call fails and the next attempt probes
  // again.
  if (call.denial != ErrorCode::kNone) {
    return probe_authorizer(*peer, [this](ControllerAuthorizer found) {
      if (found == ControllerAuthorizer::kPresent) return send_envelope();
      if (found == ControllerAuthorizer::kUnknown) return owner.retry(*this, false);
      owner.finish(*this, {.error = call.denial, .why = "not authorized for a part of this request", .denied = true});
    });
  }
  if (call.client) return send_envelope();
  peer->call<EncodedCreateTopics, proto::CreateTopicsResponse>(
      [this](EncodedCreateTopics& request, proto::Arena& /*arena*/, int16_t /*version*/) { request.body = call.body; },
      [this](const auto& result) {
        if (result.error) return owner.retry(*this, result.sent);
        owner.finish(*this, {.body = result.response->body()});
      });
}

void Forwarder::on_envelope(Job& job, const PeerResult<proto::EnvelopeResponse>& result) {
  job.in_flight = false;
  if (result.error) return retry(job, result.sent);
  auto error = static_cast<ErrorCode>(result.message.error_code);
  if (error == ErrorCode::kNotController) return retry(job, false);
  if (error == ErrorCode::kUnsupportedVersion) {
    return finish(job, {error, "the controller does not support this version of the request"});
  }
  // Other errors concern the broker, so their codes would mislead the client.
  if (error != ErrorCode::kNone) {
    std::string why = fmt::format("the controller rejected the broker's Envelope request: {}", proto::name(error));
    return finish(job, {ErrorCode::kUnknownServerError, why});
  }
  proto::Arena unused(0);
  proto::WireReader in(result.message.response_data.value_or(Bytes()), unused);
  int32_t correlation_id = proto::read_response_header(in, std::to_underlying(job.call.key), job.call.version);
  if (!in.ok() || correlation_id != job.call.client->correlation_id) {
    return finish(job, {ErrorCode::kUnknownServerError, "the controller sent an invalid response header"});
  }
  finish(job, {.body = in.rest()});
}

void Forwarder::retry(Job& job, bool response_lost) {
  if (here_.stopping) return stop();
  if (response_lost && ++job.lost_responses == kMaxLostResponses) return job.expire();
  here_.start_timer(job.backoff, ns_of_ms(kRetryBackoffMs));
}

void Forwarder::finish(Job& job, ForwardOutcome outcome) {
  auto done = std::move(job.call.done);
  auto place = std::ranges::find(jobs_, &job, [](Job& each) { return &each; });
  // The outcome points into the connection's buffer, so the connection outlasts the callback.
  std::unique_ptr<Peer> peer = std::move(job.peer);
  if (peer && std::cmp_equal(std::distance(jobs_.begin(), place), --started_)) {
    here_.shard.loop().timers().cancel(head_start_);
  }
  // Closing the connection is the only way to withdraw a call.
  if (peer && peer->pending() == 0 && !spare_peer_ && !stopped_) spare_peer_ = std::move(peer);
  jobs_.erase(place);
  done(outcome);
  start_next();
}

void Forwarder::create_topics(std::vector<proto::CreateTopicsRequest::CreatableTopic> topics,
                              std::optional<ForwardedClient> client, TopicCreation::OnFailure on_failure) {
  std::vector<std::string> names;
  std::erase_if(topics, [&](const auto& topic) {
    bool is_full = client && (in_creation_.size() >= kMaxTopicsInCreation || creation_calls_ >= kMaxCreationCalls);
    if (is_full || !in_creation_.emplace(topic.name).second) return true;
    names.emplace_back(topic.name);
    return false;
  });
  if (topics.empty()) return;
  ++creation_calls_;
  ForwardedCall call{std::move(client), EncodedCreateTopics::kApiKey, EncodedCreateTopics::kMaxVersion};
  proto::CreateTopicsRequest request{.topics = topics, .timeout_ms = here_.config.cluster.controller_timeout_ms};
  std::vector<uint8_t> body(request.size(call.version));
  proto::WireWriter out(body);
  request.encode(out, call.version);
  call.body = body;
  call.done = [this, created = std::move(names), kept = std::move(body),
               failed = std::move(on_failure)](ForwardOutcome outcome) {
    --creation_calls_;
    for (const std::string& name : created) in_creation_.erase(name);
    if (!stopped_) report_creation_failures(outcome, created.front(), failed);
  };
  forward(std::move(call));
}

void Forwarder::report_creation_failures(ForwardOutcome outcome, std::string_view first_topic,
                                         const TopicCreation::OnFailure& on_failure) {
  auto log = [&](std::string_view topic, std::string_view why) {
    here_.notices.internal_topic.tell("Cannot create topic {} automatically: {}", printable(topic), printable(why));
    if (on_failure) on_failure(topic, why);
  };
  proto::Arena arena(0);
  proto::CreateTopicsResponse response;
  if (!outcome.decode(response, EncodedCreateTopics::kMaxVersion, arena)) return log(first_topic, outcome.why);
  for (const auto& topic : response.topics) {
    auto error = static_cast<ErrorCode>(topic.error_code);
    bool is_routine = error == ErrorCode::kNone || error == ErrorCode::kTopicAlreadyExists ||
                      error == ErrorCode::kNotController || error == ErrorCode::kThrottlingQuotaExceeded;
    if (!is_routine) log(topic.name, topic.error_message.value_or(proto::name(error)));
  }
}

}  // namespace pelton::broker
