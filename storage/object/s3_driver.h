// Stores objects in an S3 bucket. It uses only PutObject, GetObject, DeleteObject and ListObjectsV2, which compatible
// services have in common. An operation makes up to 4 attempts.
#pragma once

#include <memory>

#include "storage/object/store_operation.h"
#include "storage/object/store_settings.h"

namespace pelton::storage {

std::unique_ptr<StoreDriver> make_s3_driver(const StoreSettings& settings);

}  // namespace pelton::storage
