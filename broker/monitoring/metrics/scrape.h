// Scrape: makes one metrics page: every shard fills its sample, in steps, and a helper thread writes
// the text.
//
// Owner shard: the one it was made on (home); while a shard's visit is there, that shard alone touches the
// sampler. Lifetime: until done() was told; its owner checks running() before it goes.
#pragma once

#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "broker/monitoring/metrics/disk_sampler.h"
#include "broker/monitoring/metrics/metrics_page.h"
#include "broker/monitoring/metrics/shard_sample.h"
#include "reactor/workers/helper_threads.h"

namespace pelton::broker {

class Scrape {
 public:
  using Page = std::shared_ptr<const std::string>;
  using Done = void (*)(void* owner, Page page);  // on the home shard

  Scrape(BrokerShard& home, ProcessFacts facts, void* owner, Done done);
  ~Scrape();

  bool running() const { return running_; }
  // Not while one is running.
  void start(const SampleLimits& limits);

 private:
  void sample_groups();
  void one_is_back();
  void write_text();
  void render(HelperContext&);
  void rendered(Shard&);

  BrokerShard& home_;
  ProcessFacts facts_;
  void* owner_;
  Done done_;
  bool running_ = false;
  std::deque<ShardSampler> samplers_;
  size_t before_groups_ = 0;  // It counts the shards whose partitions are still being sampled.
  size_t away_ = 0;  // It counts the visits and the disk measurement.
  DiskSampler disk_sampler_;
  std::vector<DiskSample> disks_;
  EndHistories histories_;  // Only write_text() uses them.
  std::string text_;
  HelperJob job_;
};

}  // namespace pelton::broker
