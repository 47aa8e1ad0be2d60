#include "tools/cli/connection/address_prefix.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/core/common/ascii.h"
#include "reactor/base/java_values.h"
#include "tools/cli/base/format.h"
#include "tools/cli/base/terminal.h"

namespace pelton::cli {
namespace {

std::string_view protocol_with(Protection protection) {
  if (protection.sasl) return protection.tls ? "SASL_SSL" : "SASL_PLAINTEXT";
  return protection.tls ? "SSL" : "PLAINTEXT";
}

std::optional<Protection> protection_of(std::string_view protocol) {
  const std::string name = broker::ascii_lowercase(java_trim(protocol));
  const Protection protection{.tls = name.ends_with("ssl"), .sasl = name.starts_with("sasl_")};
  if (name != broker::ascii_lowercase(protocol_with(protection))) return std::nullopt;
  return protection;
}

Protection combined_protection(Protection first, Protection second) {
  return {.tls = first.tls || second.tls, .sasl = first.sasl || second.sasl};
}

// An invalid value protects nothing. The library reports it.
Protection configured_protection(const Arguments::Pairs& properties) {
  const auto found = properties.find("security.protocol");
  return found == properties.end() ? Protection() : protection_of(found->second).value_or(Protection());
}

struct PrefixedAddresses {
  std::vector<std::string> addresses;  // They have no prefixes.
  std::vector<Protection> protocols;   // It has an element for each prefix that is a protocol.
  bool has_other_prefix = false;       // A prefix may also be the name of a listener.
};

PrefixedAddresses split_prefixes(const Arguments::Pairs& properties) {
  PrefixedAddresses split;
  if (!properties.contains("bootstrap.servers")) return split;
  split.addresses = comma_separated(properties.at("bootstrap.servers"));
  for (std::string& address : split.addresses) {
    const size_t end = address.find("://");
    if (end == std::string::npos) continue;
    if (const std::optional<Protection> protocol = protection_of(address.substr(0, end))) {
      split.protocols.push_back(*protocol);
    } else {
      split.has_other_prefix = true;
    }
    address.erase(0, end + 3);
  }
  return split;
}

// A protocol that adds to the prefix's is used, because a listener called PLAINTEXT or SSL may have any protocol.
void check_prefix(Arguments& arguments, Protection prefix, Protection configured) {
  if (const Protection both = combined_protection(prefix, configured); both != configured) {
    arguments.fail(
        fmt::format("the prefix {}:// asks for {}, but security.protocol does not; remove the prefix, or "
                    "add -X security.protocol={}",
                    protocol_with(prefix), prefix.tls && !configured.tls ? "TLS" : "SASL", protocol_with(both)));
  } else if (prefix != configured) {
    report(fmt::format("warning: using security.protocol={} instead of the prefix {}://", protocol_with(configured),
                       protocol_with(prefix)));
  }
}

}  // namespace

Protection requested_protection(const Arguments::Pairs& properties) {
  Protection all = configured_protection(properties);
  const PrefixedAddresses split = split_prefixes(properties);
  for (const Protection prefix : split.protocols) all = combined_protection(all, prefix);
  return all;
}

void apply_address_prefixes(Arguments& arguments, Arguments::Pairs& properties) {
  PrefixedAddresses split = split_prefixes(properties);
  std::vector<Protection>& protocols = split.protocols;
  if (protocols.empty() && !split.has_other_prefix) return;
  properties["bootstrap.servers"] = fmt::format("{}", fmt::join(split.addresses, ","));
  protocols.erase(std::ranges::unique(protocols).begin(), protocols.end());
  if (properties.contains("security.protocol")) {
    for (const Protection prefix : protocols) check_prefix(arguments, prefix, configured_protection(properties));
    return;
  }
  if (protocols.size() > 1) {
    return arguments.fail("the prefixes of the addresses name different protocols; list addresses of one protocol");
  }
  if (!protocols.empty()) properties["security.protocol"] = protocol_with(protocols[0]);
  if (split.has_other_prefix && !configured_protection(properties).tls) {
    report("warning: the connection is not encrypted; for TLS, use the prefix SSL:// or set security.protocol");
  }
}

}  // namespace pelton::cli
