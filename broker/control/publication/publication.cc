#include "broker/control/publication/publication.h"

#include <algorithm>
#include <utility>
#include <variant>
#include <vector>

#include "broker/replica/partition/partition_set.h"

namespace pelton::broker {

Publication::Publication(BrokerShard& here, void* owner, Done done) : here_(here), owner_(owner), done_(done) {}

void Publication::start(std::shared_ptr<const CatalogSnapshot> snapshot) {
  retired_.add(here_.catalog);
  auto open = [snapshot](BrokerShard& there, CallReply<bool> reply) {
    there.partitions->open(snapshot, [&there, reply](const Result<void, std::string>& outcome) {
      if (!outcome) there.notices.cannot_open.tell("shard {}: {}", there.shard.id(), outcome.error());
      reply(outcome.has_value());
    });
  };
  here_.calls.call_all<bool>(open, [this, snapshot = std::move(snapshot)](const std::vector<bool>& opened) {
    show(snapshot, std::ranges::count(opened, false) > 0);
  });
}

void Publication::show(const std::shared_ptr<const CatalogSnapshot>& snapshot, bool failed) {
  auto take_over = [snapshot](BrokerShard& there, CallReply<std::monostate> reply) {
    there.use_catalog(snapshot);
    there.partitions->take_over(there.catalog, [reply] { reply({}); });
    there.notify_catalog_applied();
  };
  here_.calls.call_all<std::monostate>(take_over, [this, failed](const auto&) {
    retired_.release_unused();
    done_(owner_, failed);
  });
}

}  // namespace pelton::broker
