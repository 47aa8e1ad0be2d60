// Warns at startup of valid security settings under which no client can log in or do anything.
#pragma once

namespace pelton::broker {

struct BrokerShard;

// Call it for one shard, after the catalog and the SASL settings are loaded.
void warn_of_lockouts(BrokerShard& here);

}  // namespace pelton::broker
