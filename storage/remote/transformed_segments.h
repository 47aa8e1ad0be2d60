// Searches a store for segments that Aiven's plug-in has compressed or encrypted.
#pragma once

#include <string>

#include "storage/object/open_store.h"

namespace pelton::storage {

// Returns the key of such a segment's manifest with the reason, or an empty text. It reads a sample of up to 200
// manifests from the first 100 pages of the listing, and ends at the first failure of the store.
std::string find_transformed_segment(BlockingStore& store, const std::string& prefix);

}  // namespace pelton::storage
