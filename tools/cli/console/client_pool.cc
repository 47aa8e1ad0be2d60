#include "tools/cli/console/client_pool.h"

namespace pelton::cli::console {

Error ClientPool::open(bool with_producer) {
  clients_.set("allow.auto.create.topics", "false");
  clients_.set("auto.offset.reset", "earliest");
  // A scan reads only records that exist, and a waiting fetch would delay its next request.
  clients_.set("fetch.max.wait.ms", "10");
  clients_.set_default("default.api.timeout.ms", "15000");
  clients_.set_default("max.block.ms", "15000");
  auto fetcher = clients_.batch_fetcher();
  if (!fetcher) return fetcher.error();
  idle_.push_back(std::move(*fetcher));
  Clients impatient = clients_;
  for (const char* name : {"default.api.timeout.ms", "request.timeout.ms"}) impatient.set(name, "1500");
  auto prober = impatient.admin();
  if (!prober) return prober.error();
  prober_ = std::move(*prober);
  // The client learns the brokers' addresses now, because it might later pick a silent broker for that.
  static_cast<void>(prober_->list_brokers());
  if (!with_producer) return {};
  auto created = clients_.producer();
  if (created) producer_ = std::move(*created);
  return created.error();
}

ClientPool::~ClientPool() {
  // The page has already reported any record that is still outstanding.
  if (producer_) static_cast<void>(producer_->close({}));
}

Expected<BatchFetcher> ClientPool::take() {
  const std::lock_guard lock(mutex_);
  if (idle_.empty()) return clients_.batch_fetcher();
  BatchFetcher fetcher = std::move(idle_.back());
  idle_.pop_back();
  return fetcher;
}

Expected<std::string> ClientPool::with_fetcher(const std::function<Expected<std::string>(BatchFetcher&)>& use) {
  constexpr size_t kMaxIdle = 2;
  auto fetcher = take();
  if (!fetcher) return fetcher.error();
  auto result = use(*fetcher);
  const Error error = fetcher->clear();
  const std::lock_guard lock(mutex_);
  if (!error && idle_.size() < kMaxIdle) idle_.push_back(std::move(*fetcher));
  return result;
}

}  // namespace pelton::cli::console
