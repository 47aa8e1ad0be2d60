#include "broker/core/request/request_log.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "broker/core/request/request.h"
#include "proto/wire/json_dump.h"
#include "reactor/base/log.h"

namespace pelton::broker {
namespace {

double ms(uint64_t from_ns, uint64_t to_ns) {
  return to_ns > from_ns ? static_cast<double>((to_ns - from_ns) / 1'000) / 1'000 : 0.0;
}

void write_header(proto::JsonDump& json, const Request& request) {
  auto name = std::ranges::find(proto::all_apis(), request.api_key(), &proto::ApiInfo::key);
  json.key("requestHeader");
  json.begin_object();
  json.key("requestApiKey");
  json.integer(static_cast<int16_t>(request.api_key()));
  json.key("requestApiVersion");
  json.integer(request.version());
  json.key("correlationId");
  json.integer(request.correlation_id());
  json.key("clientId");
  json.text(request.client_id());
  json.key("requestApiKeyName");
  json.text(name->name);
  json.end_object();
}

void write_times(proto::JsonDump& json, const Request& request, uint64_t sent_ns) {
  const RequestTimes& at = request.times();
  uint64_t local_end = std::min(at.returned, at.answered);
  const std::pair<std::string_view, double> times[] = {
      {"totalTimeMs", ms(at.received, sent_ns)},
      {"requestQueueTimeMs", ms(at.received, at.begun)},
      {"localTimeMs", ms(at.begun, local_end)},
      {"remoteTimeMs", ms(local_end, at.answered)},
      {"throttleTimeMs", request.throttle_ms()},
      {"responseQueueTimeMs", ms(at.answered, at.queued)},
      {"sendTimeMs", ms(at.queued, sent_ns)}};
  for (const auto& [name, time] : times) {
    json.key(name);
    json.real(time);
  }
}

void write_connection(proto::JsonDump& json, const ConnectionInfo& from) {
  const std::pair<std::string_view, std::string> facts[] = {
      {"connection", fmt::format("{}-{}-{}", from.dialled.to_string(), from.client.to_string(), from.id)},
      {"securityProtocol", std::string(from.sasl ? "SASL_" : "") + (from.tls ? "SSL" : "PLAINTEXT")},
      {"principal", from.principal},
      {"listener", from.listener}};
  for (const auto& [name, fact] : facts) {
    json.key(name);
    json.text(fact);
  }
}

// Neither the request nor the response of these APIs is shown.
bool carries_credentials(proto::ApiKey api) {
  using enum proto::ApiKey;
  return api == kSaslAuthenticate || api == kAlterUserScramCredentials || api == kDescribeUserScramCredentials ||
         api == kCreateDelegationToken || api == kRenewDelegationToken || api == kExpireDelegationToken ||
         api == kDescribeDelegationToken;
}

}  // namespace

bool may_be_logged(proto::ApiKey api, size_t bytes) {
  return bytes <= kMostLogged && api != proto::ApiKey::kProduce && api != proto::ApiKey::kAlterConfigs &&
         api != proto::ApiKey::kIncrementalAlterConfigs && !carries_credentials(api);
}

void log_request(const Request& request, const LoggedRequest& logged, uint64_t sent_ns) {
  std::string line = "Completed request:";
  proto::JsonDump json(line);
  json.begin_object();
  write_header(json, request);
  for (const auto& [name, dumped] : {std::pair("request", &logged.asked), std::pair("response", &logged.answered)}) {
    json.key(name);
    if (dumped->empty() || carries_credentials(request.api_key())) {
      json.null();
    } else {
      line += *dumped;
    }
  }
  write_times(json, request, sent_ns);
  write_connection(json, request.connection());
  json.end_object();
  // Whatever the level of everything else: this line was asked for by itself.
  log_line(LogLevel::kInfo, line);
}

}  // namespace pelton::broker
