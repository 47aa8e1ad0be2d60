// CatalogReplay: the cluster's metadata as replaying its records gives it. The only code that changes
// what a catalog says; replaying a log that Apache Kafka wrote gives the same state.
//
// Owner shard: kCatalogShard (the writer). Snapshots made from it are immutable and shared; a topic that
// a snapshot holds is copied before it is changed.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/core/config/broker_config.h"
#include "broker/core/config/config_resource.h"
#include "broker/core/config/config_size.h"
#include "broker/core/metadata/kept_records.h"
#include "broker/core/metadata/metadata_record.h"
#include "broker/core/metadata/snapshot.h"
#include "proto/records/batch.h"
#include "proto/wire/arena.h"
#include "reactor/base/result.h"
#include "reactor/core/work_budget.h"

namespace pelton::broker {

// What replay knows of a registered broker.
struct BrokerRegistration {
  struct Endpoint {
    std::string name;
    std::string host;
    uint16_t port = 0;
    int16_t security_protocol = 0;  // Apache Kafka's id
    bool operator==(const Endpoint&) const = default;
  };

  int16_t version = 0;                 // of the record that registered it,
  std::vector<uint8_t> record;         // which a snapshot repeats with what has changed since
  int64_t epoch = -1;
  Uuid incarnation;
  bool fenced = true;
  bool in_controlled_shutdown = false;
  bool restarting = false;  // A metadata snapshot does not record this.
  std::optional<std::string> rack;
  std::vector<Endpoint> endpoints;
  std::vector<Uuid> log_dirs;
  std::optional<std::vector<Uuid>> cordoned_log_dirs;
};

// A store that snapshots share. It is copied before its first change after a snapshot.
template <class Store>
class SharedStore {
 public:
  const Store& get() const { return *store_; }
  Store& change() {
    if (store_ == nullptr) store_ = std::make_shared<Store>();
    if (std::exchange(shared_, false)) store_ = std::make_shared<Store>(*store_);
    return *store_;
  }
  std::shared_ptr<const Store> share() {
    shared_ = true;
    return store_;
  }

 private:
  std::shared_ptr<Store> store_;
  bool shared_ = false;
};

class CatalogReplay {
 public:
  using Outcome = Result<void, std::string>;

  // shards: how many this process has, for placement. config: the broker's, from its files.
  CatalogReplay(int shards, const BrokerConfig& config);
  ~CatalogReplay();

  // Applies one batch of the log or of a checkpoint; the records of an open metadata transaction are applied
  // at its end. The error names offset, record and reason.
  Outcome apply_batch(Bytes batch);
  // These two apply a batch in steps. The bytes must outlive the OpenBatch, and no other batch may be applied
  // meanwhile.
  struct OpenBatch {
    proto::BatchView view;
    proto::RecordIterator records;
  };
  Result<OpenBatch, std::string> open_batch(Bytes batch) const;
  // Applies at most `limit` further records, counting those of a transaction that ends in the batch.
  // Returns whether the batch is complete.
  Result<bool, std::string> apply_some(OpenBatch& batch, size_t limit);
  // Applies one record's value. `offset` is for the error.
  Outcome apply(Bytes value, int64_t offset);
  // After the last record of a log: whether the state is whole.
  Outcome check_complete() const;

  // From now on, a record that cannot be applied is reported to `on_skipped` and does not end the replay.
  void skip_invalid_records(std::function<void(const std::string&)> on_skipped) { on_skipped_ = std::move(on_skipped); }

  // Does the work of the next snapshot() that grows with the changes, and returns whether none is left. Records may be
  // applied between two steps. It counts as a snapshot for topics_removed(), removed_topics() and was_removed().
  bool prepare_snapshot(WorkStep& step);
  std::shared_ptr<const CatalogSnapshot> snapshot();
  // Returns false if a new snapshot would differ from the last one only in its end offset.
  bool has_changes() const { return has_changes_; }
  // Topics removed since the last snapshot.
  size_t topics_removed() const { return removed_.size(); }
  const std::set<Uuid>& removed_topics() const { return removed_; }
  bool was_removed(Uuid topic) const;

  const TopicInfo* find(std::string_view topic) const;
  const TopicInfo* find(Uuid topic) const;
  // Another topic, whose name differs from this one in '.' and '_' alone.
  const TopicInfo* find_alike(std::string_view topic) const;
  const std::map<std::string, std::shared_ptr<TopicInfo>, std::less<>>& topics() const {
    return topics_;
  }
  const std::map<std::string, int16_t, std::less<>>& features() const { return features_; }
  const BrokerRegistration* broker(int32_t id) const;
  // Of this broker's log directory of that id.
  int64_t partitions_in(Uuid directory) const;
  const std::map<Uuid, int64_t>& partitions_by_directory() const { return partitions_in_; }
  // What the resource sets itself.
  const ConfigTexts& config(ConfigResourceType type, const std::string& name) const;
  const ConfigsByResource& configs() const { return configs_; }
  // Of one kind of resources, and of all.
  ConfigTotals config_totals(ConfigResourceType type) const;
  ConfigTotals config_totals() const;
  // The broker's configuration with the dynamic values that were replayed.
  // `left_out`: gets a sentence for each that is passed over.
  std::shared_ptr<const BrokerConfig> broker_config(std::vector<std::string>* left_out = nullptr) const;
  const std::map<int32_t, BrokerRegistration>& brokers() const { return brokers_; }
  const AclStore& acls() const { return acls_.get(); }
  const ScramUsers& scram_users() const { return scram_users_.get(); }
  const TokenStore& tokens() const { return tokens_.get(); }
  const ClientQuotas& client_quotas() const { return client_quotas_.get(); }
  const KeptRecords& kept() const { return kept_; }
  int64_t next_producer_id() const { return next_producer_id_; }
  // The offset after the last record, and the highest leader epoch of a batch.
  int64_t end_offset() const { return end_offset_; }
  void set_end_offset(int64_t offset) { end_offset_ = offset; }
  int32_t last_leader_epoch() const { return last_leader_epoch_; }
  // Of the newest batch.
  int64_t last_timestamp() const { return last_timestamp_; }
  // What control batches say of the quorum, as it came: the newest KRaftVersionRecord and VotersRecord. Empty:
  // a quorum that is fixed by configuration.
  const std::vector<uint8_t>& kraft_version() const { return kraft_version_; }
  const std::vector<uint8_t>& voters() const { return voters_; }
  // A metadata transaction was left open: its records are not part of the state.
  bool in_transaction() const { return in_transaction_; }

 private:
  friend struct RecordAppliers;  // replay_records.cc: one function for each record type

  // The topic, to be changed: a copy when a snapshot holds the old one. nullptr: there is none.
  TopicInfo* change(Uuid topic);
  // For find_alike(): when the topic comes, and when it goes.
  void note_name(const TopicInfo& topic);
  void forget_name(const TopicInfo& topic);
  void apply_control(const proto::BatchView& batch);
  // Returns whether the records of a transaction that has ended are still to be applied.
  bool has_ended_transaction() const { return !in_transaction_ && !transaction_.empty(); }
  Outcome apply_from_transaction();
  Outcome apply_one(Bytes value, int64_t offset);
  Outcome apply_value(Bytes value, int64_t offset);
  Outcome apply_frame(const MetadataFrame& frame, int64_t offset);
  void use_broker_config();
  // Marks the next topic as changed if the broker's defaults make its logs run differently now.
  void check_next_topic();
  void refresh(TopicInfo& topic) const;
  // Changes a resource's texts: nullptr, the key is set no more.
  void set_config(const ConfigResource& resource, std::string_view key, const std::string_view* text);
  void forget_configs(const ConfigResource& resource);
  bool is_prepared() const;
  // Takes one change into next_snapshot_, and returns the cost of that in the units of WorkStep.
  size_t prepare_next();
  CatalogSnapshot& next_snapshot();

  int shards_;
  BrokerConfig from_files_;
  std::shared_ptr<const BrokerConfig> broker_config_;
  bool broker_config_changed_ = false;
  std::map<std::string, std::shared_ptr<TopicInfo>, std::less<>> topics_;
  std::map<Uuid, std::string> names_;
  std::set<std::pair<std::string, Uuid>> alike_;  // names with '_' in place of '.', of topics that have either
  std::map<Uuid, int64_t> partitions_in_;  // by log directory
  std::set<Uuid> changed_;  // since the last snapshot: no snapshot holds these
  std::set<Uuid> removed_;  // likewise
  std::shared_ptr<const CatalogSnapshot> last_snapshot_;
  std::shared_ptr<CatalogSnapshot> next_snapshot_;  // It is null until its preparation begins.
  std::optional<std::string> unchecked_from_;       // The topics from this name on may have outdated defaults.
  ConfigsByResource configs_;
  // The entry of configs_ that changed last. No snapshot holds it, so further records change it in place.
  std::shared_ptr<ConfigTexts> unshared_texts_;
  std::map<ConfigResourceType, ConfigTotals> config_totals_;
  std::vector<std::string> left_out_;  // of the broker's, told already
  std::map<std::string, int16_t, std::less<>> features_;
  std::map<int32_t, BrokerRegistration> brokers_;
  std::shared_ptr<const BrokersById> shared_brokers_;  // It is null if brokers_ has changed since the last snapshot.
  std::function<void(const std::string&)> on_skipped_;
  bool has_changes_ = true;
  KeptRecords kept_;
  SharedStore<AclStore> acls_;
  SharedStore<ScramUsers> scram_users_;
  SharedStore<TokenStore> tokens_;
  SharedStore<ClientQuotas> client_quotas_;
  std::vector<uint8_t> kraft_version_;
  std::vector<uint8_t> voters_;
  int64_t next_producer_id_ = 0;
  int64_t end_offset_ = 0;
  int32_t last_leader_epoch_ = 0;
  int64_t last_timestamp_ = 0;
  bool in_transaction_ = false;
  std::deque<std::pair<int64_t, std::vector<uint8_t>>> transaction_;
  proto::Arena arena_;
};

// The record version of partitions that goes with the finalized features.
int16_t partition_record_version(const CatalogReplay& state);

}  // namespace pelton::broker
