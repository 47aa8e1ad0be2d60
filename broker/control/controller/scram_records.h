// Plans the metadata records that create SCRAM credentials.
#pragma once

#include <string_view>

#include "broker/core/config/broker_config.h"
#include "broker/core/metadata/metadata_record.h"
#include "broker/core/metadata/replay.h"
#include "proto/sasl/scram_crypto.h"

namespace pelton::broker {

// Returns whether the directory's metadata.version can store SCRAM credentials.
bool supports_scram(const CatalogReplay& state);

void add_scram_record(proto::sasl::ScramHash hash, std::string_view user,
                      const proto::sasl::ScramCredential& credential, MetadataRecords& records);

}  // namespace pelton::broker
