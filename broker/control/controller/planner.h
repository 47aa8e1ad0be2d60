// ChangePlanner takes the requests of a single node to kCatalogShard, and has their changes planned there. It also
// provides what a plan needs besides the catalog: the usable log directories and the client's mutation quota.
//
// start() may be called on any shard, and the rest only on kCatalogShard.
#pragma once

#include <cstdint>
#include <memory>
#include <utility>

#include "broker/control/controller/topic_changes.h"
#include "broker/control/controller/writer.h"
#include "broker/core/request/request.h"
#include "broker/security/quota/mutation_quota.h"

namespace pelton::broker {

class ChangePlanner {
 public:
  ChangePlanner(BrokerShard& here, CatalogWriter& writer, const quota::QuotaShard& quotas)
      : here_(here), writer_(writer), quotas_(quotas) {}

  // Forwards the request to kCatalogShard, and runs a Change(shard, request, args...) there. The arguments are copied.
  template <class Change, class... Args>
  void start(Request& request, bool validate_only, Args... args) {
    auto arrive = [this, validate_only, args...](BrokerShard& there, Request& arrived) {
      run(arrived, std::make_unique<Change>(there, arrived, args...), validate_only);
    };
    request.hop(kCatalogShard, request.continuation(arrive));
  }

  // Passes the change to the writer, or only plans it. Its done() is called in either case.
  void run(Request& request, std::unique_ptr<CatalogChange> change, bool validate_only);
  void submit(std::unique_ptr<CatalogChange> change);

  CatalogWriter& writer() { return writer_; }
  [[nodiscard]] ReplicaHome home() const { return replica_home(here_, writer_.removed_topics()); }
  bool rejects_mutations(const Request& request) { return quota::rejects_mutations(here_, quotas_, request); }
  bool admit_mutations(Request& request, int64_t partitions) {
    return quota::admit_mutations(here_, quotas_, request, partitions);
  }

 private:
  BrokerShard& here_;
  CatalogWriter& writer_;
  const quota::QuotaShard& quotas_;
};

}  // namespace pelton::broker
