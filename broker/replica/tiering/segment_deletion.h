// SegmentDeletion makes one attempt to delete a remote segment: it records the start, removes the objects, and records
// the end. It wakes its partition when it has ended, and must live until then.
//
// A PUT can take effect after its timeout. A recent segment is therefore removed twice, up to an hour apart, and
// deletions also remove unknown objects below the log start. That hour counts from a time on another broker's clock.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "broker/replica/tiering/tiering_context.h"
#include "storage/object/object_store.h"

namespace pelton::broker {

class SegmentDeletion {
 public:
  enum class Outcome : uint8_t {
    kRunning,
    kDeleted,
    kEmptied,  // The objects are gone, but a write may still arrive. A later attempt records the end.
    kFailed,
  };
  struct Options {
    bool abandoned = false;     // This broker has given the copy up, so its objects can go without a record.
    bool repeated = false;      // An earlier attempt has ended with kEmptied.
    int64_t orphans_below = 0;  // Objects of unknown segments that start below this offset are removed too.
  };

  SegmentDeletion(TieringTarget& target, storage::RemoteSegment segment, Options options);
  SegmentDeletion(const SegmentDeletion&) = delete;
  SegmentDeletion& operator=(const SegmentDeletion&) = delete;

  // Returns whether the segment's last write is so long ago that it cannot arrive any more.
  static bool has_settled(const storage::RemoteSegment& segment, const TieringContext& context);

  [[nodiscard]] Outcome outcome() const { return outcome_; }
  [[nodiscard]] bool recorded() const { return recorded_; }
  // Returns whether the record of the start was sent and may still take effect.
  [[nodiscard]] bool in_doubt() const { return published_ && !recorded_; }
  [[nodiscard]] bool abandoned() const { return options_.abandoned; }
  [[nodiscard]] const storage::RemoteSegment& segment() const { return segment_; }

 private:
  void list_orphans();
  void record_start();
  void on_start_recorded(proto::ErrorCode error);
  void add_orphans();
  void remove_next();
  void record_end();
  void fail(std::string_view cause);
  void end(Outcome outcome);

  TieringTarget& target_;
  storage::RemoteSegment segment_;
  Options options_;
  bool settled_;
  bool published_ = false;
  bool recorded_ = false;
  storage::ObjectPage listed_;
  std::vector<std::string> keys_;  // They are removed from the back, so the manifest goes before its data.
  Outcome outcome_ = Outcome::kRunning;
};

}  // namespace pelton::broker
