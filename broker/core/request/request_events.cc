#include "broker/core/request/request_events.h"

#include <string>
#include <string_view>

#include "broker/core/request/rejection_reason.h"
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

void log_unsupported_request(const ConnectionInfo& connection, Bytes frame) {
  const auto header = CommonHeader::read(frame);
  if (!header || !unsupported_request_event.admit()) return;
  const auto [key, version, client_id] = *header;
  const proto::ApiInfo* api = proto::find_api(key);
  const std::string reason = explain_unsupported_request(key, version, connection.controller);
  log_event_from(connection, client_id, unsupported_request_event,
                 {{"api", api != nullptr ? api->name : ""},
                  {"api_key", key},
                  {"api_version", version},
                  {"listener", connection.listener},
                  {"reason", reason}});
}

}  // namespace pelton::broker
