#include "broker/replica/tiering/prefix_supplier.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "broker/replica/follower/prefix_download.h"
#include "storage/file/lookup_files.h"
#include "storage/log/files/remote_join.h"

namespace pelton::broker {

bool may_request_prefix(Partition& partition) {
  const storage::Log& log = partition.log();
  return partition.config().remote_storage && log.failed() && log.home() != nullptr && !log.home()->offline();
}

void PrefixSupplier::update() {
  constexpr int64_t kPollMs = 1000;
  Partition* partition = target_.replica();
  if (partition == nullptr || !may_request_prefix(*partition)) {
    local_start_.reset();
  } else if (idle()) {
    target_.context.here.start_timer(poll_, ns_of_ms(kPollMs));
  }
}

Partition* PrefixSupplier::waiting_replica() const {
  Partition* partition = target_.replica();
  if (partition == nullptr || !may_request_prefix(*partition) || partition->log().unopened()) return nullptr;
  return target_.context.tier.metadata.is_current(target_.key()) ? partition : nullptr;
}

void PrefixSupplier::poll() {
  if (busy_ || target_.context.lifetime.ended() || target_.context.here.stopping) return;
  Partition* partition = waiting_replica();
  if (partition == nullptr) return target_.wake();
  const auto found = std::make_shared<std::optional<int64_t>>();
  auto look = [found, directory = partition->log().directory()](FileSystem& files) {
    *found = storage::find_prefix_request(files, directory);
    return Status();
  };
  run_on_disk(*partition, std::move(look), [this, found](Status) { local_start_ = *found; });
}

bool PrefixSupplier::start(bool may_import) {
  Partition* partition = local_start_ && !busy_ ? waiting_replica() : nullptr;
  if (partition == nullptr) return false;
  TieringContext& context = target_.context;
  busy_ = true;
  context.deletions.start_job();
  // The same accident may have taken the newest records of __remote_log_metadata.
  const storage::RemoteSegment* last = last_remote_segment(context.tier, *partition);
  storage::OffsetRange unknown{last != nullptr ? last->end_offset + 1 : partition->log().log_start_offset(),
                               *std::exchange(local_start_, std::nullopt)};
  // Objects beyond a single node's last offset belong to a history that it has abandoned.
  const int64_t former_end = partition->log().next_offset();
  if (!partition->is_replicated() && former_end > 0) unknown.end = std::min(unknown.end, former_end);
  const bool follows = partition->is_replicated() && partition->leader_id() >= 0 &&
                       partition->leader_id() != context.here.config.node_id;
  if ((follows && last != nullptr) || unknown.begin >= unknown.end) {
    download();
  } else if (!may_import) {
    end_job();
  } else {
    // A follower only checks the store. Its leader may be waiting for it, and an empty log could lead next.
    import_.start(follows ? storage::OffsetRange{} : unknown,
                  [this](bool complete) { complete ? download() : end_job(); });
  }
  return true;
}

void PrefixSupplier::download() {
  Partition* partition = waiting_replica();
  if (partition == nullptr) return end_job();
  const storage::RemoteSegment* last = last_remote_segment(target_.context.tier, *partition);
  if (last == nullptr) return reply(std::nullopt);
  auto done = [this](std::optional<storage::RemotePrefix> prefix) { prefix ? reply(std::move(prefix)) : end_job(); };
  recover_prefix(target_.context.tier, *partition, *last, target_.context.lifetime.guard(done));
}

void PrefixSupplier::reply(std::optional<storage::RemotePrefix> prefix) {
  end_job();
  Partition* partition = waiting_replica();
  if (partition == nullptr) return;
  auto write = [result = std::move(prefix), directory = partition->log().directory()](FileSystem& files) {
    return storage::write_prefix_reply(files, directory, result);
  };
  run_on_disk(*partition, std::move(write), [this](Status wrote) {
    if (!wrote) target_.report_error(RemoteActivity::kMetadata, "save the remote history", to_string(wrote.error()));
  });
}

// A job in the queue of the partition directory would delay the load.
void PrefixSupplier::run_on_disk(Partition& partition, std::function<Status(FileSystem&)> work,
                                 std::function<void(Status)> done) {
  const TieringContext& context = target_.context;
  busy_ = true;
  context.here.storage.files->work().run(partition.log().home()->path() + "/.prefixes", nullptr, std::move(work),
                                         context.lifetime.guard([this, then = std::move(done)](Status outcome) {
                                           busy_ = false;
                                           then(outcome);
                                           target_.wake();
                                         }));
}

void PrefixSupplier::end_job() {
  busy_ = false;
  target_.context.deletions.end_job();
  target_.wake();
}

}  // namespace pelton::broker
