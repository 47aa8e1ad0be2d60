// Errors of the client library. The library reports every failure as a value and throws no exception of its own.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace pelton::client {

// Values from -1 upwards are Kafka's error codes. A broker may return one that has no name here.
enum class ErrorCode : int32_t {
  kNone = 0,
  kUnknownServerError = -1,
  kOffsetOutOfRange = 1,
  kCorruptMessage = 2,
  kUnknownTopicOrPartition = 3,
  kLeaderNotAvailable = 5,
  kNotLeaderOrFollower = 6,
  kRequestTimedOut = 7,
  kMessageTooLarge = 10,
  kInvalidTopic = 17,
  kNotEnoughReplicas = 19,
  kIllegalGeneration = 22,
  kUnknownMemberId = 25,
  kRebalanceInProgress = 27,
  kTopicAuthorizationFailed = 29,
  kGroupAuthorizationFailed = 30,
  kClusterAuthorizationFailed = 31,
  kUnsupportedVersion = 35,
  kTopicAlreadyExists = 36,
  kInvalidPartitions = 37,
  kInvalidConfig = 40,
  kInvalidRequest = 42,
  kPolicyViolation = 44,
  kOutOfOrderSequenceNumber = 45,
  kInvalidProducerEpoch = 47,
  kInvalidTxnState = 48,
  kInvalidProducerIdMapping = 49,
  kInvalidTransactionTimeout = 50,
  kTransactionalIdAuthorizationFailed = 53,
  kSecurityDisabled = 54,
  kKafkaStorageError = 56,
  kDelegationTokenAuthDisabled = 61,
  kDelegationTokenNotFound = 62,
  kDelegationTokenOwnerMismatch = 63,
  kDelegationTokenRequestNotAllowed = 64,
  kDelegationTokenAuthorizationFailed = 65,
  kDelegationTokenExpired = 66,
  kInvalidPrincipalType = 67,
  kNonEmptyGroup = 68,
  kGroupIdNotFound = 69,
  kGroupMaxSizeReached = 81,
  kFencedInstanceId = 82,
  kGroupSubscribedToTopic = 86,
  kInvalidRecord = 87,
  kProducerFenced = 90,
  kResourceNotFound = 91,
  kTransactionalIdNotFound = 105,
  kFencedMemberEpoch = 110,
  kUnreleasedInstanceId = 111,
  kUnsupportedAssignor = 112,
  kStaleMemberEpoch = 113,
  kTransactionAbortable = 120,
  kInvalidRecordState = 121,
  kShareSessionNotFound = 122,
  kInvalidRegularExpression = 128,
  kShareSessionLimitReached = 133,

  // The library itself produces the following codes.
  kInvalidProperty = -100,    // A property is unknown, has a bad value or contradicts another.
  kInvalidArgument = -101,    // An argument is invalid, or the call is not allowed in this state.
  kTimedOut = -102,           // A deadline such as max.block.ms or delivery.timeout.ms has passed.
  kBufferExhausted = -103,    // buffer.memory did not have room in time.
  kRecordTooLarge = -104,     // The record exceeds max.request.size or buffer.memory.
  kSerialization = -105,      // A serializer rejected a key or value.
  kClosed = -106,             // The client has been closed.
  kNetwork = -107,            // A connection could not be established, or was lost.
  kAuthentication = -108,     // The TLS handshake or the SASL login failed.
  kMalformedResponse = -109,  // A response violates the protocol or exceeds a limit.
  kWouldBlock = -110,         // The result is not ready, and this call is not allowed to wait for it.
  kNoOffset = -111,           // A partition has no position, and auto.offset.reset is none.
  kSystem = -112,             // A system call failed.
  kTransactionState = -113,   // The call is not allowed in the present state of the transaction.
  kAborted = -114,            // The record was not sent, because its transaction is being aborted.
  kPartitionEof = -120,       // With enable.partition.eof, the consumer has reached the end of a partition.
};

// Returns a name such as "OFFSET_OUT_OF_RANGE".
std::string_view to_string(ErrorCode code);

// An error code with a message. It converts to true if it is an error.
class Error {
 public:
  Error() = default;
  Error(ErrorCode code, std::string message) : code_(code), message_(std::move(message)) {}

  explicit operator bool() const { return code_ != ErrorCode::kNone; }
  [[nodiscard]] ErrorCode code() const { return code_; }
  [[nodiscard]] const std::string& message() const { return message_; }
  // Returns whether the same call may succeed later.
  [[nodiscard]] bool retriable() const;

 private:
  ErrorCode code_ = ErrorCode::kNone;
  std::string message_;
};

// A value or an Error. It converts to true if it holds a value, and only then may the value be accessed.
template <class T>
class [[nodiscard]] Expected {
 public:
  Expected(T value) : value_(std::move(value)) {}      // NOLINT(google-explicit-constructor)
  Expected(Error error) : error_(std::move(error)) {}  // NOLINT(google-explicit-constructor)

  explicit operator bool() const { return value_.has_value(); }
  T& operator*() & { return *value_; }
  const T& operator*() const& { return *value_; }
  T operator*() && { return std::move(*value_); }
  T* operator->() { return &*value_; }
  const T* operator->() const { return &*value_; }
  [[nodiscard]] const Error& error() const { return error_; }

 private:
  std::optional<T> value_;
  Error error_;
};

}  // namespace pelton::client
