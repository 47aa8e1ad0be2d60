// The public ShareConsumer, which forwards to its ShareCore.
#include "pelton/share_consumer.h"

#include "client/share/share_core.h"

namespace pelton::client {

Expected<ShareConsumer> ShareConsumer::create(const Properties& properties, ConsumerOptions options) {
  auto config = detail::read_share_config(properties, std::move(options));
  if (!config) return config.error();
  auto runtime = detail::Runtime::create(config->client, true);
  if (!runtime) return runtime.error();
  return ShareConsumer(std::make_shared<detail::ShareCore>(std::move(*config), std::move(*runtime)));
}

ShareConsumer::ShareConsumer(std::shared_ptr<detail::ShareCore> core) : core_(std::move(core)) {}
ShareConsumer::ShareConsumer(ShareConsumer&& other) noexcept = default;
ShareConsumer::~ShareConsumer() { detail::leak_if_inherited(core_); }

ShareConsumer& ShareConsumer::operator=(ShareConsumer&& other) noexcept {
  if (this == &other) return *this;
  detail::leak_if_inherited(core_);
  core_ = std::move(other.core_);
  return *this;
}

Error ShareConsumer::subscribe(const std::vector<std::string>& topics) {
  return core_->inherited() ? detail::inherited_error() : core_->subscribe(topics);
}

Error ShareConsumer::unsubscribe() { return core_->inherited() ? detail::inherited_error() : core_->unsubscribe(); }

std::vector<std::string> ShareConsumer::subscription() const {
  return core_->inherited() ? std::vector<std::string>() : core_->subscription();
}

Expected<ShareRecords> ShareConsumer::poll(std::chrono::milliseconds timeout) { return poll(timeout, SIZE_MAX); }

Expected<ShareRecords> ShareConsumer::poll(std::chrono::milliseconds timeout, size_t max_records) {
  if (core_->inherited()) return detail::inherited_error();
  return core_->poll(timeout, max_records, /*drain=*/false);
}

Expected<ShareRecords> ShareConsumer::drain(std::chrono::milliseconds timeout, size_t max_records) {
  if (core_->inherited()) return detail::inherited_error();
  return core_->poll(timeout, max_records, /*drain=*/true);
}

void ShareConsumer::wakeup() {
  if (!core_->inherited()) core_->wakeup();
}

Error ShareConsumer::acknowledge(const ShareRecord& record, AcknowledgeType type) {
  return core_->inherited() ? detail::inherited_error() : core_->acknowledge(record, type);
}

Expected<ShareConsumer::CommitResults> ShareConsumer::commit() {
  if (core_->inherited()) return detail::inherited_error();
  return core_->commit();
}

std::chrono::milliseconds ShareConsumer::acquisition_lock_timeout() const {
  return core_->inherited() ? std::chrono::milliseconds(0) : core_->lock_timeout();
}

Metrics ShareConsumer::metrics() const { return core_->inherited() ? Metrics() : core_->metrics(); }

Statistics ShareConsumer::statistics() const { return core_->inherited() ? Statistics() : core_->statistics(); }

Error ShareConsumer::close() { return close_within(detail::ShareCore::kDefaultCloseTimeout); }

Error ShareConsumer::close_within(std::chrono::milliseconds timeout) {
  return core_->inherited() ? detail::inherited_error() : core_->close(timeout);
}

}  // namespace pelton::client
