#include "broker/server/backup/store_ownership.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "broker/api/services/services.h"
#include "broker/replica/remote/remote_budgets.h"
#include "broker/replica/remote/remote_health.h"
#include "broker/replica/remote/remote_tier.h"
#include "broker/replica/remote/store_identity.h"
#include "broker/replica/tiering/tiering_shard.h"
#include "broker/server/backup/guarded_store.h"
#include "reactor/base/duration.h"
#include "reactor/base/log.h"
#include "storage/dir/log_dirs.h"
#include "storage/file/lookup_files.h"
#include "storage/format/own_files.h"
#include "storage/remote/backup_format.h"

namespace pelton::broker {
namespace {

constexpr int64_t kOwnerWatchPollMs = 2'000;
constexpr int64_t kReadOnlyReminderMs = 120'000;
// A former owner's last write may replace a new claim, so the first renewals follow sooner.
constexpr int kQuickRenewals = 2;
// A random part keeps the terms of two nodes apart that claim the store at the same moment.
constexpr int64_t kTermsPerMs = 100'000;

}  // namespace

StoreOwnership::StoreOwnership(BrokerShard& home, RemoteTier& remote)
    : home_(home), remote_(remote), started_ms_(home.shard.io().wall_ms()) {
  if (!home.config.cluster.enabled) {
    remote.access.state = State::kChecking;
    if (node_object_key(home, storage::kOwnerFolder).empty()) home.start_timer(listing_, 0);
  }
  FileSystem& files = home.shard.io().files();
  for (const storage::LogDir* directory : home.log_dirs.online()) {
    if (files.exists(directory->path() + "/" + storage::kStoreReadOnlyFile)) remote.access.state = State::kReadOnly;
    if (home.config.cluster.enabled && files.exists(directory->path() + "/" + storage::kStoreUsedFile)) {
      remote.access.member_has_seen_segment = true;
    }
    const auto text = read_file(files, directory->path() + "/" + storage::kStoreClaimFile, storage::kMaxOwnerBytes);
    const auto permit = storage::OwnerRecord::parse(text.value_or(""));
    if (permit && permit->supersedes(permit_)) permit_ = *permit;
  }
  const auto used =
      read_file(files, home.log_dirs.metadata().path() + "/" + storage::kStoreUsedFile, storage::kMaxOwnerBytes);
  if (used && Uuid::parse(*used) && !home.config.cluster.enabled) {
    noted_record_ = fmt::format("{}{}{}", remote.key_prefix, storage::kOwnerFolder, *used);
    remote.access.expected_record = noted_record_;
  }
  home.metadata_listeners.push_back(this);
  poll_after(0);
}

StoreOwnership::~StoreOwnership() {
  home_.shard.loop().timers().cancel(timer_);
  home_.shard.loop().timers().cancel(listing_);
}

int64_t StoreOwnership::interval_ms() const { return storage::owner_interval_ms(home_.config.remote.task_interval_ms); }

void StoreOwnership::poll_after(int64_t delay_ms) {
  in_flight_ = false;
  home_.start_timer(timer_, ns_of_ms(delay_ms));
}

void StoreOwnership::on_catalog_applied(BrokerShard& here) {
  if (awaits_topic_ && !node_object_key(here, storage::kOwnerFolder).empty()) poll_after(0);
}

void StoreOwnership::poll() {
  if (releasing_) return;
  if (remote_.access.state == State::kReadOnly) {
    remote_.health.report_error(RemoteActivity::kOwnership, fmt::format("Nothing is uploaded or deleted, because {}",
                                                                        remote_.access.hold_reason()));
    return poll_after(kReadOnlyReminderMs);
  }
  awaits_topic_ = node_object_key(home_, storage::kOwnerFolder).empty();
  if (!awaits_topic_) read_record();
}

// A node that has never had a tiered topic may have been started on an empty disk by mistake.
void StoreOwnership::mention_backups() {
  if (listings_left_-- == 0) return;
  const std::string folder = remote_.key_prefix + std::string(storage::kBackupFolder);
  remote_.store.list(folder, "", [this, folder](const storage::StoreResult<storage::ObjectPage>& page) {
    if (!page) return home_.start_timer(listing_, ns_of_ms(std::max(interval_ms(), kOwnerWatchPollMs)));
    std::vector<std::pair<int64_t, Uuid>> found;
    for (const storage::ObjectInfo& object : page->objects) {
      const auto id = object.key.starts_with(folder) ? Uuid::parse(object.key.substr(folder.size())) : std::nullopt;
      if (id && object.key != node_object_key(home_, storage::kBackupFolder))
        found.emplace_back(object.modified_ms, *id);
    }
    if (found.empty()) return;
    log_warn(
        "This node began without tiered topics, but its object store has the backup {}{}. If the node has lost its "
        "disk, "
        "stop it, move the contents of its log directories away and run 'pelton-cli log restore'",
        std::ranges::max(found).second.to_string(),
        found.size() > 1 ? fmt::format(" and {} more", found.size() - 1) : "");
  });
}

void StoreOwnership::read_record() {
  in_flight_ = true;
  auto on_read = [this](const storage::StoreResult<std::vector<uint8_t>>& content) {
    std::optional<storage::OwnerRecord> record;
    if (content) {
      record = storage::OwnerRecord::parse(as_text(*content)).value_or(storage::kUnknownOwner);
    } else if (content.error().kind == storage::StoreError::Kind::kDamaged) {
      record = storage::kUnknownOwner;
    } else if (content.error().kind != storage::StoreError::Kind::kNotFound) {
      return on_read_failed(content.error());
    }
    record_missing_ = !record;
    record || remote_.access.state != State::kShared ? on_record(record) : look_for_backup();
  };
  remote_.store.get(node_object_key(home_, storage::kOwnerFolder), storage::kMaxOwnerBytes, on_read);
}

// A cluster that has grown from a single node needs a record even if that node has left only its backup.
void StoreOwnership::look_for_backup() {
  auto on_read = [this](const storage::StoreResult<std::vector<uint8_t>>& content) {
    if (content) return on_record(storage::OwnerRecord{});
    if (content.error().kind == storage::StoreError::Kind::kUnavailable) on_read_failed(content.error());
  };
  remote_.store.get_range(node_object_key(home_, storage::kBackupFolder), {0, storage::kBackupHeaderBytes}, on_read);
}

void StoreOwnership::on_record(const std::optional<storage::OwnerRecord>& record) {
  const State state = remote_.access.state;
  if (state == State::kShared) {
    if (record) renew({.generation = record->generation, .term = record->term + 1});
  } else if (state != State::kOwner) {
    if (!home_.stopping) contend(record.value_or(storage::OwnerRecord{}));
  } else if (record && record->supersedes(remote_.access.claim)) {
    yield("Another node has taken the object store over");
  } else if (record && remote_.access.has_overlooked(*record)) {
    watched_.reset();
    contend(*record);
  } else {
    renew(remote_.access.claim);
  }
}

void StoreOwnership::contend(const storage::OwnerRecord& record) {
  if (record.generation > permit_.generation) return yield("Another node has taken the object store over");
  if (record.generation < permit_.generation) {
    if (record.time_ms <= permit_.time_ms) return claim(record);
    return yield("Another node has written to the object store since this node was restored");
  }
  const uint64_t now_ns = home_.shard.loop().now_ns();
  if (watched_ != record) {
    // A change with an earlier time may be a delayed write of this node's previous process.
    if (watched_ && record.time_ms > started_ms_) return yield("Another copy of this node is using the object store");
    const int64_t watch_ms = record.watch_ms(interval_ms());
    if (!watched_ && watch_ms > 0) {
      log_info("Uploads wait for {} ms, to make sure that no other node is using the object store", watch_ms);
    }
    watched_ = record;
    watch_until_ns_ = now_ns + ns_of_ms(watch_ms);
  }
  if (now_ns >= watch_until_ns_) return claim(record);
  set_state(State::kChecking);
  poll_after(std::min(interval_ms(), kOwnerWatchPollMs));
}

// The clock puts the term above that of a previous process whose claim is still on its way.
void StoreOwnership::claim(const storage::OwnerRecord& previous) {
  const int64_t lowest = std::max(previous.term + 1, home_.shard.loop().wall_ms() * kTermsPerMs);
  const auto jitter = static_cast<int64_t>(home_.shard.io().random() % uint64_t{kTermsPerMs});
  remote_.access.claimed_without_record = previous.term == 0;
  if (remote_.access.claim.term == 0)
    remote_.access.claim = {.generation = permit_.generation, .term = lowest + jitter};
  renew(remote_.access.claim);
  set_state(State::kOwner);
}

// The file keeps this node from claiming the store at a later startup, while the owner happens to be down.
void StoreOwnership::yield(std::string_view reason) {
  log_error(
      "{}. This node no longer changes the store, so its disk keeps filling. If it should own the store, stop it and "
      "run 'pelton-cli log take-over'",
      reason);
  set_state(State::kReadOnly);
  const std::string path = home_.log_dirs.metadata().path() + "/" + storage::kStoreReadOnlyFile;
  home_.storage.files->work().run(
      path, nullptr, [path](FileSystem& files) { return write_file_atomically(files, path, ""); },
      [path](Status written) {
        if (!written) log_error("Cannot create {}: {}. Create it before a restart", path, to_string(written.error()));
      });
  poll_after(0);
}

void StoreOwnership::renew(storage::OwnerRecord record) {
  record.time_ms = home_.shard.loop().wall_ms();
  record.interval_ms = releasing_ ? 0 : interval_ms();
  auto write = [this, text = record.text()](const storage::StoreResult<void>& identified) {
    if (!identified) return on_written(identified);
    remote_.store.put(node_object_key(home_, storage::kOwnerFolder), {text.begin(), text.end()},
                      [this](const storage::StoreResult<void>& written) { on_written(written); });
  };
  if (!record_missing_) return write({});
  // The store may be an empty mount point, or have another prefix.
  if (!remote_.budgets.known_objects.is_usable()) return poll_after(std::min(interval_ms(), kOwnerWatchPollMs));
  check_store_identity(remote_, {}, std::move(write));
}

void StoreOwnership::on_written(const storage::StoreResult<void>& written) {
  const bool soon = !written || writes_ < kQuickRenewals;
  poll_after(soon ? std::min(interval_ms(), kOwnerWatchPollMs) : interval_ms());
  if (written && soon) ++writes_;
  if (written) note_store_used();
  if (written) return remote_.health.report_success(RemoteActivity::kOwnership);
  remote_.health.report_error(RemoteActivity::kOwnership, "Cannot write the owner record: " + written.error().message);
}

// Until its first upload, a node may change its store freely. The next renewal repeats a failed write.
void StoreOwnership::note_store_used() {
  const std::string key = node_object_key(home_, storage::kOwnerFolder);
  if (remote_.access.state != State::kOwner || home_.stopping || key.empty() || key == noted_record_) return;
  if (remote_.budgets.known_objects.sample().empty()) return;
  noted_record_ = key;
  const std::string path = home_.log_dirs.metadata().path() + "/" + storage::kStoreUsedFile;
  const std::string name = key.substr(key.rfind('/') + 1);
  home_.storage.files->work().run(
      path, nullptr, [path, name](FileSystem& files) { return write_file_atomically(files, path, name); },
      [this](Status written) {
        if (!written) noted_record_.clear();
      });
}

void StoreOwnership::on_read_failed(const storage::StoreError& error) {
  if (remote_.access.state == State::kShared) return poll_after(std::max(interval_ms(), kOwnerWatchPollMs));
  remote_.health.report_error(
      RemoteActivity::kOwnership,
      "Cannot read the owner record, which in S3 needs s3:GetObject and s3:ListBucket: " + error.message);
  if (remote_.access.state != State::kOwner) {
    set_state(State::kUnreachable);
    // An outage keeps a running owner from writing, so it does not count as silence.
    if (watched_) watch_until_ns_ = home_.shard.loop().now_ns() + ns_of_ms(watched_->watch_ms(interval_ms()));
  }
  poll_after(std::min(interval_ms(), kOwnerWatchPollMs));
}

void StoreOwnership::set_state(State state) {
  if (remote_.access.state.exchange(state) == state || remote_.access.hold_reason() != nullptr) return;
  for (ShardId id = 0; id < home_.shard.count(); ++id) {
    home_.calls.post(id, [](BrokerShard& there) {
      if (there.services->tiering != nullptr) there.services->tiering->start();
    });
  }
}

bool StoreOwnership::release() {
  if (remote_.access.state != State::kOwner) return true;
  if (!in_flight_ && !std::exchange(releasing_, true)) read_record();
  return !in_flight_;
}

}  // namespace pelton::broker
