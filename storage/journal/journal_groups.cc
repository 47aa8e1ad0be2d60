#include "storage/journal/journal_groups.h"

#include <algorithm>

#include "reactor/base/check.h"
#include "storage/journal/shared_journal.h"

namespace pelton::storage {

JournalGroups::JournalGroups(const std::vector<std::string>& directories, JournalOptions options, size_t shards,
                             size_t max_groups)
    : shards_(shards), groups_(std::min({shards, max_groups, kMaxGroups})) {
  std::vector<size_t> sizes(groups_.size());
  for (size_t shard = 0; shard < shards; ++shard) ++sizes[group_of(shard)];
  for (size_t group = 0; group < groups_.size(); ++group) {
    for (const std::string& directory : directories) {
      groups_[group][directory] = std::make_shared<SharedJournal>(directory, options, sizes[group], groups_.size());
    }
  }
}

std::shared_ptr<SharedJournal> JournalGroups::journal(ShardId shard, const std::string& directory) const {
  const auto& journals = groups_[group_of(shard)];
  const auto found = journals.find(directory);
  CHECK(found != journals.end(), "every log directory is known at startup");
  return found->second;
}

void JournalGroups::end_gathering(Shard& here) const {
  for (const auto& [directory, journal] : groups_[group_of(here.id())]) journal->end_gathering(here);
}

}  // namespace pelton::storage
