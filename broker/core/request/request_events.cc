#include "broker/core/request/request_events.h"

#include <string>
#include <string_view>

#include "broker/core/request/request.h"
#include "proto/messages/api.h"

namespace pelton::broker {
namespace {

constinit EventKind unsupported_request_event{"unsupported_request", "Rejected an unsupported API or version"};

void log_event_from(const ConnectionInfo& connection, std::string_view client_id, EventKind& kind,
                    std::initializer_list<EventField> fields) {
  const std::string address = connection.client.to_string();
  kind.log(fields, {{"principal", connection.principal}, {"client_address", address}, {"client_id", client_id}});
}

}  // namespace

void log_event_of(const Request* request, EventKind& kind, std::initializer_list<EventField> fields) {
  if (request == nullptr) return kind.log(fields);
  log_event_from(request->connection(), request->client_id(), kind, fields);
}

// proto::read_request_head() rejects unknown APIs, but all request headers start with the same four fields.
void log_unsupported_request(const ConnectionInfo& connection, Bytes frame) {
  constexpr size_t kClientIdAt = 10;
  if (frame.size() < kClientIdAt) return;
  auto int16_at = [&](size_t at) { return static_cast<int16_t>(frame[at] << 8 | frame[at + 1]); };
  const int16_t key = int16_at(0);
  const int16_t version = int16_at(2);
  const int16_t length = int16_at(kClientIdAt - 2);
  const size_t id_bytes = length > 0 ? static_cast<size_t>(length) : 0;
  if (key < 0 || version < 0 || length < -1 || id_bytes > frame.size() - kClientIdAt) return;
  if (!unsupported_request_event.admit()) return;
  const proto::ApiInfo* api = proto::find_api(key);
  log_event_from(connection, {reinterpret_cast<const char*>(frame.data()) + kClientIdAt, id_bytes},
                 unsupported_request_event,
                 {{"api", api != nullptr ? api->name : ""},
                  {"api_key", key},
                  {"api_version", version},
                  {"listener", connection.listener}});
}

}  // namespace pelton::broker
