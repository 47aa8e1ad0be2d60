// Translates the names of cipher suites from Apache Kafka's ssl.cipher.suites to OpenSSL's.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace pelton {

struct CipherSuite {
  std::string standard;  // The name that Java and the IANA use.
  std::string openssl;
  bool for_1_3 = false;

  // Appends the suite to one of OpenSSL's lists.
  void append_to(std::string& list) const { list.append(list.empty() ? "" : ":").append(openssl); }
};

// Returns the suites that OpenSSL offers by default. All others are weak.
std::vector<CipherSuite> known_cipher_suites();

// These return whether Java accepts the name although it is never used here. The caller has ruled out the supported
// names. Any other name is a mistake.
bool is_obsolete_protocol(std::string_view name);
bool is_obsolete_cipher_suite(const std::string& name);

// Returns a lower bound of the key sizes that OpenSSL accepts at the security level of this host.
int least_key_bits(bool elliptic);

}  // namespace pelton
