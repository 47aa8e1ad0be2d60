// Stores objects in an S3 bucket. It uses only PutObject, GetObject, DeleteObject, ListObjectsV2 and multipart uploads,
// which compatible services have in common.
#pragma once

#include <memory>

#include "storage/object/store_operation.h"
#include "storage/object/store_settings.h"

namespace pelton::storage {

std::unique_ptr<StoreDriver> make_s3_driver(const StoreSettings& settings);

}  // namespace pelton::storage
