#include "broker/core/acl/host_key.h"

#include <arpa/inet.h>
#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <optional>

#include "broker/core/acl/acl_binding.h"

namespace pelton::broker {
namespace {

// Parses one to three decimal digits. Leading zeros do not mean octal.
std::optional<size_t> parse_small_number(std::string_view text, size_t max) {
  size_t number = 0;
  auto [end, error] = std::from_chars(text.begin(), text.end(), number);
  if (error != std::errc() || end != text.end() || text.size() > 3 || number > max) return std::nullopt;
  return number;
}

}  // namespace

struct HostKey::Address {
  std::array<uint8_t, 16> bytes{};
  size_t bits = 0;

  static std::optional<Address> parse(std::string_view text) {
    return text.contains(':') ? parse_ipv6(text) : parse_ipv4(text);
  }

  static std::optional<Address> parse_ipv4(std::string_view text) {
    Address address{.bits = 32};
    for (size_t i = 0; i < 4; ++i) {
      size_t end = i == 3 ? text.size() : text.find('.');
      auto part = parse_small_number(text.substr(0, end), 255);
      if (end == std::string_view::npos || !part) return std::nullopt;
      address.bytes[i] = static_cast<uint8_t>(*part);
      text.remove_prefix(std::min(end + 1, text.size()));
    }
    return address;
  }

  static std::optional<Address> parse_ipv6(std::string_view text) {
    std::array<char, INET6_ADDRSTRLEN> terminated{};
    if (text.size() >= terminated.size() || text.contains('\0')) return std::nullopt;
    std::ranges::copy(text, terminated.begin());
    Address address{.bits = 128};
    if (::inet_pton(AF_INET6, terminated.data(), address.bytes.data()) != 1) return std::nullopt;
    constexpr std::array<uint8_t, 12> kMappedPrefix{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};
    if (std::equal(kMappedPrefix.begin(), kMappedPrefix.end(), address.bytes.begin())) {
      std::copy_n(address.bytes.begin() + kMappedPrefix.size(), 4, address.bytes.begin());
      address.bits = 32;
    }
    return address;
  }

  // Returns whether `text` is the result of InetAddress.getHostAddress() for this address.
  bool is_java_text(std::string_view text) const {
    std::array<char, INET6_ADDRSTRLEN> buffer{};
    char* end = buffer.data();
    if (bits == 32) {
      for (size_t i = 0; i < 4; ++i) end = fmt::format_to(end, "{}.", bytes[i]);
    } else {
      for (size_t i = 0; i < bytes.size(); i += 2) end = fmt::format_to(end, "{:x}:", bytes[i] << 8 | bytes[i + 1]);
    }
    return text == std::string_view(buffer.data(), end - 1);
  }
};

HostKey::HostKey(const Address& address, size_t bits) : size_(1 + bits) {
  characters_[0] = address.bits == 32 ? '4' : '6';
  for (size_t i = 0; i < bits; ++i) characters_[1 + i] = (address.bytes[i / 8] & (0x80U >> (i % 8))) != 0 ? '1' : '0';
}

HostKey HostKey::of_client(std::string_view address) {
  auto parsed = Address::parse(address.substr(0, address.find('%')));
  if (parsed) return {*parsed, parsed->bits};
  return of_acl(kAclWildcard);  // Only ACLs for every host apply to a client without an IP address.
}

HostKey HostKey::of_acl(std::string_view host) {
  if (host == kAclWildcard) {
    HostKey key;
    key.size_ = 0;
    return key;
  }
  size_t slash = host.find('/');
  auto address = Address::parse(host.substr(0, slash));
  if (!address) return {};
  if (slash == std::string_view::npos)
    return address->is_java_text(host) ? HostKey(*address, address->bits) : HostKey();
  if (address->bits == 32 && host.contains(':')) return {};  // A range of IPv4-mapped addresses is ambiguous.
  auto bits = parse_small_number(host.substr(slash + 1), address->bits);
  return bits ? HostKey(*address, *bits) : HostKey();
}

}  // namespace pelton::broker
