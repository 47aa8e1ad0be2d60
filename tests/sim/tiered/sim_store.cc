#include "tests/sim/tiered/sim_store.h"

#include <list>
#include <optional>
#include <utility>

#include "proto/records/crc32c.h"

namespace pelton::sim {
namespace {

class SimStore final : public storage::ObjectStore {
 public:
  SimStore(SimBucket& bucket, Shard& shard, MachineId machine) : bucket_(bucket), shard_(shard), machine_(machine) {}

  void put(std::string key, std::vector<uint8_t> bytes, Callback<void> done) override {
    const Fault step = key.ends_with(".indexes") ? Fault::kAtIndexesUpload : Fault::kAtManifestUpload;
    request<void>(step, key, std::move(done), [=, this](bool late) { return write(key, bytes, late); });
  }

  void put_file(std::string key, storage::UploadSource source, Callback<void> done) override {
    request<void>(Fault::kAtLogUpload, key, std::move(done), [=, this](bool late) -> Outcome<void> {
      Content bytes(source.length);
      if (shard_.io().files().pread(source.file, bytes, source.position).value_or(0) != source.length) {
        return failure(ErrorKind::kLocalFile, "the file cannot be read");
      }
      if (source.crc && source.crc != proto::crc32c_extend(0, bytes)) return failure(ErrorKind::kDamaged, "wrong CRC");
      return write(key, bytes, late);
    });
  }

  void get(std::string key, uint64_t max_bytes, Callback<std::vector<uint8_t>> done) override {
    request<Content>(std::nullopt, key, std::move(done), [=, this](bool) -> Outcome<Content> {
      const uint64_t size = bucket_.find(key) != nullptr ? bucket_.find(key)->size() : 0;
      if (size > max_bytes) return failure(ErrorKind::kDamaged, key + " is too large");
      return read(key, {0, size});
    });
  }

  void get_range(std::string key, storage::ObjectRange range, Callback<std::vector<uint8_t>> done) override {
    request<Content>(index_step(key, range), key, std::move(done), [=, this](bool) { return read(key, range); });
  }

  void get_to_file(std::string key, storage::ObjectRange range, FileFd target, Callback<void> done) override {
    bucket_.world().count(range.position == 0 ? Fault::kDownload : Fault::kDownloadOfLaterRange);
    request<void>(Fault::kAtDownload, key, std::move(done), [=, this](bool) -> Outcome<void> {
      Outcome<Content> bytes = read(key, range);
      if (!bytes) return std::unexpected(bytes.error());
      bucket_.maybe_damage(*bytes);
      const iovec piece{bytes->data(), bytes->size()};
      if (shard_.io().files().pwritev(target, &piece, 1, 0)) return {};
      return failure(ErrorKind::kLocalFile, "the file cannot be written");
    });
  }

  void remove(std::string key, Callback<void> done) override {
    const Fault step = key.ends_with(".log")       ? Fault::kAtLogDeletion
                       : key.ends_with(".indexes") ? Fault::kAtIndexesDeletion
                                                   : Fault::kAtManifestDeletion;
    request<void>(step, key, std::move(done), [=, this](bool late) { return write(key, std::nullopt, late); });
  }

  void list(std::string prefix, std::string token, Callback<storage::ObjectPage> done) override {
    request<storage::ObjectPage>(std::nullopt, prefix, std::move(done),
                                 [=, this](bool) { return bucket_.list(prefix, token); });
  }

 private:
  template <class T>
  using Outcome = storage::StoreResult<T>;
  using Content = std::vector<uint8_t>;
  using ErrorKind = storage::StoreError::Kind;
  using FateKind = SimBucket::Fate::Kind;

  struct Pending {
    void fire() { std::exchange(action, nullptr)(); }

    std::move_only_function<void()> action;
    Timer timer = Timer::bind<&Pending::fire>(this);
  };

  static std::unexpected<storage::StoreError> failure(ErrorKind kind, std::string message) {
    return std::unexpected(storage::StoreError{kind, std::move(message)});
  }

  void later(uint64_t delay_ns, std::move_only_function<void()> action) {
    pending_.remove_if([](const Pending& each) { return !each.action; });
    pending_.emplace_back().action = std::move(action);
    shard_.loop().timers().start(pending_.back().timer, shard_.loop().now_ns() + delay_ns);
  }

  template <class T>
  void request(std::optional<Fault> step, const std::string& key, Callback<T> done,
               std::function<Outcome<T>(bool late)> serve) {
    announce(step, key);
    const SimBucket::Fate fate = bucket_.draw_fate(machine_);
    later(fate.request_ns, [=, this, done = std::move(done), serve = std::move(serve)]() mutable {
      Outcome<T> outcome;
      if (fate.kind != FateKind::kRejected) outcome = serve(fate.kind == FateKind::kLate);
      if (fate.kind != FateKind::kServed) outcome = injected_failure(fate.kind);
      later(fate.response_ns, [=, this, done = std::move(done), outcome = std::move(outcome)]() mutable {
        if (!outcome) bucket_.note_failure();
        announce(step, key);
        done(std::move(outcome));
      });
    });
  }

  std::unexpected<storage::StoreError> injected_failure(FateKind kind) {
    World& world = bucket_.world();
    world.count(kind == FateKind::kRejected ? Fault::kFailedStoreRequest : Fault::kLostStoreResponse);
    const bool refused = kind == FateKind::kRejected && world.chance(0.2);
    return failure(refused ? ErrorKind::kRefused : ErrorKind::kUnavailable, "the simulated store has failed");
  }

  void announce(std::optional<Fault> step, const std::string& key) {
    if (!step || !bucket_.on_step) return;
    const auto name = storage::parse_object_key(SimBucket::kPrefix, key);
    if (name) bucket_.on_step(*step, machine_, name->partition);
  }

  // Only a follower's rebuild reads the leader epochs and the producer snapshot. Confirmations read 1 byte.
  std::optional<Fault> index_step(const std::string& key, storage::ObjectRange range) {
    const auto name = storage::parse_object_key(SimBucket::kPrefix, key);
    if (!name || range.length <= 1 || bucket_.find(key) == nullptr) return std::nullopt;
    const SimBucket::Copies& copies = bucket_.copies(name->partition.topic_id, name->partition.index);
    const auto is = [&](storage::RemoteIndex index) {
      return copies.at({name->start_offset, name->segment_id}).manifest.range_of(index).position == range.position;
    };
    if (is(storage::RemoteIndex::kTransaction)) bucket_.world().count(Fault::kDownloadOfAborts);
    if (is(storage::RemoteIndex::kLeaderEpoch)) return Fault::kAtRebuildStart;
    if (is(storage::RemoteIndex::kProducerSnapshot)) return Fault::kAtRebuildEnd;
    return std::nullopt;
  }

  Outcome<Content> read(const std::string& key, storage::ObjectRange range) const {
    const Content* object = bucket_.find(key);
    if (object == nullptr) return failure(ErrorKind::kNotFound, key + " does not exist");
    if (range.position + range.length > object->size()) return failure(ErrorKind::kDamaged, key + " is too short");
    const Bytes part = Bytes(*object).subspan(range.position, range.length);
    return Content(part.begin(), part.end());
  }

  // Without `bytes`, it removes the object.
  Outcome<void> write(const std::string& key, const std::optional<Content>& bytes, bool late) {
    const auto change = [&bucket = bucket_, key, bytes] { bytes ? bucket.put(key, *bytes) : bucket.remove(key); };
    late ? bucket_.apply_late(change) : change();
    return {};
  }

  SimBucket& bucket_;
  Shard& shard_;
  const MachineId machine_;
  std::list<Pending> pending_;
};

}  // namespace

std::unique_ptr<storage::ObjectStore> open_sim_store(SimBucket& bucket, Shard& shard, MachineId machine) {
  return std::make_unique<SimStore>(bucket, shard, machine);
}

}  // namespace pelton::sim
