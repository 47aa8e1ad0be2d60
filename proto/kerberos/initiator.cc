#include "proto/kerberos/initiator.h"

#include <fmt/format.h>

namespace pelton::proto::kerberos {

Result<std::string, std::string> Initiator::step(std::string_view challenge) {
  if (context_.get() == nullptr) return start();
  if (established_) return choose_layer(challenge);
  auto token = continue_context(challenge);
  if (!token) return std::unexpected("the broker has not proved its identity: " + token.error().text);
  return std::move(*token);
}

// Java uses the host name as it is written, whereas librdkafka lets krb5.conf canonicalize it. Trying both names
// serves the principals of either setup.
Result<std::string, std::string> Initiator::start() {
  auto credential = ticket_ ? tickets_.current_credential() : tickets_.credential();
  if (!credential) return std::unexpected(credential.error());
  credential_ = std::move(*credential);
  if (ticket_) {
    auto token = start_with(ticket_->target, ticket_->name_type);
    if (!token) return std::unexpected(explain_client_failure(token.error()));
    return std::move(*token);
  }
  for (char& c : host_) {
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
  }
  auto token =
      start_with(fmt::format("{}/{}@{}", service_, host_, tickets_.realm_of(host_)), library().principal_name_type);
  if (!token) token = start_with(fmt::format("{}@{}", service_, host_), library().service_name_type);
  if (token) return std::move(*token);
  const Failure& failure = token.error();
  std::string message =
      fmt::format("no ticket for the service {}/{}: {}", service_, host_, explain_client_failure(failure));
  // Without an entry in [domain_realm], MIT Kerberos has tried the client's realm and one named after the host's
  // domain. Java uses the default realm.
  for (const std::string& name : tickets_.names_in_default_realm(host_)) {
    auto other = start_with(fmt::format("{}/{}", service_, name), library().principal_name_type);
    if (other) return std::move(*other);
    message += fmt::format("; in the default realm: {}", other.error().text);
  }
  if (failure.code != KRB5_KDC_UNREACH && failure.code != KRB5KDC_ERR_S_PRINCIPAL_UNKNOWN) tickets_.distrust();
  return std::unexpected(std::move(message));
}

Result<std::string, Failure> Initiator::start_with(std::string_view target, gss_OID type) {
  auto name = import_name(target, type);
  if (!name) return std::unexpected(name.error());
  target_ = std::move(*name);
  context_ = {};
  auto token = continue_context({});
  // The lifetime is rounded to whole seconds, so the last one is not relied on.
  const auto expiry = Tickets::Clock::now() + std::chrono::seconds(int64_t{lifetime_s_} - 1);
  if (token) ticket_ = ServiceTicket{std::string(target), type, expiry};
  return token;
}

Result<std::string, Failure> Initiator::continue_context(std::string_view challenge) {
  OM_uint32 minor = 0;
  gss_buffer_desc input = input_buffer(challenge);
  Buffer token;
  OM_uint32 major =
      library().gss_init_sec_context(&minor, credential_.get(), context_.out(), target_.get(), library().mechanism,
                                     GSS_C_MUTUAL_FLAG | GSS_C_SEQUENCE_FLAG | GSS_C_INTEG_FLAG, 0,
                                     GSS_C_NO_CHANNEL_BINDINGS, &input, nullptr, token.out(), nullptr, &lifetime_s_);
  if (GSS_ERROR(major) != 0) return std::unexpected(gss_failure(major, minor));
  established_ = major == GSS_S_COMPLETE;
  return token.str();
}

// Both messages consist of a bit mask of security layers and a buffer size of 3 bytes.
Result<std::string, std::string> Initiator::choose_layer(std::string_view challenge) {
  constexpr std::string_view kNoLayer("\1\0\0\0", 4);
  auto offer = unwrap(context_, challenge);
  if (!offer) return std::unexpected("the broker's offer of security layers is invalid: " + offer.error().text);
  if (offer->size() != kNoLayer.size() || (offer->front() & kNoLayer.front()) == 0) {
    return std::unexpected("the broker does not offer a login without a SASL security layer");
  }
  auto choice = wrap(context_, kNoLayer);
  if (!choice) return std::unexpected(choice.error().text);
  finished_ = true;
  return std::move(*choice);
}

}  // namespace pelton::proto::kerberos
