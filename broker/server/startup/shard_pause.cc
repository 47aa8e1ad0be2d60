#include "broker/server/startup/shard_pause.h"

#include <iterator>

#include "broker/core/common/shutdown_progress.h"

namespace pelton::broker {

ShardPause::ShardPause(const std::vector<std::unique_ptr<BrokerShard>>& shards, bool has_threads)
    : shards_(shards),
      has_threads_(has_threads),
      messages_(shards.size(), Message::bind<&ShardPause::park>(this)),
      barrier_(std::ssize(shards)) {}

void ShardPause::during(const std::function<void()>& step) {
  if (!has_threads_) return step();
  ShutdownProgress::BlockingWork progress(ShutdownProgress::of_process());
  for (size_t id = 1; id < shards_.size(); ++id) shards_[id]->shard.send_from_outside(messages_[id]);
  barrier_.arrive_and_wait();
  step();
  work_ = nullptr;
  barrier_.arrive_and_wait();
}

void ShardPause::on_each_shard(const ShardWork& work) {
  if (!has_threads_) {
    for (const auto& here : shards_) work(*here);
    return;
  }
  work_ = &work;
  barrier_.arrive_and_wait();
  work(*shards_[kCatalogShard]);
  barrier_.arrive_and_wait();
}

void ShardPause::park(Shard& shard) {
  ShutdownProgress::BlockingWork progress(ShutdownProgress::of_process());
  while (true) {
    barrier_.arrive_and_wait();  // This shard is at rest.
    barrier_.arrive_and_wait();  // kCatalogShard has set work_.
    if (work_ == nullptr) return;
    (*work_)(shard.context<BrokerShard>());
  }
}

}  // namespace pelton::broker
