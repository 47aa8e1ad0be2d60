// The request log: while the logger kafka.request.logger is at DEBUG, one line for each request whose answer has left,
// as Apache Kafka writes it: what was asked and answered, and the times of its stages.
//
// Callable from any thread; a LoggedRequest belongs to its request.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "proto/messages/api.h"

namespace pelton::broker {

class Request;

// Both as JSON.
struct LoggedRequest {
  std::string asked;
  std::string answered;
};

// Longer requests and answers are logged as null: their text would be many times as long, and made on the shard.
constexpr size_t kMostLogged = 4 * 1024;

// Whether what a request of `bytes` says may stand in a log: not records, nor changes of configuration, in which there
// may be passwords.
bool may_be_logged(proto::ApiKey api, size_t bytes);
// The request's answer has left at `sent_ns`, or there was none to send.
void log_request(const Request& request, const LoggedRequest& logged, uint64_t sent_ns);

}  // namespace pelton::broker
