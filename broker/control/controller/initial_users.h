// InitialUsers creates each credential of pelton.scram.initial.users once, so that a deleted user stays deleted.
//
// The file kInitialUsersFile beside the metadata log has a line with the mechanism and the name of each credential that
// the key has named and that has existed.
#pragma once

#include <string>

#include "broker/core/metadata/metadata_record.h"
#include "broker/core/metadata/replay.h"
#include "broker/core/shard/broker_shard.h"

namespace pelton::broker {

class InitialUsers {
 public:
  // Adds the credentials that are due. It blocks and runs PBKDF2, so only startup may call it. A new metadata log has
  // had no users, whatever the file says.
  void plan(BrokerShard& here, const CatalogReplay& state, bool is_new_log, MetadataRecords& records);
  // Starts to write the file if it has changed. Call it when the records are durable.
  void remember(BrokerShard& here);

 private:
  std::string unsaved_;
};

}  // namespace pelton::broker
