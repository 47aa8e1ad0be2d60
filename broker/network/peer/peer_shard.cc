#include "broker/network/peer/peer_shard.h"

#include <algorithm>
#include <string>
#include <tuple>
#include <utility>

#include "broker/core/shard/broker_shard.h"
#include "broker/network/peer/peer_link.h"
#include "client/net/api_versions.h"
#include "reactor/base/duration.h"
#include "reactor/base/log.h"

namespace pelton::broker {
namespace {

constexpr int64_t kCollectMs = 10;
constexpr int64_t kReportIntervalMs = 30'000;

}  // namespace

PeerShard::PeerShard(BrokerShard& here, const Sharded<PeerShard>& all, sasl::SaslShard& sasl)
    : here_(here), all_(all), security_(here, all, sasl) {
  for (auto& range : controller_versions_) range.store({0, INT16_MAX}, std::memory_order_relaxed);
}

// If the event loop ended without a shutdown, the kernel may still refer to a link, so its memory must stay.
PeerShard::~PeerShard() {
  for (auto& link : links_) {
    if (!link->idle()) std::ignore = link.release();
  }
}

void PeerShard::set_controller(std::optional<PeerAddress> address) {
  controller_ = std::move(address);
  follow_targets();
}

PeerShard::VersionRange PeerShard::controller_versions(proto::ApiKey key) const {
  const PeerShard& source = all_[kCatalogShard];
  return source.controller_versions_.at(static_cast<size_t>(key)).load(std::memory_order_relaxed);
}

ControllerContact& PeerShard::controller_contact() const { return all_[kCatalogShard].contact_; }

FollowerContacts& PeerShard::follower_contacts() const { return all_[kCatalogShard].follower_contacts_; }

void PeerShard::set_controller_versions(const client::detail::BrokerVersions& versions) {
  for (const proto::ApiInfo& api : proto::all_apis()) {
    auto [min, max] = versions.range(api.key);
    controller_versions_.at(static_cast<size_t>(api.key)).store({min, max}, std::memory_order_relaxed);
  }
}

void PeerShard::on_catalog_applied(BrokerShard& here) {
  if (std::exchange(followed_brokers_, here.catalog->brokers()) != here.catalog->brokers()) follow_targets();
}

void PeerShard::stop() {
  stopped_ = true;
  follow_targets();
}

bool PeerShard::idle() const { return std::ranges::all_of(links_, &PeerLink::idle); }

PeerLink& PeerShard::adopt(std::unique_ptr<PeerLink> link) { return *links_.emplace_back(std::move(link)); }

void PeerShard::report(int32_t target, const PeerError& error) {
  uint64_t now_ns = here_.shard.loop().now_ns();
  uint64_t& next_ns = next_report_ns_[{target, error.code()}];
  if (stopped_ || now_ns < next_ns) return;
  next_ns = now_ns + ns_of_ms(kReportIntervalMs);
  log_warn("Shard {} cannot reach {}: {}", here_.shard.id(),
           target == Peer::kActiveController ? "a controller" : "broker " + std::to_string(target), error.message());
}

void PeerShard::follow_targets() {
  for (auto& link : links_) link->follow_target();
}

void PeerShard::collect_soon() {
  if (!collect_.active()) here_.start_timer(collect_, ns_of_ms(kCollectMs));
}

void PeerShard::collect() {
  std::erase_if(links_, [](const auto& link) { return link->abandoned() && link->idle(); });
  if (std::ranges::any_of(links_, &PeerLink::abandoned)) collect_soon();
}

}  // namespace pelton::broker
