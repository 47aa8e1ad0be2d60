// SegmentCopy uploads one segment: it records the start, writes the three objects, and records the end.
//
// A failed step is repeated a few times with the same id and the same bytes, so a late write changes nothing. The
// object wakes its partition when it needs finish() and when it has ended. It must live until then.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "broker/replica/tiering/tiering_context.h"
#include "storage/log/core/log_tiering.h"
#include "storage/log/tiering/segment_upload.h"
#include "storage/remote/manifest.h"

namespace pelton::broker {

class SegmentCopy {
 public:
  enum class Outcome : uint8_t {
    kRunning,
    kCopied,
    kFailed,     // Nothing has been written, or the copy may still be recorded as finished.
    kAbandoned,  // The copy can never become finished, so its objects can be deleted.
  };

  // With `lost`, it writes the objects of that finished copy again, and records nothing.
  SegmentCopy(TieringTarget& target, storage::Log& log, const storage::ClosedSegment& source,
              const storage::RemoteSegment* lost = nullptr);
  SegmentCopy(const SegmentCopy&) = delete;
  SegmentCopy& operator=(const SegmentCopy&) = delete;

  // Writes the manifest and records the end, if the other objects have been written. A restore sees only manifests,
  // so they have to appear in order too.
  void finish();
  // Ends the copy after the step in flight.
  void cancel();

  [[nodiscard]] bool cancelled() const { return cancelled_; }
  [[nodiscard]] Outcome outcome() const { return outcome_; }
  [[nodiscard]] const storage::RemoteSegment& segment() const { return manifest_.segment; }

 private:
  // The second check keeps a copy in a wrong store from becoming one of the known segments.
  enum class Step : uint8_t {
    kPrepare,
    kCheckStore,
    kStart,
    kLog,
    kIndexes,
    kCheckStoreAgain,
    kUploaded,
    kManifest,
    kFinish
  };

  void on_prepared(Result<storage::SegmentUpload> upload);
  void on_unreadable(SysError error);
  void run_step();
  void next_step();
  void publish(storage::RemoteState state);
  [[nodiscard]] bool is_recorded() const;
  void on_published(proto::ErrorCode error);
  // An outage would fail any other upload too.
  void retry(std::string_view cause, bool outage = true);
  void report(std::string_view cause);
  void give_up();
  void end(Outcome outcome);

  TieringTarget& target_;
  storage::Manifest manifest_;
  std::shared_ptr<storage::OpenFile> file_;
  uint32_t file_crc_ = 0;
  std::shared_ptr<storage::DiskScheduler> disk_;
  std::vector<uint8_t> indexes_;
  Step step_ = Step::kPrepare;
  Outcome outcome_ = Outcome::kRunning;
  bool cancelled_ = false;
  bool rewrites_;
  int failures_ = 0;
  Timer retry_ = Timer::bind<&SegmentCopy::run_step>(this);
};

}  // namespace pelton::broker
