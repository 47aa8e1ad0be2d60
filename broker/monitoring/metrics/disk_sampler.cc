#include "broker/monitoring/metrics/disk_sampler.h"

#include <utility>

#include "broker/core/config/log_dir_paths.h"
#include "storage/file/lookup_files.h"

namespace pelton::broker {
namespace {

constexpr uint64_t kDiskTimeoutNs = 1'000'000'000;

}  // namespace

struct DiskSampler::Job {
  DiskSampler* sampler = nullptr;  // It is null after the sampler has been destroyed.
  std::vector<DiskSample> disks;
};

DiskSampler::~DiskSampler() {
  if (job_ != nullptr) job_->sampler = nullptr;
}

void DiskSampler::measure(Done done) {
  CHECK(!done_, "a measurement is already in progress");
  done_ = std::move(done);
  here_.start_timer(timeout_, kDiskTimeoutNs);
  if (job_ != nullptr) return;
  job_ = std::make_shared<Job>(this);
  for (const auto& place : here_.log_dirs.places()) job_->disks.push_back({place.path, place.online(), {}});
  auto work = [job = job_](FileSystem& files) {
    for (DiskSample& disk : job->disks) {
      if (!disk.online) continue;
      if (Result<FileSystemSpace> space = files.space(disk.path)) disk.space = *space;
    }
    return Status();
  };
  here_.storage.files->work().run("disk-metrics", nullptr, std::move(work), [job = job_](Status) {
    if (job->sampler == nullptr) return;
    job->sampler->job_.reset();
    job->sampler->finish(job.get());
  });
}

void DiskSampler::finish(const Job* job) {
  if (!done_) return;
  here_.shard.loop().timers().cancel(timeout_);
  std::vector<DiskSample> disks;
  for (const auto& place : here_.log_dirs.places()) {
    auto space = job != nullptr ? job->disks[disks.size()].space : std::nullopt;
    disks.push_back({absolute_directory(place.path), place.online(), space});
  }
  std::exchange(done_, nullptr)(std::move(disks));
}

}  // namespace pelton::broker
