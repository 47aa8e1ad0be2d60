#include "broker/security/kerberos/ticket_service.h"

#include <cstddef>
#include <cstdint>
#include <utility>

namespace pelton::broker::kerberos {
namespace {

// Returns the contents of the first DER element with this tag, or nothing if there is no complete one.
std::string_view der_contents(std::string_view elements, uint8_t tag) {
  constexpr size_t kLongForm = 0x80;
  while (elements.size() >= 2) {
    const bool found = static_cast<uint8_t>(elements[0]) == tag;
    size_t length = static_cast<uint8_t>(elements[1]);
    elements.remove_prefix(2);
    const size_t digits = length >= kLongForm ? std::exchange(length, 0) - kLongForm : 0;
    if (digits > sizeof(uint32_t) || digits > elements.size()) return {};
    for (char digit : elements.substr(0, digits)) length = length << 8 | static_cast<uint8_t>(digit);
    elements.remove_prefix(digits);
    if (length > elements.size()) return {};
    if (found) return elements.substr(0, length);
    elements.remove_prefix(length);
  }
  return {};
}

}  // namespace

// See RFC 4121, section 4.1. The token id 01 00 before the AP-REQ reads as an empty element.
std::string ticket_service(krb5_context context, std::string_view token) {
  constexpr uint8_t kInitialToken = 0x60;
  constexpr uint8_t kApRequest = 0x6e;
  constexpr uint8_t kSequence = 0x30;
  constexpr uint8_t kTicketField = 0xa3;
  for (uint8_t tag : {kInitialToken, kApRequest, kSequence, kTicketField}) token = der_contents(token, tag);
  const krb5_data data{KV5M_DATA, static_cast<unsigned>(token.size()), const_cast<char*>(token.data())};
  krb5_ticket* ticket = nullptr;
  if (token.empty() || proto::kerberos::library().krb5_decode_ticket(&data, &ticket) != 0) return {};
  std::string service = proto::kerberos::principal_text(context, ticket->server);
  proto::kerberos::library().krb5_free_ticket(context, ticket);
  return service;
}

}  // namespace pelton::broker::kerberos
