// CatalogBackup periodically uploads a single node's catalog, log offsets, list of segments and committed offsets.
//
// The object is named after the id of __remote_log_metadata. A broker that starts on an empty disk gives that topic
// another id, so it cannot replace the backup of the lost disk.
//
// It belongs to kCatalogShard. While it collects, it visits one shard after another as long work.
// Destroy it after the event loops have ended.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "broker/core/shard/broker_shard.h"
#include "broker/core/shard/metadata_listener.h"
#include "reactor/core/work_budget.h"

namespace pelton::broker {

class CatalogWriter;
class Partition;
struct RemoteTier;

class CatalogBackup final : private MetadataListener {
 public:
  // If the catalog or a tiered partition has lost records, the previous backup is kept under another name.
  CatalogBackup(BrokerShard& home, const CatalogWriter& writer, RemoteTier& remote);
  ~CatalogBackup();

  // Starts the last backup. The shards must not begin to stop while collecting() is true.
  void finish();
  [[nodiscard]] bool collecting() const { return round_ != nullptr || timer_.active(); }
  [[nodiscard]] bool uploading() const { return uploading_; }
  // Returns whether the last backup is in the store, or none was needed.
  [[nodiscard]] bool finished() const { return finished_; }

 private:
  struct Round;

  void on_catalog_applied(BrokerShard& here) override;
  void begin();
  bool step(BrokerShard& here);
  // Each of these adds to the round until the step must yield, and returns whether more is left.
  bool add_metadata(WorkStep& work);
  bool add_partitions(BrokerShard& here, WorkStep& work);
  bool add_offsets(BrokerShard& here, WorkStep& work);
  bool add_segment(BrokerShard& here, Partition& partition);
  void on_collected();
  void postpone();
  void keep_previous();
  void upload();
  void compare_with_previous(std::vector<uint8_t> bytes);
  void keep_other_history(std::vector<uint8_t> bytes, int64_t until_ms);
  void replace();
  void abandon_upload(const std::string& error);
  void on_upload_ended(const std::string& error);
  void fail(const std::string& reason);
  void schedule(int64_t max_delay_ms);

  BrokerShard& home_;
  const CatalogWriter& writer_;
  RemoteTier& remote_;
  std::unique_ptr<Round> round_;
  std::vector<uint8_t> collected_;  // This backup waits for the upload of the previous one.
  std::shared_ptr<const CatalogSnapshot> collected_catalog_;
  std::shared_ptr<const CatalogSnapshot> applied_;
  int64_t started_ms_;
  bool keeps_previous_;
  bool uploading_ = false;
  bool uploaded_ = false;
  bool finishing_ = false;
  bool collected_last_ = false;
  bool finished_ = false;
  int postponements_ = 0;
  Timer timer_ = Timer::bind<&CatalogBackup::begin>(this);
};

}  // namespace pelton::broker
