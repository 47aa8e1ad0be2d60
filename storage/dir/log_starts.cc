#include "storage/dir/log_starts.h"

namespace pelton::storage {

// Destroys itself when every file has told.
struct LogStarts::Round {
  LogStartWaiter& waiter;
  std::vector<std::unique_ptr<LogStartWaiter>> parts;
  size_t pending = 0;
  Status outcome;

  static void part_done(void* self, Status outcome) {
    auto* round = static_cast<Round*>(self);
    if (round->outcome) round->outcome = outcome;
    round->leave();
  }
  void leave() {
    if (--pending > 0) return;
    LogStartWaiter& told = waiter;
    Status result = outcome;
    delete this;
    told.done(told.owner, result);
  }
};

LogStarts::LogStarts(Io& io, const LogDirs& directories) {
  for (LogDir* directory : directories.online())
    files_.push_back({directory, std::make_unique<LogStartCheckpoint>(io, *directory)});
}

void LogStarts::wait(LogStartWaiter& waiter, const std::set<const LogDir*>& directories) {
  if (files_.size() == 1) return files_.front().checkpoint->wait(waiter);
  auto* round = new Round{.waiter = waiter, .parts = {}, .pending = 1, .outcome = {}};
  for (File& file : files_) {
    if (file.directory->offline() || !directories.contains(file.directory)) continue;
    auto& part = round->parts.emplace_back(std::make_unique<LogStartWaiter>());
    part->owner = round;
    part->done = &Round::part_done;
    ++round->pending;
    file.checkpoint->wait(*part);
  }
  round->leave();
}

void LogStarts::write() {
  for (File& file : files_) {
    if (!file.directory->offline()) file.checkpoint->write();
  }
}

void LogStarts::stop(SysError error) {
  for (File& file : files_) file.checkpoint->stop(error);
}

}  // namespace pelton::storage
