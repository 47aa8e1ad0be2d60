#include "storage/dir/log_start_checkpoint.h"

#include <utility>

#include "storage/file/drain.h"
#include "storage/format/checkpoint.h"

namespace pelton::storage {

LogStartCheckpoint::LogStartCheckpoint(Io& io, LogDir& directory)
    : io_(io),
      directory_(directory),
      temporary_(directory.path() + "/" + kLogStartOffsetCheckpoint + ".part"),
      sync_(Completion::bind<&LogStartCheckpoint::on_step_done>(this)) {}

LogStartCheckpoint::~LogStartCheckpoint() {
  stopped_ = true;
  drain(io_, [this] { return sync_.done.pending() || task_.done.pending(); });
  close_files();
}

void LogStartCheckpoint::wait(LogStartWaiter& waiter) {
  if (stopped_) return waiter.done(waiter.owner, sys_error(ECANCELED));
  waiting_.push_back(waiter);
  write();
}

void LogStartCheckpoint::write() {
  again_ = true;
  if (step_ == Step::kIdle) begin();
}

void LogStartCheckpoint::stop(SysError error) {
  stopped_ = true;
  for (Waiters* waiters : {&covered_, &waiting_}) {
    while (!waiters->empty()) {
      LogStartWaiter& waiter = waiters->front();
      waiters->pop_front();
      waiter.done(waiter.owner, std::unexpected(error));
    }
  }
}

void LogStartCheckpoint::begin() {
  again_ = false;
  covered_.splice(covered_.end(), waiting_);
  version_ = directory_.log_starts_version();
  if (version_ == durable_) return end({});
  step_ = Step::kWrite;
  io_.run_task(task_.on_disk(directory_.path()));
}

int32_t LogStartCheckpoint::work(FileSystem& files) {
  Status done = step_ == Step::kWrite ? write_file(files) : put_in_place(files);
  return done ? 0 : -done.error().code;
}

Status LogStartCheckpoint::write_file(FileSystem& files) {
  if (parent_ < 0) {
    Result<FileFd> parent = files.open(directory_.path(), OpenMode::kDirectory);
    if (!parent) return std::unexpected(parent.error());
    parent_ = *parent;
  }
  // A fresh file: what a failed sync has left of an earlier one is not written over.
  Status removed = files.unlink(temporary_);
  if (!removed && removed.error().code != ENOENT) return removed;
  Result<FileFd> file = files.open(temporary_, OpenMode::kCreateNew);
  if (!file) return std::unexpected(file.error());
  file_ = *file;
  std::string text = directory_.format_log_starts();
  iovec piece{text.data(), text.size()};
  return files.pwritev(file_, &piece, 1, 0);
}

// The file is not put over a newer one.
Status LogStartCheckpoint::put_in_place(FileSystem& files) {
  files.close(std::exchange(file_, -1));
  Result<bool> placed = directory_.place_log_starts(temporary_, version_);
  if (!placed) return std::unexpected(placed.error());
  placed_ = *placed;
  return {};
}

void LogStartCheckpoint::on_step_done(int32_t result) {
  if (stopped_) return;
  if (result < 0) return end(sys_error(-result));
  switch (step_) {
    case Step::kWrite:
      step_ = Step::kFile;
      return io_.sync(file_, sync_);
    case Step::kFile:
      step_ = Step::kPlace;
      return io_.run_task(task_.on_disk(directory_.path()));
    case Step::kPlace:
      if (!placed_) return begin();
      step_ = Step::kName;
      return io_.sync_directory(parent_, sync_);
    case Step::kName:
      durable_ = version_;
      return end({});
    case Step::kIdle:
      return;
  }
}

void LogStartCheckpoint::end(Status outcome) {
  step_ = Step::kIdle;
  if (file_ >= 0) io_.files().close(file_);
  file_ = -1;
  Waiters told;
  told.swap(covered_);
  while (!told.empty()) {
    LogStartWaiter& waiter = told.front();
    told.pop_front();
    waiter.done(waiter.owner, outcome);
  }
  // After an error the others wait for the next call: it may be a full disk.
  bool more = outcome ? again_ : !waiting_.empty();
  if (more && !stopped_ && step_ == Step::kIdle) begin();
}

void LogStartCheckpoint::close_files() {
  if (file_ >= 0) io_.files().close(file_);
  if (parent_ >= 0) io_.files().close(parent_);
}

}  // namespace pelton::storage
