// Events: log lines at level info with a stable name and named fields, such as the creation of a topic.
//
// Each kind of event has its own rate limit for the whole process, and its own share of a queue that no other log line
// uses. A flood of one kind therefore displaces neither other kinds nor errors. A thread writes the queue, and reports
// the number of suppressed events one second after the first of them.
//
// Events are off before start_event_log(), so unit tests print none. The limit uses the process's clock and no timer of
// an event loop. It cannot affect a simulation as long as callers do nothing but log when an event is admitted.
//
// admit() takes a mutex, which is acceptable because plain produce and fetch cause no events.
#pragma once

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "reactor/base/log.h"

namespace pelton {

// The name must be a literal in snake case. The text may contain any bytes; an empty text omits the field.
struct EventField {
  static constexpr size_t kMaxTextBytes = 512;

  EventField(std::string_view field, std::string_view text) : name(field), value(text) {}
  template <std::integral Number>
  EventField(std::string_view field, Number number) : name(field), value(static_cast<int64_t>(number)) {}

  std::string_view name;
  std::variant<std::string_view, int64_t> value;
};

// Define each kind once, as a constinit object with static storage, and list it in docs/logging.md. Any thread may use
// it:
//   if (topic_created.admit()) topic_created.log({{"topic", name}, {"partitions", count}});
class EventKind {
 public:
  // This many events of a kind are logged at once. After that, the kind gets one line per second.
  static constexpr uint32_t kBurst = 500;

  // Both arguments must be literals.
  constexpr EventKind(std::string_view name, std::string_view summary) : name_(name), summary_(summary) {}
  EventKind(const EventKind&) = delete;
  EventKind& operator=(const EventKind&) = delete;

  // Returns true if the caller must now log the event, exactly once. Otherwise the event is off, or it was counted.
  [[nodiscard]] bool admit();
  // The message is the summary followed by the fields as name=value.
  void log(std::initializer_list<EventField> fields, const std::vector<EventField>& more_fields = {});
  // Uses a sentence of the caller as the message. The fields then appear only in the JSON format.
  void log_sentence(std::string_view sentence, std::initializer_list<EventField> fields);

 private:
  friend class EventWriter;

  std::string_view name_;
  std::string_view summary_;
  // The mutex of the EventWriter protects these members.
  LogLimiter limiter_{kBurst};
  uint32_t unwritten_ = 0;
  uint64_t suppressed_ = 0;
};

// Returns false if no event would be logged, so that callers can skip collecting their fields.
bool events_enabled();

// Call them after log_start() and before log_stop(). Stopping writes the queued events and the pending counts.
void start_event_log();
void stop_event_log();

}  // namespace pelton
