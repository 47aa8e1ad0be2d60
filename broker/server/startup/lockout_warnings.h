// Warns at startup of valid security settings under which no client can log in or do anything.
#pragma once

#include <string>
#include <vector>

namespace pelton::broker {

struct BrokerShard;
namespace sasl {
struct ListenerSasl;
}

// Returns the warnings that need no catalog, which --check-config repeats.
std::vector<std::string> missing_user_warnings(const sasl::ListenerSasl& settings, const std::string& listener);

// Call it for one shard, after the catalog and the SASL settings are loaded.
void warn_of_lockouts(BrokerShard& here);

}  // namespace pelton::broker
