#include "broker/replica/verifier/verifier_pass.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>

#include "reactor/base/backoff.h"
#include "reactor/base/duration.h"
#include "storage/file/file_replacement.h"
#include "storage/file/lookup_files.h"
#include "storage/format/own_files.h"

namespace pelton::broker {
namespace {

constexpr const char* kBetweenPasses = ".";
constexpr size_t kMaxRememberedFindings = 1000;
// After a startup, the disk first serves recovery and the replicas that catch up.
constexpr int64_t kPassStartupDelayMs = 60'000;
// The first saves come early, so that a broker that restarts often still makes progress.
constexpr uint64_t kFirstPassSaveNs = 1'000'000'000;
constexpr uint64_t kMaxPassSaveNs = 60'000'000'000;

}  // namespace

VerifierStatus::Pass VerifierPass::status() const {
  VerifierStatus::Pass pass{directory_.path(), bytes_, finished_ms_ > 0 ? 1.0 : 0.0, finished_ms_};
  if (position_) {
    const size_t total = std::max(here_.catalog->partition_count(), partitions_passed_ + 1);
    pass.progress = static_cast<double>(partitions_passed_) / static_cast<double>(total);
  }
  return pass;
}

void VerifierPass::remember_finding(const Place& place) {
  if (std::ranges::count(findings_, place) > 0) return;
  if (findings_.size() == kMaxRememberedFindings) findings_.erase(findings_.begin());
  findings_.push_back(place);
  save();
}

void VerifierPass::advance() {
  if (here_.stopping || directory_.offline()) return;
  if (!loaded_) return load();
  if (!rechecks_.empty()) return run_step(rechecks_.back());
  if (here_.config.verifier_bytes_per_second == 0) return;
  const uint64_t now_ns = here_.shard.loop().now_ns();
  if (now_ns < due_ns_) return here_.start_timer(timer_, due_ns_ - now_ns);
  if (!position_) position_ = Place();
  if (!find_partition()) return end_pass();
  if (now_ns >= save_at_ns_) {
    save_interval_ns_ = next_backoff(save_interval_ns_, kFirstPassSaveNs, kMaxPassSaveNs);
    save_at_ns_ = now_ns + save_interval_ns_;
    save();
  }
  run_step(*position_);
}

void VerifierPass::load() {
  const std::string path = directory_.path() + "/" + storage::kVerifierCheckpoint;
  auto text = std::make_shared<std::string>();
  auto read = [path, text](FileSystem& files) {
    *text = read_file(files, path, storage::kMaxSmallFileBytes).value_or("");
    return Status();
  };
  here_.storage.files->work().run(path, nullptr, std::move(read),
                                  lifetime_.guard([this, text](Status /*outcome*/) { on_loaded(*text); }));
}

void VerifierPass::on_loaded(std::string_view text) {
  loaded_ = true;
  const int64_t now_ms = here_.shard.loop().wall_ms();
  const size_t line_end = text.find('\n');
  const auto finished_ms = storage::parse_number<int64_t>(text.substr(0, line_end));
  const auto places = storage::parse_offset_checkpoint(text.substr(line_end + 1));
  if (finished_ms && places && !places->empty()) {
    finished_ms_ = std::clamp<int64_t>(*finished_ms, 0, now_ms);
    if (places->front().topic != kBetweenPasses) position_ = places->front();
    rechecks_.assign(places->begin() + 1, places->end());
  }
  const int64_t interval_ms = here_.config.verifier_interval_ms;
  int64_t delay_ms = std::min(interval_ms, kPassStartupDelayMs);
  if (position_) {
    partitions_passed_ = static_cast<size_t>(std::max(position_->partition, 0));
    for (const auto& [name, topic] : here_.catalog->topics()) {
      if (name >= position_->topic) break;
      partitions_passed_ += topic->partitions.size();
    }
  } else if (finished_ms_ > 0) {
    delay_ms = std::max(delay_ms, interval_ms - (now_ms - finished_ms_));
  }
  due_ns_ = here_.shard.loop().now_ns() + ns_of_ms(delay_ms);
  if (unsaved_) save();
  advance();
}

void VerifierPass::save() {
  unsaved_ = !loaded_ || saving_ || here_.stopping || directory_.offline() || directory_.short_of_space();
  if (unsaved_) return;
  saving_ = true;
  std::vector<Place> places{position_.value_or(Place{kBetweenPasses})};
  places.insert(places.end(), findings_.begin(), findings_.end());
  places.insert(places.end(), rechecks_.begin(), rechecks_.end());
  const std::string path = directory_.path() + "/" + storage::kVerifierCheckpoint;
  auto write = [path, text = fmt::format("{}\n{}", finished_ms_, storage::format_offset_checkpoint(places))](
                   FileSystem& files) { return storage::replace_file_synced(files, path, text); };
  auto written = [this, path](Status outcome) {
    saving_ = false;
    if (!outcome)
      log_warn("Cannot write {}: {}. A restart repeats some verification", path, to_string(outcome.error()));
    if (unsaved_) save();
  };
  here_.storage.files->work().run(path, nullptr, std::move(write), lifetime_.guard(std::move(written)));
}

// Moves the position to the next topic if its partition does not exist. Returns false after the last topic.
bool VerifierPass::find_partition() {
  if (here_.catalog->find_partition(position_->topic, position_->partition) != nullptr) return true;
  verification_.reset();
  const TopicsByName& topics = here_.catalog->topics();
  auto next = topics.lower_bound(position_->topic);
  if (next != topics.end() && next->first == position_->topic) ++next;
  if (next != topics.end()) position_ = Place{next->first};
  return next != topics.end();
}

void VerifierPass::end_pass() {
  files_->set_backlog(0);  // The last segment may have been deleted or moved before its end.
  position_.reset();
  partitions_passed_ = 0;
  finished_ms_ = here_.shard.loop().wall_ms();
  save();
  here_.start_timer(timer_, ns_of_ms(here_.config.verifier_interval_ms));
}

void VerifierPass::run_step(const Place& place) {
  using Plan = VerifierShard::Plan;
  const TopicInfo* topic = here_.catalog->find(place.topic);
  const PartitionInfo* info = topic != nullptr ? topic->partition(place.partition) : nullptr;
  const ReplicaKey key{info != nullptr ? topic->id : Uuid(), place.partition};
  if (!verification_) {
    verification_ = std::make_shared<storage::LogVerification>(place.offset, storage::LogVerification::Source::kDisk);
  }
  here_.calls.call<Plan>(
      info != nullptr ? info->shard : kCatalogShard,
      [this, key, verification = verification_](BrokerShard& there, CallReply<Plan> reply) {
        shards_[there.shard.id()].step(key, directory_, verification, files_, reply);
      },
      [this](Plan plan) { on_step(plan); });
}

void VerifierPass::on_step(VerifierShard::Plan plan) {
  using Plan = VerifierShard::Plan;
  if (plan == Plan::kWait) return here_.start_timer(timer_, VerifierShard::kWaitNs);
  if (plan == Plan::kRun) bytes_ += verification_->bytes_read();
  if (!rechecks_.empty()) {
    if (plan == Plan::kRun && verification_->offset() <= rechecks_.back().offset) return advance();
    rechecks_.pop_back();
  } else if (plan == Plan::kRun) {
    position_->offset = verification_->offset();
    const uint64_t cost = std::max(verification_->bytes_read(), VerifierShard::kMinStepCost);
    return here_.start_timer(timer_,
                             cost * 1'000'000'000 / static_cast<uint64_t>(here_.config.verifier_bytes_per_second));
  } else {
    ++partitions_passed_;
    ++position_->partition;
    position_->offset = 0;
  }
  verification_.reset();
  advance();
}

}  // namespace pelton::broker
