#include "reactor/linux/file_system_syncer.h"

#include <algorithm>
#include <system_error>
#include <utility>

#include <fcntl.h>
#include <pthread.h>
#include <unistd.h>

#include "reactor/base/check.h"
#include "reactor/core/cores.h"

namespace pelton {

FileSystemSyncer::~FileSystemSyncer() {
  if (pipe_.in < 0) return;
  ::close(pipe_.in);  // the threads read its end
  for (std::thread& thread : threads_) thread.join();
  ::close(pipe_.out);
}

Status FileSystemSyncer::start() {
  int ends[2];
  if (::pipe2(ends, O_CLOEXEC) != 0) return last_sys_error();
  pipe_ = {.out = ends[0], .in = ends[1]};
  return add_thread();
}

Status FileSystemSyncer::add_thread() {
  try {
    threads_.emplace_back([this] { run(); });
  } catch (const std::system_error& error) {
    return sys_error(error.code().value());
  }
  return {};
}

void FileSystemSyncer::request(FileFd directory, Op& op) {
  auto free = std::ranges::find(jobs_, nullptr, &Job::op);
  Job* job = free != jobs_.end() ? &*free : &jobs_.emplace_back();
  job->op = &op;
  job->directory = directory;
  // Without another thread the job waits for one of those that there are.
  if (threads_.size() < jobs_.size()) (void)add_thread();
  ssize_t wrote = ::write(pipe_.in, &job, sizeof job);
  CHECK(wrote == sizeof job, "a pipe holds more jobs than there are directories");
}

void FileSystemSyncer::take_ended(ReadyList& ready) {
  for (Job& job : jobs_) {
    if (job.op == nullptr || !job.ended.exchange(false, std::memory_order_acquire)) continue;
    Completion& done = std::exchange(job.op, nullptr)->done;
    done.set_result(job.result);
    ready.push_back(done);
  }
}

void FileSystemSyncer::run() {
  ::pthread_setname_np(::pthread_self(), "syncfs");
  run_on_any_core();
  while (true) {
    Job* job = nullptr;
    ssize_t got = ::read(pipe_.out, &job, sizeof job);
    if (got == 0) return;
    if (got < 0 && errno == EINTR) continue;
    CHECK(got == sizeof job, "a pipe gives small writes whole");
    // Never tried again: the kernel reports a failed write-back once and drops the pages.
    job->result = ::syncfs(job->directory) == 0 ? 0 : -errno;
    job->ended.store(true, std::memory_order_release);
    io_.wake();
  }
}

}  // namespace pelton
