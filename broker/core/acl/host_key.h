// HostKey: an address or a range of addresses as a text, so that the host of an ACL applies to a client exactly if the
// ACL's key is a prefix of the client's key. The text is '4' or '6' followed by one character for each significant bit.
// The key of the wildcard is empty.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace pelton::broker {

class HostKey {
 public:
  // `address` is numeric. An IPv4-mapped IPv6 address counts as IPv4, as it does in Java.
  static HostKey of_client(std::string_view address);
  // `host` is *, a CIDR range, or an address exactly as Java prints it: "10.0.0.1" or "0:0:0:0:0:0:0:1". Apache Kafka
  // compares addresses as texts, so any other host gives an invalid key, which applies to no client.
  static HostKey of_acl(std::string_view host);

  bool is_valid() const { return text() != "?"; }
  std::string_view text() const { return {characters_.data(), size_}; }

 private:
  struct Address;
  HostKey() = default;
  HostKey(const Address& address, size_t bits);

  std::array<char, 129> characters_{'?'};
  size_t size_ = 1;
};

}  // namespace pelton::broker
