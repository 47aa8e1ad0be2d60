// CatalogBackup periodically uploads a single node's catalog, log offsets and committed offsets.
//
// The object is named after the id of __remote_log_metadata. A broker that starts on an empty disk gives that topic
// another id, so it cannot replace the backup of the lost disk.
//
// It belongs to kCatalogShard. While it collects, it visits one shard after another and does a bounded amount of work
// per iteration. Destroy it after the event loops have ended.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "broker/core/shard/broker_shard.h"

namespace pelton::broker {

class CatalogWriter;
struct RemoteTier;

class CatalogBackup {
 public:
  CatalogBackup(BrokerShard& home, const CatalogWriter& writer, RemoteTier& remote);
  ~CatalogBackup();

 private:
  struct Round;

  void begin();
  bool step(BrokerShard& here);
  // Each of these adds a piece to the round, and returns whether more is left.
  bool add_metadata();
  bool add_partitions(BrokerShard& here);
  bool add_offsets(BrokerShard& here);
  void upload();
  void fail(const std::string& reason);
  void schedule(int64_t max_delay_ms);

  BrokerShard& home_;
  const CatalogWriter& writer_;
  RemoteTier& remote_;
  std::unique_ptr<Round> round_;
  bool uploaded_ = false;
  int postponements_ = 0;
  Timer timer_ = Timer::bind<&CatalogBackup::begin>(this);
};

}  // namespace pelton::broker
