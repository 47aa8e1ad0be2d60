// Initiator: the client's side of one GSSAPI login (RFC 4752), with mutual authentication and no security layer.
//
// It belongs to the thread of its Tickets, and blocks on files, DNS and the KDC. With a cached service ticket, it
// does not need the KDC and may belong to another thread.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "proto/kerberos/gss.h"
#include "proto/kerberos/tickets.h"

namespace pelton::proto::kerberos {

// Identifies a service ticket in the cache of a Tickets.
struct ServiceTicket {
  std::string target;
  gss_OID name_type = nullptr;
  Tickets::Clock::time_point expiry;
};

class Initiator {
 public:
  Initiator(Tickets& tickets, std::string service, std::string host, std::optional<ServiceTicket> cached)
      : tickets_(tickets), service_(std::move(service)), host_(std::move(host)), ticket_(std::move(cached)) {}

  // Returns the next message for the server. The first call ignores `challenge`.
  Result<std::string, std::string> step(std::string_view challenge);
  // Returns whether step() has returned the last message. The server has then proved its identity.
  [[nodiscard]] bool finished() const { return finished_; }
  // Returns the ticket in use, if the first step has succeeded.
  [[nodiscard]] const std::optional<ServiceTicket>& ticket() const { return ticket_; }

 private:
  Result<std::string, std::string> start();
  Result<std::string, Failure> start_with(std::string_view target, gss_OID type);
  Result<std::string, Failure> continue_context(std::string_view challenge);
  Result<std::string, std::string> choose_layer(std::string_view challenge);

  Tickets& tickets_;
  std::string service_;
  std::string host_;
  std::optional<ServiceTicket> ticket_;
  OM_uint32 lifetime_s_ = 0;
  Credential credential_;
  Name target_;
  SecurityContext context_;
  bool established_ = false;
  bool finished_ = false;
};

}  // namespace pelton::proto::kerberos
