// A single node's view of the object store, which changes an object only after it has read the owner record.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "storage/object/object_store.h"

namespace pelton::broker {

struct BrokerShard;
struct StoreAccess;

// Returns the key of this node's object in the folder, or an empty text while __remote_log_metadata does not exist.
std::string node_object_key(const BrokerShard& here, std::string_view folder);

// The owner record itself can always be written. `access` must outlive the result.
std::unique_ptr<storage::ObjectStore> guard_store(BrokerShard& here, StoreAccess& access,
                                                  std::unique_ptr<storage::ObjectStore> store);

}  // namespace pelton::broker
