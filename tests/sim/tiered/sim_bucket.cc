#include "tests/sim/tiered/sim_bucket.h"

#include <array>
#include <utility>

#include "reactor/base/check.h"

namespace pelton::sim {

void SimBucket::begin_faults() {
  has_faults_ = true;
  damages_ = world_.chance(0.25);
  next_period();
}

void SimBucket::end_faults() {
  has_faults_ = damages_ = false;
  fault_chance_ = 0;
}

void SimBucket::next_period() {
  if (!has_faults_) return;
  fault_chance_ = std::array{0.0, 0.0, 0.03, 0.1, 0.4, 1.0}[world_.below(6)];
  spared_ = static_cast<MachineId>(world_.between(1, 6));
  world_.after(world_.between(200 * kMilli, 3 * kSecond), [this] { next_period(); });
}

SimBucket::Fate SimBucket::draw_fate(MachineId machine) {
  Fate fate{down ? Fate::Kind::kRejected : Fate::Kind::kServed, world_.latency(kMilli, 60 * kMilli),
            world_.latency(kMilli, 60 * kMilli)};
  if (down || machine == spared_ || !world_.chance(fault_chance_)) return fate;
  fate.kind = static_cast<Fate::Kind>(world_.below(4));
  if (fate.kind == Fate::Kind::kServed || world_.chance(0.1)) {
    world_.count(Fault::kStalledStoreRequest);
    uint64_t& delay_ns = world_.chance(0.5) ? fate.request_ns : fate.response_ns;
    delay_ns = world_.between(200 * kMilli, 3 * kSecond);
  }
  return fate;
}

// A broker remembers a failed download for up to 4 s.
void SimBucket::note_failure() { failures_show_until_ns_ = world_.now_ns() + 8 * kSecond; }

void SimBucket::apply_late(std::function<void()> change) {
  world_.count(Fault::kLateStoreWrite);
  note_failure();
  world_.after(world_.between(10 * kMilli, 3 * kSecond), std::move(change));
}

// The CRC of a batch covers its last byte.
void SimBucket::maybe_damage(std::vector<uint8_t>& batches) {
  if (!damages_ || batches.empty() || !world_.chance(0.05)) return;
  world_.count(Fault::kDamagedDownload);
  note_failure();
  batches.back() ^= 1;
}

SimBucket::Copy& SimBucket::copy_of(const storage::ObjectName& name) {
  return copies_[{name.partition.topic_id, name.partition.index}][{name.start_offset, name.segment_id}];
}

void SimBucket::put(const std::string& key, std::vector<uint8_t> bytes) {
  world_.trace(("put " + key).c_str(), bytes.size());
  // A broker repairs a loss that comes before its confirmation of the copy.
  if (planted_ == TierFault::kLostUploads && world_.chance(0.05))
    world_.after(5 * kSecond, [this, key] { remove(key); });
  if (const auto name = storage::parse_object_key(kPrefix, key)) {
    Copy& copy = copy_of(*name);
    copy.objects.set(std::to_underlying(name->kind));
    if (name->kind == storage::ObjectKind::kManifest) {
      storage::Manifest earlier = std::exchange(copy.manifest, storage::decode_manifest(bytes).value());
      // The second upload of a lost copy has the time at which the first one finished.
      earlier.segment.event_timestamp_ms = copy.manifest.segment.event_timestamp_ms;
      if (find(key) != nullptr) objects_[key] = storage::encode_manifest(earlier);
      if (planted_ == TierFault::kLostAborts) {
        copy.manifest.indexes.back() = {};
        bytes = storage::encode_manifest(copy.manifest);
      }
    }
    CHECK(find(key) == nullptr || *find(key) == bytes, "a retry writes the same bytes, because it may arrive first");
  }
  objects_[key] = std::move(bytes);
}

void SimBucket::remove(const std::string& key) {
  world_.trace(("remove " + key).c_str());
  if (planted_ == TierFault::kIgnoredDeletions) return;
  removed_.insert(key);
  if (objects_.erase(key) == 0) return;
  if (const auto name = storage::parse_object_key(kPrefix, key)) {
    copy_of(*name).objects.reset(std::to_underlying(name->kind));
  }
}

const std::vector<uint8_t>* SimBucket::find(const std::string& key) const {
  const auto found = objects_.find(key);
  return found != objects_.end() ? &found->second : nullptr;
}

storage::ObjectPage SimBucket::list(const std::string& prefix, const std::string& token) {
  const uint64_t limit = world_.chance(0.5) ? 1'000 : world_.below(8);
  storage::ObjectPage page;
  auto at = objects_.lower_bound(token.empty() ? prefix : token);
  for (; at != objects_.end() && at->first.starts_with(prefix); ++at) {
    if (page.objects.size() == limit) {
      page.next_token = at->first;
      break;
    }
    page.objects.push_back({at->first, at->second.size()});
  }
  return page;
}

}  // namespace pelton::sim
