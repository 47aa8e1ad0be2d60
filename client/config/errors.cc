#include "client/config/errors.h"

#include <string>
#include <utility>

#include "proto/messages/error_code.h"
#include "reactor/base/printable.h"

namespace pelton::client {

std::string_view to_string(ErrorCode code) {
  switch (code) {
    case ErrorCode::kInvalidProperty:
      return "INVALID_PROPERTY";
    case ErrorCode::kInvalidArgument:
      return "INVALID_ARGUMENT";
    case ErrorCode::kTimedOut:
      return "TIMED_OUT";
    case ErrorCode::kBufferExhausted:
      return "BUFFER_EXHAUSTED";
    case ErrorCode::kRecordTooLarge:
      return "RECORD_TOO_LARGE";
    case ErrorCode::kSerialization:
      return "SERIALIZATION";
    case ErrorCode::kClosed:
      return "CLOSED";
    case ErrorCode::kNetwork:
      return "NETWORK";
    case ErrorCode::kAuthentication:
      return "AUTHENTICATION";
    case ErrorCode::kMalformedResponse:
      return "MALFORMED_RESPONSE";
    case ErrorCode::kWouldBlock:
      return "WOULD_BLOCK";
    case ErrorCode::kNoOffset:
      return "NO_OFFSET";
    case ErrorCode::kSystem:
      return "SYSTEM";
    case ErrorCode::kTransactionState:
      return "TRANSACTION_STATE";
    case ErrorCode::kAborted:
      return "ABORTED";
    case ErrorCode::kPartitionEof:
      return "PARTITION_EOF";
    default:
      break;
  }
  auto value = static_cast<int32_t>(code);
  const auto* info = std::in_range<int16_t>(value) ? proto::find_error_code(static_cast<int16_t>(value)) : nullptr;
  return info != nullptr ? info->name : "UNKNOWN_ERROR_CODE";
}

bool Error::retriable() const {
  if (code_ == ErrorCode::kTimedOut || code_ == ErrorCode::kBufferExhausted || code_ == ErrorCode::kNetwork ||
      code_ == ErrorCode::kWouldBlock) {
    return true;
  }
  auto value = static_cast<int32_t>(code_);
  const auto* info = std::in_range<int16_t>(value) ? proto::find_error_code(static_cast<int16_t>(value)) : nullptr;
  return info != nullptr && info->retriable;
}

Error detail::broker_error(int16_t code, std::string_view context, std::string_view detail) {
  constexpr size_t kMaxDetailBytes = 512;
  if (code == 0) return {};
  std::string message(context);
  if (!message.empty()) message += ": ";
  const proto::ErrorCodeInfo* info = proto::find_error_code(code);
  message += info != nullptr ? std::string(info->name) : "error code " + std::to_string(code);
  if (!detail.empty()) message += ": " + printable(detail.substr(0, kMaxDetailBytes));
  if (detail.size() > kMaxDetailBytes) message += "...";
  // A broker must not be able to forge the library's own codes, which are negative.
  return {code < 0 ? ErrorCode::kUnknownServerError : static_cast<ErrorCode>(code), std::move(message)};
}

}  // namespace pelton::client
