// Events that name the client that caused them. See reactor/base/event_log.h.
#pragma once

#include <initializer_list>

#include "broker/core/common/connection_info.h"
#include "reactor/base/bytes.h"
#include "reactor/base/event_log.h"

namespace pelton::broker {

class Request;

// Works like kind.log(), and adds the principal, address and client id of the request unless it is null.
void log_event_of(const Request* request, EventKind& kind, std::initializer_list<EventField> fields);

// Logs a request whose API or version the listener does not serve. A frame that does not start with a request header is
// not logged, because it may be anything, including a password.
void log_unsupported_request(const ConnectionInfo& connection, Bytes frame);

}  // namespace pelton::broker
