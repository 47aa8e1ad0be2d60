// Stores each object as a file under a root directory, which several brokers may share.
//
// The root is opened for every operation and is never created, so a missing mount makes the store unavailable. An
// upload is written and synced in kUploadDirectory, and then renamed; O_TMPFILE would not work on NFS. The file of an
// interrupted upload is deleted by the next write or deletion of its key, and after a day by that of any key.
#pragma once

#include <cstddef>
#include <memory>
#include <string>

#include "storage/object/store_operation.h"

namespace pelton::storage {

inline constexpr const char* kUploadDirectory = ".pelton-uploads";
inline constexpr size_t kDirectoryPageKeys = 4'000;

std::unique_ptr<StoreDriver> make_directory_driver(std::string root);

}  // namespace pelton::storage
