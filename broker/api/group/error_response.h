// Fills the error fields that the responses about groups have in common. The functions may run on any shard.
#pragma once

#include <string_view>

#include "broker/core/request/request.h"
#include "proto/messages/error_code.h"

namespace pelton::broker::group {

// These are Apache Kafka's default messages, which its admin client and tools show to the user.
inline constexpr std::string_view kUnknownPartitionMessage = "This server does not host this topic-partition.";
inline constexpr std::string_view kTopicDeniedMessage = "Topic authorization failed.";

// `message` must live as long as `part`. An empty message is sent as null.
template <class Part>
void set_error(Part& part, proto::ErrorCode error, std::string_view message = {}) {
  part.error_code = proto::wire(error);
  if (!message.empty()) part.error_message = message;
}

template <class Response>
void respond_error(Request& request, proto::ErrorCode error, std::string_view message = {}) {
  Response response;
  set_error(response, error, message);
  request.respond(response);
}

}  // namespace pelton::broker::group
