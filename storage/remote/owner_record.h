// The object that names the single node which may change a store: <prefix>pelton-owner/<id of __remote_log_metadata>.
//
// It is one line of text with the version 1 and the fields of OwnerRecord. docs/design/restore.md has the protocol.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace pelton::storage {

inline constexpr std::string_view kOwnerFolder = "pelton-owner/";
inline constexpr size_t kMaxOwnerBytes = 1024;
inline constexpr int64_t kMaxOwnerNumber = int64_t{1} << 62;

struct OwnerRecord {
  int64_t generation = 0;   // A restore or an explicit takeover raises it.
  int64_t term = 0;         // Each process of an owner has a higher one. It is 0 if the writer is unknown.
  int64_t time_ms = 0;      // It is the time of the write.
  int64_t interval_ms = 0;  // The next write follows after this time. It is 0 if the owner has stopped.

  [[nodiscard]] bool supersedes(const OwnerRecord& other) const;
  // Returns how long the record must stay unchanged to show that its writer is gone.
  [[nodiscard]] int64_t watch_ms(int64_t own_interval_ms) const;

  [[nodiscard]] std::string text() const;
  static std::optional<OwnerRecord> parse(std::string_view text);

  friend bool operator==(const OwnerRecord&, const OwnerRecord&) = default;
};

// It takes the place of a damaged record. A running owner replaces it with its next write.
inline constexpr OwnerRecord kUnknownOwner{.interval_ms = 1};

// Returns the interval between an owner's writes for a value of remote.log.manager.task.interval.ms.
int64_t owner_interval_ms(int64_t task_interval_ms);

}  // namespace pelton::storage
