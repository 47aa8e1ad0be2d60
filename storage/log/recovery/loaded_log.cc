#include "storage/log/recovery/loaded_log.h"

#include <tuple>
#include <utility>

#include "storage/file/lookup_files.h"

namespace pelton::storage {

void LoadedLog::take_from(Log::Parts& log) {
  // A recovery that has resumed at the end of the log has seen no batch. An error only leaves the offset unknown.
  if (!log.active().records_end) std::ignore = log.active().next_offset();
  for (const auto& segment : log.segments) {
    segments.push_back({segment->base_offset(), segment->size(), segment->transactions_checked,
                        segment->aborts_checksum, segment->damage, segment->records_end});
  }
  epochs = log.epochs.history();
  producers = std::move(log.producers);
  log_start_offset = log.offsets.start();
  end = log.offsets.written_end();
  unsynced_roll = log.sync.unsynced_roll();
  bytes_after_resume_point = log.bytes_after_resume_point;
  unsynced = log.storage.files->unsynced().take(*log.directory);
}

void LoadedLog::move_into(Log::Parts& log) {
  ShardStorage& storage = log.storage;
  for (const SegmentInfo& info : segments) {
    auto segment =
        std::make_unique<Segment>(*storage.descriptors, *storage.index_blocks, log.directory, info.base_offset);
    segment->set_index_interval(log.config.index_interval_bytes);
    segment->set_size(info.size);
    segment->set_name_durable();
    segment->transactions_checked = info.transactions_checked;
    segment->aborts_checksum = info.aborts_checksum;
    segment->damage = info.damage;
    segment->records_end = info.records_end;
    log.segments.push_back(std::move(segment));
  }
  log.epochs.replace(std::move(epochs));
  log.producers = std::move(producers);
  if (storage.on_producers_added) storage.on_producers_added();
  log.offsets.reset(log_start_offset, end);
  log.sync.restart_from(unsynced_roll, end);
  log.bytes_after_resume_point = bytes_after_resume_point;
  log.draw_roll_jitter();
  for (const SyncPath& path : unsynced) storage.files->unsynced().add(path);
}

}  // namespace pelton::storage
