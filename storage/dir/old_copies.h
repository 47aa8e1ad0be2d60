// These functions delete or keep a directory in `home` that holds an old copy of a partition. They work in the
// background, and do nothing if the directory does not exist.
#pragma once

#include <functional>
#include <string>

#include "storage/dir/log_dir.h"
#include "storage/log/write/log_deletion.h"

namespace pelton::storage {

// The copy's *.cut files move to a new -stray directory first, because no other replica has their bytes. A step
// that fails is repeated, as LogDeletion::delete_partition() repeats its rename.
void delete_old_copy(ShardStorage& storage, const LogDir& home, const TopicPartition& id, LogDeletion::Unrenamed copy);

// Gives the copy a random -stray name, under which the broker never deletes it. `kept` gets the path of the copy, which
// is the old one if the rename has failed.
void keep_old_copy(ShardStorage& storage, const LogDir& home, const TopicPartition& id, const std::string& path,
                   std::move_only_function<void(const std::string&)> kept);

}  // namespace pelton::storage
