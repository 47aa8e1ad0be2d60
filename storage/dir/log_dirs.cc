#include "storage/dir/log_dirs.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "reactor/base/log.h"
#include "storage/dir/disk_probe.h"
#include "storage/dir/future_logs.h"
#include "storage/dir/log_dir_survey.h"
#include "storage/file/disk_scheduler.h"
#include "storage/format/log_dir_names.h"
#include "storage/format/meta_properties.h"
#include "storage/log/core/log_parts.h"

namespace pelton::storage {
namespace {

using Failure = std::unexpected<std::string>;

// Apache Kafka's ids below 100 say that a directory is not known.
bool reserved(Uuid id) {
  constexpr size_t kLast = sizeof id.bytes - 1;
  return std::all_of(id.bytes.begin(), id.bytes.begin() + kLast, [](uint8_t byte) { return byte == 0; }) &&
         id.bytes[kLast] < 100;
}

// A member changes no log until it has registered, which can take long. A crash in the meantime leaves the logs clean.
LogDirOptions options_for(const std::string& path, const LogDirsOptions& options) {
  return {path, options.node_id, options.cluster_id, options.expected_topic_id, /*keep_marker=*/options.cluster_member};
}

// A new metadata log beside data of an older one would make strays of all partitions. (A formatted directory without
// one is what a crash left of the first start.)
Result<void, std::string> check_metadata_place(FileSystem& files, const std::vector<LogDirs::Place>& places,
                                               const std::string& metadata, bool cluster_member) {
  if (files.exists(metadata + "/" + kMetadataLog)) return {};
  bool formatted = files.exists(metadata + "/" + kMetaPropertiesFile);
  for (const LogDirs::Place& place : places) {
    if (place.path == metadata) continue;
    if (files.exists(place.path + "/" + kMetadataLog))
      return Failure(fmt::format("{}: the metadata log is not in this directory but in {}; set metadata.log.dir={}",
                                 metadata, place.path, place.path));
    if (!formatted && !cluster_member && files.exists(place.path + "/" + kMetaPropertiesFile))
      return Failure(fmt::format("{}: the metadata log is missing, although {} is already formatted; restore the "
                                 "directory, or set metadata.log.dir to the directory that contains {}",
                                 metadata, place.path, kMetadataLog));
  }
  return {};
}

}  // namespace

Result<std::unique_ptr<LogDirs>, std::string> LogDirs::open(Io& io, LogDirsOptions options) {
  std::unique_ptr<LogDirs> all(new LogDirs());
  for (const std::string& path : options.paths) all->places_.push_back({.path = path, .directory = nullptr});
  const std::string& metadata = options.metadata_path.empty() ? options.paths.front() : options.metadata_path;
  if (std::ranges::find(options.paths, metadata) == options.paths.end())
    all->places_.push_back({.path = metadata, .directory = nullptr, .for_partitions = false});
  if (auto accepted = all->survey(io.files(), options, metadata); !accepted) return Failure(accepted.error());
  // A member of a cluster can do without any one of its directories.
  if (!options.cluster_member || !all->several()) {
    if (auto opened = all->open_metadata(io, options, metadata); !opened) return Failure(opened.error());
    options.cluster_id = all->cluster_id();
  }
  if (auto opened = all->open_others(io, options); !opened) return Failure(opened.error());
  if (options.cluster_member) return all;  // The cluster's metadata decides between two copies.
  if (auto found = all->check_partitions(); !found) return Failure(found.error());
  return all;
}

Result<void, std::string> LogDirs::survey(FileSystem& files, LogDirsOptions& options,
                                          const std::string& metadata_path) {
  if (auto right = check_metadata_place(files, places_, metadata_path, options.cluster_member); !right) return right;
  std::vector<Place*> order;
  for (Place& place : places_) order.insert(place.path == metadata_path ? order.begin() : order.end(), &place);
  std::vector<LogDirSurvey> surveys;
  std::string& cluster = options.cluster_id;
  for (const Place* place : order) {
    auto found = survey_log_dir(files, {place->path, options.node_id, cluster});
    if (!found) return Failure(found.error());
    if (surveys.empty() && !options.cluster_member && !found->withheld.empty())
      return Failure(fmt::format("{}: {}", found->path, found->withheld));
    if ((surveys.empty() || options.cluster_member) && found->properties) cluster = found->properties->cluster_id;
    surveys.push_back(std::move(*found));
  }
  if (options.cluster_member && cluster.empty()) return Failure(fmt::format("{}: {}", metadata_path, kNoClusterId));
  if (auto finished = finish_committed_moves(files, surveys); !finished) return finished;
  if (!options.inspect) return {};
  if (auto accepted = options.inspect(surveys); !accepted) return accepted;
  for (size_t i = 0; i < order.size(); ++i) order[i]->withheld = surveys[i].withheld;
  auto is_usable = [](const Place& place) { return place.for_partitions && place.withheld.empty(); };
  if (std::ranges::any_of(places_, is_usable)) return {};
  return Failure(fmt::format("{}: {}", places_.front().path, places_.front().withheld));
}

Result<void, std::string> LogDirs::open_metadata(Io& io, const LogDirsOptions& options, const std::string& path) {
  // The page cache would let a member get as far as its registration, after which it is assigned partitions.
  if (options.cluster_member && has_disk_failed(io.files(), path)) {
    return Failure(fmt::format("the disk of {} can be neither read nor written; repair or remount it", path));
  }
  auto place = std::ranges::find(places_, path, &Place::path);
  auto opened = LogDir::open(io, options_for(path, options));
  if (!opened) return Failure(opened.error().text);
  place->directory = std::move(*opened);
  metadata_ = place->directory.get();
  return {};
}

Result<void, std::string> LogDirs::open_others(Io& io, const LogDirsOptions& options) {
  for (Place& place : places_) {
    if (place.directory != nullptr) continue;
    auto opened = place.withheld.empty() ? LogDir::open(io, options_for(place.path, options))
                                         : std::unexpected(LogDirFault{place.withheld, /*of_disk=*/true});
    if (!opened && !opened.error().of_disk) return Failure(opened.error().text);
    if (!opened) {
      log_error("Log directory {} and its partitions are offline: {}", place.path, opened.error().text);
      continue;
    }
    for (const Place& other : places_) {
      if (other.directory == nullptr || other.directory->directory_id() != (*opened)->directory_id()) continue;
      return Failure(fmt::format("{} and {} have the same directory.id: one is a copy of the other; remove the copy "
                                 "from log.dirs",
                                 other.path, place.path));
    }
    if (const uint64_t device = (*opened)->scheduler->device(); device != 0 && scheduler_of(device)) {
      (*opened)->scheduler = scheduler_of(device);
    }
    place.directory = std::move(*opened);
    if (metadata_ == nullptr) metadata_ = place.directory.get();
  }
  if (ids().empty()) return Failure("none of the directories in log.dirs can be used");
  return {};
}

std::shared_ptr<DiskScheduler> LogDirs::scheduler_of(uint64_t device) const {
  for (const Place& place : places_) {
    if (place.directory && place.directory->scheduler->device() == device) return place.directory->scheduler;
  }
  return nullptr;
}

// A topic that was deleted and made again while a directory was away is in two of them. Its ids tell which is the old
// one: that is a stray, and no conflict.
Result<void, std::string> LogDirs::check_partitions() const {
  if (!several()) return {};
  std::unordered_multimap<std::string, Holder> holders;
  for (LogDir* directory : online()) {
    for (const FoundPartition& found : directory->partitions()) {
      std::string name = found.id.directory_name();
      auto [first, last] = holders.equal_range(name);
      auto other = std::find_if(first, last, [&](const auto& entry) {
        Uuid topic_id = entry.second.topic_id;
        return topic_id == found.topic_id || topic_id.is_zero() || found.topic_id.is_zero();
      });
      if (other != last)
        return Failure(fmt::format("{} exists in both {} and {}: remove the outdated copy", name,
                                   other->second.directory->path(), directory->path()));
      holders.emplace(std::move(name), Holder{directory, found.topic_id});
    }
  }
  return {};
}

std::vector<LogDir*> LogDirs::online() const {
  std::vector<LogDir*> all;
  if (!metadata_->offline()) all.push_back(metadata_);
  for (const Place& place : places_) {
    if (place.online() && place.directory.get() != metadata_) all.push_back(place.directory.get());
  }
  return all;
}

std::vector<Uuid> LogDirs::ids() const {
  std::vector<Uuid> all;
  for (const Place& place : places_) {
    if (place.serves_partitions()) all.push_back(place.directory->directory_id());
  }
  return all;
}

std::unordered_map<std::string, LogDirs::Holder> LogDirs::holders() const {
  std::unordered_map<std::string, Holder> all;
  for (LogDir* directory : online()) {
    for (const FoundPartition& found : directory->partitions())
      all.emplace(found.id.directory_name(), Holder{directory, found.topic_id});
  }
  return all;
}

LogDir* LogDirs::assigned(Uuid directory) const {
  bool first = reserved(directory);
  for (const Place& place : places_) {
    if (!place.for_partitions) continue;
    // Not another in its place: the log would be made there anew, empty.
    if (first) return place.online() ? place.directory.get() : nullptr;
    if (place.online() && place.directory->directory_id() == directory) return place.directory.get();
  }
  return nullptr;
}

LogDir* LogDirs::for_new(Uuid directory) const {
  LogDir* home = assigned(directory);
  if (home != nullptr || !reserved(directory)) return home;
  auto other = std::ranges::find_if(places_, &Place::serves_partitions);
  return other == places_.end() ? nullptr : other->directory.get();
}

LogDir* LogDirs::for_missing(Uuid directory) const {
  auto away = [](const Place& place) { return place.for_partitions && !place.online(); };
  return reserved(directory) && std::ranges::any_of(places_, away) ? nullptr : assigned(directory);
}

std::unique_ptr<Log> LogDirs::lost_log(ShardStorage& storage, LogObserver& observer, const TopicPartition& id,
                                       Uuid topic_id, const LogConfig& config) {
  // A path that leads nowhere: nothing in it is ever opened.
  auto parts = std::make_unique<Log::Parts>(storage, observer, "/dev/null", id.directory_name(), topic_id, config);
  parts->begin_offline(0, 0);
  return std::make_unique<Log>(std::move(parts));
}

void LogDirs::note_checkpoints(const std::vector<PartitionCheckpoint>& all) const {
  for (LogDir* directory : online()) {
    std::vector<PartitionCheckpoint> lines;
    std::ranges::copy_if(all, std::back_inserter(lines),
                         [&](const PartitionCheckpoint& line) { return line.home == directory; });
    directory->note_checkpoints(lines);
  }
}

Status LogDirs::save_checkpoints() const {
  Status outcome;
  for (LogDir* directory : online()) {
    Status saved = directory->save_checkpoints();
    if (outcome) outcome = saved;
  }
  return outcome;
}

Status LogDirs::mark_clean_shutdown(int64_t broker_epoch) const {
  Status outcome;
  for (LogDir* directory : online()) {
    Status marked = directory->mark_clean_shutdown(broker_epoch);
    if (outcome) outcome = marked;
  }
  bool lost = std::ranges::any_of(places_, [](const Place& place) { return place.directory && !place.online(); });
  return outcome && lost ? Status(sys_error(EIO)) : outcome;
}

}  // namespace pelton::storage
