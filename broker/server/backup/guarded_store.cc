#include "broker/server/backup/guarded_store.h"

#include <fmt/format.h>

#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

#include "broker/api/services/services.h"
#include "broker/core/metadata/well_known.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/replica/remote/store_access.h"
#include "broker/replica/remote/store_identity.h"
#include "reactor/base/duration.h"
#include "storage/remote/backup_format.h"

namespace pelton::broker {
namespace {

// Uploads share a check for this long, which saves round trips. Each removal or backup has its own check.
constexpr int64_t kOwnerCheckReuseMs = 500;

class GuardedStore final : public storage::ObjectStore {
 public:
  GuardedStore(BrokerShard& here, StoreAccess& access, std::unique_ptr<storage::ObjectStore> store)
      : here_(here), access_(access), store_(std::move(store)) {}

  void put(std::string key, std::vector<uint8_t> bytes, Callback<void> done) override {
    const bool is_backup = key.starts_with(node_object_key(here_, storage::kBackupFolder));
    if ((recently_checked() && !is_backup) || key == node_object_key(here_, storage::kOwnerFolder)) {
      return store_->put(std::move(key), std::move(bytes), std::move(done));
    }
    auto change = [this, key, content = std::move(bytes)](Callback<void> then) mutable {
      store_->put(key, std::move(content), std::move(then));
    };
    check(std::move(done), std::move(change), is_backup);
  }
  void put_file(std::string key, storage::UploadSource source, Callback<void> done) override {
    if (recently_checked()) return store_->put_file(std::move(key), source, std::move(done));
    check(std::move(done),
          [this, key, source](Callback<void> then) { store_->put_file(key, source, std::move(then)); });
  }
  void remove(std::string key, Callback<void> done) override {
    check(std::move(done), [this, key](Callback<void> then) {
      store_->remove(key, std::move(then));
      if (!access_.on_removal || access_.backup_outdated.exchange(true)) return;
      here_.calls.post(kCatalogShard, [this](BrokerShard&) { access_.on_removal(); });
    });
  }

  void get(std::string key, uint64_t max_bytes, Callback<std::vector<uint8_t>> done) override {
    store_->get(std::move(key), max_bytes, std::move(done));
  }
  void get_range(std::string key, storage::ObjectRange range, Callback<std::vector<uint8_t>> done) override {
    store_->get_range(std::move(key), range, std::move(done));
  }
  void get_to_file(std::string key, storage::ObjectRange range, FileFd target, Callback<void> done) override {
    store_->get_to_file(std::move(key), range, target, std::move(done));
  }
  void list(std::string prefix, std::string token, Callback<storage::ObjectPage> done) override {
    store_->list(std::move(prefix), std::move(token), std::move(done));
  }

 private:
  using Kind = storage::StoreError::Kind;
  using Content = storage::StoreResult<std::vector<uint8_t>>;

  [[nodiscard]] bool owns() const { return access_.state == StoreAccess::State::kOwner; }
  [[nodiscard]] bool recently_checked() const { return owns() && here_.shard.loop().now_ns() < checked_until_ns_; }

  // Uploads and deletions have verified the store's identity. For a backup, the owner record is enough evidence.
  void check(Callback<void> done, std::move_only_function<void(Callback<void>)> change, bool is_backup = false) {
    auto decide = [then = std::move(done), start = std::move(change)](storage::StoreResult<void> allowed) mutable {
      allowed ? start(std::move(then)) : then(std::move(allowed));
    };
    auto on_read = [this, is_backup, began_ns = here_.shard.loop().now_ns(),
                    next = std::move(decide)](const Content& content) mutable {
      storage::StoreResult<void> allowed = judge(content);
      checked_until_ns_ = allowed ? began_ns + ns_of_ms(kOwnerCheckReuseMs) : 0;
      if (allowed && !content && is_backup) return check_store_identity(*here_.services->remote, {}, std::move(next));
      next(std::move(allowed));
    };
    store_->get(node_object_key(here_, storage::kOwnerFolder), storage::kMaxOwnerBytes, std::move(on_read));
  }

  // The node's own record may be missing, because a full store accepts no write but still has to allow deletions.
  [[nodiscard]] storage::StoreResult<void> judge(const Content& content) const {
    if (!content && content.error().kind != Kind::kNotFound) return std::unexpected(content.error());
    const auto record = content ? storage::OwnerRecord::parse(as_text(*content)) : std::nullopt;
    if (owns() && !(record && (record->supersedes(access_.claim) || access_.has_overlooked(*record)))) return {};
    return std::unexpected(storage::StoreError{Kind::kRefused, "this node does not own the object store at present"});
  }

  BrokerShard& here_;
  StoreAccess& access_;
  uint64_t checked_until_ns_ = 0;
  std::unique_ptr<storage::ObjectStore> store_;
};

}  // namespace

std::string node_object_key(const BrokerShard& here, std::string_view folder) {
  const TopicInfo* topic = here.catalog ? here.catalog->find(kRemoteMetadataTopic) : nullptr;
  return topic == nullptr ? "" : fmt::format("{}{}{}", here.config.remote.key_prefix, folder, topic->id.to_string());
}

std::unique_ptr<storage::ObjectStore> guard_store(BrokerShard& here, StoreAccess& access,
                                                  std::unique_ptr<storage::ObjectStore> store) {
  return std::make_unique<GuardedStore>(here, access, std::move(store));
}

}  // namespace pelton::broker
