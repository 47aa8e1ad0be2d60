// The object that names the single node which may change a store: <prefix>pelton-owner/<id of __remote_log_metadata>.
//
// It is one line of text with the version 1 and the fields of OwnerRecord. docs/design/restore.md has the protocol.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "storage/remote/backup_format.h"

namespace pelton::storage {

inline constexpr std::string_view kOwnerFolder = "pelton-owner/";
inline constexpr size_t kMaxOwnerBytes = 1024;
inline constexpr int64_t kMaxOwnerNumber = int64_t{1} << 62;

// A broker does not change the store if one of its log directories has this file.
inline constexpr const char* kStoreReadOnlyFile = "pelton-store-read-only";
// This file in a log directory holds an OwnerRecord with the node's generation. The node may replace an owner of a
// lower generation that has not written after the record's time. Without the file, the generation is 0.
inline constexpr const char* kStoreClaimFile = "pelton-store-claim";
// This file beside the catalog has the name of the owner record that the node has written to a store with its segments.
inline constexpr const char* kStoreUsedFile = "pelton-store-used";

struct OwnerRecord {
  int64_t generation = 0;   // A restore or an explicit takeover raises it.
  int64_t term = 0;         // Each process of an owner has a higher one. It is 0 if the writer is unknown.
  int64_t time_ms = 0;      // It is the time of the write.
  int64_t interval_ms = 0;  // The next write follows after this time. It is 0 if the owner has stopped.

  [[nodiscard]] bool supersedes(const OwnerRecord& other) const;
  // Returns how long the record must stay unchanged to show that its writer is gone.
  [[nodiscard]] int64_t watch_ms(int64_t own_interval_ms) const;
  // Release 0.2.0 writes no owner record, so a later backup in its format counts as one.
  void include_old_backup(const BackupHeader& backup, int64_t backup_interval_ms, int64_t now_ms);

  [[nodiscard]] std::string text() const;
  static std::optional<OwnerRecord> parse(std::string_view text);

  friend bool operator==(const OwnerRecord&, const OwnerRecord&) = default;
};

// It takes the place of a damaged record. A running owner replaces it with its next write.
inline constexpr OwnerRecord kUnknownOwner{.interval_ms = 1};

// Returns the interval between an owner's writes for a value of remote.log.manager.task.interval.ms.
int64_t owner_interval_ms(int64_t task_interval_ms);

}  // namespace pelton::storage
