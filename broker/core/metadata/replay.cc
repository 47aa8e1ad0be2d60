#include "broker/core/metadata/replay.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "broker/core/acl/acl_store.h"
#include "broker/core/config/dynamic_config.h"
#include "broker/core/config/stored_values.h"
#include "broker/core/config/topic_keys.h"
#include "broker/core/config/topic_replication.h"
#include "broker/core/metadata/client_quotas.h"
#include "broker/core/metadata/placement.h"
#include "broker/core/metadata/replay_records.h"
#include "broker/core/metadata/scram_users.h"
#include "broker/core/metadata/token_store.h"
#include "broker/core/metadata/well_known.h"
#include "proto/messages/metadata_records.h"
#include "proto/records/batch_builder.h"
#include "reactor/base/log.h"

namespace pelton::broker {
namespace {

// Records of one metadata transaction that are kept until its end.
constexpr size_t kMaxTransactionRecords = 1'000'000;

template <class T>
bool is(const MetadataFrame& frame) {
  return frame.type == static_cast<uint32_t>(T::kRecordType);
}

std::string with_underscores(std::string_view name) {
  std::string text(name);
  std::ranges::replace(text, '.', '_');
  return text;
}

std::unexpected<std::string> at(int64_t offset, std::string_view what) {
  return std::unexpected(fmt::format("metadata offset {}: {}", offset, what));
}

std::shared_ptr<const BrokersById> describe_brokers(const std::map<int32_t, BrokerRegistration>& registrations) {
  auto brokers = std::make_shared<BrokersById>();
  for (const auto& [id, registration] : registrations) {
    BrokerInfo& info = (*brokers)[id];
    info.id = id;
    info.epoch = registration.epoch;
    info.fenced = registration.fenced;
    info.shutting_down = registration.in_controlled_shutdown;
    info.restarting = registration.restarting;
    info.rack = registration.rack;
    info.directories = registration.log_dirs;
    for (const auto& each : registration.endpoints) info.listeners.push_back({each.name, each.host, each.port});
  }
  return brokers;
}

// Local segments are deleted on the word of __remote_log_metadata, so no topic setting may make it lose records.
storage::LogConfig log_config_of(const TopicInfo& topic, const BrokerConfig& broker) {
  storage::LogConfig config = topic_log_config(broker.log_defaults, topic.config);
  if (topic.name != kRemoteMetadataTopic || !broker.remote.enabled) return config;
  config.flush_messages = 1;
  const int64_t min_ms = broker.remote.metadata_retention_ms;
  config.retention_ms = min_ms < 0 || config.retention_ms < 0 ? -1 : std::max(min_ms, config.retention_ms);
  config.retention_bytes = -1;
  config.compact_policy = false;
  config.remote_storage = false;
  return config;
}

void warn_if_unreadable(const ConfigResource& resource, std::string_view key, std::string_view text) {
  if (auto warning = stored_value_warning(resource, key, text)) log_warn("{}", *warning);
}

}  // namespace

CatalogReplay::CatalogReplay(int shards, const BrokerConfig& config)
    : shards_(shards),
      from_files_(config),
      broker_config_(std::make_shared<BrokerConfig>(config)),
      arena_(proto::Arena::limit_for(0)) {
  CHECK(shards > 0);
  acls_.change();
  scram_users_.change();
  tokens_.change() = TokenStore(config.token_secret_key);
  client_quotas_.change();
}

CatalogReplay::~CatalogReplay() = default;

const TopicInfo* CatalogReplay::find(std::string_view topic) const {
  auto found = topics_.find(topic);
  return found == topics_.end() ? nullptr : found->second.get();
}

const TopicInfo* CatalogReplay::find(Uuid topic) const {
  auto found = names_.find(topic);
  return found == names_.end() ? nullptr : find(found->second);
}

bool CatalogReplay::was_removed(Uuid topic) const { return removed_.contains(topic); }

const TopicInfo* CatalogReplay::find_alike(std::string_view topic) const {
  std::string text = with_underscores(topic);
  for (auto next = alike_.lower_bound({text, Uuid{}}); next != alike_.end() && next->first == text; ++next) {
    const TopicInfo* other = find(next->second);
    if (other->name != topic) return other;
  }
  return nullptr;
}

void CatalogReplay::note_name(const TopicInfo& topic) {
  if (topic.name.find_first_of("._") != std::string::npos) alike_.emplace(with_underscores(topic.name), topic.id);
}

void CatalogReplay::forget_name(const TopicInfo& topic) { alike_.erase({with_underscores(topic.name), topic.id}); }

const BrokerRegistration* CatalogReplay::broker(int32_t id) const {
  auto found = brokers_.find(id);
  return found == brokers_.end() ? nullptr : &found->second;
}

int64_t CatalogReplay::partitions_in(Uuid directory) const {
  auto found = partitions_in_.find(directory);
  return found == partitions_in_.end() ? 0 : found->second;
}

TopicInfo* CatalogReplay::change(Uuid topic) {
  auto name = names_.find(topic);
  if (name == names_.end()) return nullptr;
  std::shared_ptr<TopicInfo>& info = topics_.find(name->second)->second;
  if (changed_.insert(topic).second) info = std::make_shared<TopicInfo>(*info);
  return info.get();
}

CatalogReplay::Outcome CatalogReplay::apply_batch(Bytes bytes) {
  auto batch = open_batch(bytes);
  if (!batch) return std::unexpected(std::move(batch.error()));
  if (auto applied = apply_some(*batch, SIZE_MAX); !applied) return std::unexpected(std::move(applied.error()));
  return {};
}

Result<CatalogReplay::OpenBatch, std::string> CatalogReplay::open_batch(Bytes bytes) const {
  auto batch = proto::validate(bytes, {.origin = proto::BatchOrigin::kLog, .check_crc = true});
  if (!batch) return at(end_offset_, proto::to_string(batch.error()));
  if (!batch->control() && batch->codec() != proto::Codec::kNone) {
    return at(batch->base_offset(), "compressed metadata records are not supported");
  }
  return OpenBatch{*batch, batch->records()};
}

Result<bool, std::string> CatalogReplay::apply_some(OpenBatch& batch, size_t limit) {
  const proto::BatchView& view = batch.view;
  if (view.control()) {
    apply_control(view);
  } else {
    for (proto::RecordView record; limit > 0 && (has_ended_transaction() || batch.records.next(record)); --limit) {
      if (!has_ended_transaction() && !record.value) return at(view.offset_of(record), "the record has no value");
      Outcome done =
          has_ended_transaction() ? apply_from_transaction() : apply_one(*record.value, view.offset_of(record));
      if (!done) return std::unexpected(std::move(done.error()));
    }
    if (limit == 0) return false;
    if (auto status = batch.records.status(); !status) return at(view.base_offset(), proto::to_string(status.error()));
  }
  last_timestamp_ = std::max(last_timestamp_, view.max_timestamp());
  end_offset_ = view.next_offset();
  last_leader_epoch_ = std::max(last_leader_epoch_, view.partition_leader_epoch());
  return true;
}

void CatalogReplay::apply_control(const proto::BatchView& batch) {
  proto::RecordIterator records = batch.records();
  proto::RecordView record;
  while (records.next(record)) {
    auto type = record.key ? proto::control_type(*record.key) : std::nullopt;
    if (!type || !record.value) continue;
    if (*type == static_cast<int16_t>(proto::ControlType::kKraftVersion)) {
      has_changes_ = true;
      kraft_version_.assign(record.value->begin(), record.value->end());
    } else if (*type == static_cast<int16_t>(proto::ControlType::kKraftVoters)) {
      voters_.assign(record.value->begin(), record.value->end());
    }
  }
}

CatalogReplay::Outcome CatalogReplay::apply(Bytes value, int64_t offset) {
  Outcome applied = apply_one(value, offset);
  while (applied && has_ended_transaction()) applied = apply_from_transaction();
  return applied;
}

CatalogReplay::Outcome CatalogReplay::apply_from_transaction() {
  auto [offset, bytes] = std::move(transaction_.front());
  transaction_.pop_front();
  Outcome applied = apply_one(bytes, offset);
  if (!applied) transaction_.clear();
  return applied;
}

CatalogReplay::Outcome CatalogReplay::apply_one(Bytes value, int64_t offset) {
  Outcome applied = apply_value(value, offset);
  if (applied || !on_skipped_) return applied;
  on_skipped_(applied.error());
  return {};
}

CatalogReplay::Outcome CatalogReplay::apply_value(Bytes value, int64_t offset) {
  auto frame = read_metadata_frame(value);
  if (!frame) return at(offset, frame.error());
  if (is<proto::BeginTransactionRecord>(*frame)) {
    if (in_transaction_) return at(offset, "a transaction begins inside another");
    in_transaction_ = true;
    return {};
  }
  bool ends = is<proto::EndTransactionRecord>(*frame);
  if (ends || is<proto::AbortTransactionRecord>(*frame)) {
    if (!in_transaction_) return at(offset, "a transaction ends without having begun");
    in_transaction_ = false;
    if (!ends) transaction_.clear();
    return {};
  }
  if (!in_transaction_) return apply_frame(*frame, offset);
  if (transaction_.size() == kMaxTransactionRecords) return at(offset, "the transaction is too long");
  transaction_.emplace_back(offset, std::vector<uint8_t>(value.begin(), value.end()));
  return {};
}

CatalogReplay::Outcome CatalogReplay::apply_frame(const MetadataFrame& frame, int64_t offset) {
  if (auto done = apply_record(*this, frame, arena_); !done) return at(offset, done.error());
  if (!is<proto::NoOpRecord>(frame) && !is<proto::ProducerIdsRecord>(frame)) has_changes_ = true;
  return {};
}

CatalogReplay::Outcome CatalogReplay::check_complete() const {
  for (const auto& [name, topic] : topics_) {
    for (size_t i = 0; i < topic->partitions.size(); ++i) {
      if (topic->partitions[i].index != static_cast<int32_t>(i)) {
        return std::unexpected(fmt::format("topic {} is missing partition {} but has higher-numbered partitions",
                                           name, i));
      }
    }
  }
  return {};
}

const ConfigTexts& CatalogReplay::config(ConfigResourceType type, const std::string& name) const {
  static const ConfigTexts kNone;
  const auto* found = configs_.find(ConfigResource(type, name));
  return found == nullptr ? kNone : **found;
}

ConfigTotals CatalogReplay::config_totals(ConfigResourceType type) const {
  auto found = config_totals_.find(type);
  return found == config_totals_.end() ? ConfigTotals() : found->second;
}

ConfigTotals CatalogReplay::config_totals() const {
  ConfigTotals all;
  for (const auto& [type, totals] : config_totals_) {
    all.resources += totals.resources;
    all.bytes += totals.bytes;
  }
  return all;
}

void CatalogReplay::set_config(const ConfigResource& resource, std::string_view key, const std::string_view* text) {
  if (const ConfigTexts& current = config(resource.first, resource.second); &current != unshared_texts_.get()) {
    unshared_texts_ = std::make_shared<ConfigTexts>(current);
    configs_.set(resource, unshared_texts_);
  }
  ConfigTexts& texts = *unshared_texts_;
  ConfigTotals& totals = config_totals_[resource.first];
  if (texts.empty()) {
    ++totals.resources;
    totals.bytes += resource.second.size();
  }
  if (auto old = texts.find(key); old != texts.end()) {
    totals.bytes -= old->first.size() + old->second.size();
    texts.erase(old);
  }
  if (text != nullptr) {
    if (last_snapshot_ != nullptr) warn_if_unreadable(resource, key, *text);
    texts.emplace(key, *text);
    totals.bytes += key.size() + text->size();
  }
  if (texts.empty()) forget_configs(resource);
}

void CatalogReplay::forget_configs(const ConfigResource& resource) {
  const auto* found = configs_.find(resource);
  if (found == nullptr) return;
  ConfigTotals& totals = config_totals_[resource.first];
  --totals.resources;
  totals.bytes -= resource.second.size() + config_bytes(**found);
  configs_.erase(resource);
}

std::shared_ptr<const BrokerConfig> CatalogReplay::broker_config(
    std::vector<std::string>* left_out) const {
  if (!broker_config_changed_) return broker_config_;
  return std::make_shared<BrokerConfig>(
      with_dynamic(from_files_, config(ConfigResourceType::kBroker, ""),
                   config(ConfigResourceType::kBroker, std::to_string(from_files_.node_id)), left_out));
}

void CatalogReplay::use_broker_config() {
  std::vector<std::string> left_out;
  std::shared_ptr<const BrokerConfig> before = broker_config_;
  broker_config_ = broker_config(&left_out);
  broker_config_changed_ = false;
  if (left_out != left_out_) {
    for (const std::string& why : left_out) log_warn("{}", why);
    left_out_ = std::move(left_out);
  }
  if (broker_config_->log_defaults == before->log_defaults &&
      broker_config_->cluster.min_insync_replicas == before->cluster.min_insync_replicas) {
    return;
  }
  unchecked_from_ = "";
}

void CatalogReplay::check_next_topic() {
  auto next = topics_.lower_bound(*unchecked_from_);
  if (next != topics_.end()) {
    const TopicInfo& topic = *next++->second;
    if (!(log_config_of(topic, *broker_config_) == topic.log_config) ||
        topic_replication(*broker_config_, topic.config) != topic.replication) {
      change(topic.id);
    }
  }
  unchecked_from_ = next != topics_.end() ? std::optional(next->first) : std::nullopt;
}

void CatalogReplay::refresh(TopicInfo& topic) const {
  topic.config = config(ConfigResourceType::kTopic, topic.name);
  topic.log_config = log_config_of(topic, *broker_config_);
  topic.replication = topic_replication(*broker_config_, topic.config);
  topic.internal = is_internal_topic(topic.name);
  // Apache Kafka accepts remote.storage.enable for these topics, and ignores it.
  if (topic.internal || topic.name == kRemoteMetadataTopic)
    topic.log_config.remote_topic = topic.log_config.remote_storage = false;
  for (PartitionInfo& partition : topic.partitions) {
    partition.shard = shard_of(topic.name, partition.index, shards_);
  }
}

CatalogSnapshot& CatalogReplay::next_snapshot() {
  if (next_snapshot_ == nullptr) {
    next_snapshot_ = std::make_shared<CatalogSnapshot>();
    next_snapshot_->start_from(last_snapshot_.get());
  }
  return *next_snapshot_;
}

bool CatalogReplay::is_prepared() const {
  return !broker_config_changed_ && removed_.empty() && changed_.empty() && !unchecked_from_;
}

// Removals come before changes, because a new topic may have the name of a removed one.
size_t CatalogReplay::prepare_next() {
  if (broker_config_changed_) {
    use_broker_config();
    return WorkBudget::kExpensive;
  }
  if (!removed_.empty()) {
    next_snapshot().remove_topic(removed_.extract(removed_.begin()).value());
    return 0;
  }
  if (changed_.empty()) {
    check_next_topic();
    return 0;
  }
  const Uuid id = changed_.extract(changed_.begin()).value();
  const std::shared_ptr<TopicInfo>& topic = topics_.find(names_.at(id))->second;
  refresh(*topic);
  next_snapshot().set_topic(topic);
  return topic->partitions.size();
}

bool CatalogReplay::prepare_snapshot(WorkStep& step) {
  constexpr size_t kTopicCost = 4;
  while (!is_prepared()) {
    if (step.must_yield(kTopicCost)) return false;
    step.add_cost(prepare_next());
  }
  return true;
}

std::shared_ptr<const CatalogSnapshot> CatalogReplay::snapshot() {
  while (!is_prepared()) prepare_next();
  // At startup, a value that a later record has corrected gets no warning.
  if (last_snapshot_ == nullptr) {
    for (const auto& [resource, texts] : configs_) {
      for (const auto& [key, text] : *texts) warn_if_unreadable(resource, key, text);
    }
  }
  next_snapshot();
  const std::shared_ptr<CatalogSnapshot> snapshot = std::exchange(next_snapshot_, nullptr);
  has_changes_ = false;
  if (shared_brokers_ == nullptr) shared_brokers_ = describe_brokers(brokers_);
  snapshot->brokers_ = shared_brokers_;
  snapshot->features_ = features_;
  // The control record holds its own version and then the level, in 16 bits each.
  if (!from_files_.cluster.owns_metadata_log() && kraft_version_.size() >= 2 * sizeof(int16_t)) {
    auto level = load_be<int16_t>(kraft_version_.data() + sizeof(int16_t));
    if (level > 0) snapshot->features_["kraft.version"] = level;
  }
  snapshot->broker_config_ = broker_config_;
  snapshot->configs_ = configs_;
  unshared_texts_.reset();
  snapshot->acls_ = acls_.share();
  snapshot->scram_users_ = scram_users_.share();
  snapshot->tokens_ = tokens_.share();
  snapshot->client_quotas_ = client_quotas_.share();
  snapshot->config_totals_ = config_totals();
  snapshot->end_offset_ = end_offset_;
  last_snapshot_ = snapshot;
  return snapshot;
}

int16_t partition_record_version(const CatalogReplay& state) {
  auto level = [&](std::string_view feature) {
    auto found = state.features().find(feature);
    return found == state.features().end() ? int16_t{0} : found->second;
  };
  constexpr int16_t kDirectoriesFrom = 17, kEligibleReplicasFrom = 23;  // of metadata.version
  int16_t metadata = level("metadata.version");
  return metadata >= kEligibleReplicasFrom ? 2 : metadata >= kDirectoriesFrom ? 1 : 0;
}

}  // namespace pelton::broker
