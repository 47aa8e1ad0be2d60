// Initiator: the client's side of one GSSAPI login (RFC 4752), with mutual authentication and no security layer.
//
// It belongs to the thread of its Tickets, and blocks on files, DNS and the KDC.
#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "proto/kerberos/gss.h"
#include "proto/kerberos/tickets.h"

namespace pelton::proto::kerberos {

class Initiator {
 public:
  Initiator(Tickets& tickets, std::string service, std::string host)
      : tickets_(tickets), service_(std::move(service)), host_(std::move(host)) {}

  // Returns the next message for the server. The first call ignores `challenge`.
  Result<std::string, std::string> step(std::string_view challenge);
  // Returns whether step() has returned the last message. The server has then proved its identity.
  [[nodiscard]] bool finished() const { return finished_; }

 private:
  Result<std::string, std::string> start();
  Result<std::string, Failure> start_with(std::string_view target, gss_OID type);
  Result<std::string, Failure> continue_context(std::string_view challenge);
  Result<std::string, std::string> choose_layer(std::string_view challenge);

  Tickets& tickets_;
  std::string service_;
  std::string host_;
  Credential credential_;
  Name target_;
  SecurityContext context_;
  bool established_ = false;
  bool finished_ = false;
};

}  // namespace pelton::proto::kerberos
