// A base class for the fixtures of groups, whose tests change topics and the configs of the group "g".
#pragma once

#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <string_view>
#include <utility>

#include "broker/core/metadata/metadata_record.h"
#include "broker/core/metadata/replay.h"
#include "proto/messages/metadata_records.h"

namespace pelton::broker::coordinator {

class CatalogEditor {
 protected:
  ~CatalogEditor() = default;

  // Returns a catalog without topics, which the other functions then change.
  std::shared_ptr<const CatalogSnapshot> reset_catalog(const BrokerConfig& config) {
    metadata_ = std::make_unique<CatalogReplay>(1, config);
    topic_count_ = 0;
    return latest_ = metadata_->snapshot();
  }
  virtual void catalog_changed(std::shared_ptr<const CatalogSnapshot> catalog, const TopicChanges& changes) = 0;

  // Creates the topic, or adds partitions to it.
  Uuid grow_topic(std::string_view name, int32_t partitions) {
    MetadataRecords records;
    const TopicInfo* topic = latest_->find(name);
    Uuid id = topic != nullptr ? topic->id : Uuid{{1}};
    if (topic == nullptr) {
      store_be<uint32_t>(id.bytes.data() + 12, ++topic_count_);
      records.add(proto::TopicRecord{name, id});
    }
    proto::BrokerId node{1};
    for (auto i = static_cast<int32_t>(topic != nullptr ? topic->partitions.size() : 0); i < partitions; ++i)
      records.add(proto::PartitionRecord{.partition_id = i, .topic_id = id, .replicas = {&node, 1}, .leader = node}, 0);
    publish(records);
    return id;
  }
  void delete_topic(std::string_view name) {
    MetadataRecords records;
    records.add(proto::RemoveTopicRecord{latest_->find(name)->id});
    publish(records);
  }
  void set_group_config(std::string_view name, std::string_view value) {
    MetadataRecords records;
    records.add(proto::ConfigRecord{static_cast<int8_t>(ConfigResourceType::kGroup), "g", name, value});
    publish(records);
  }
  void publish(const MetadataRecords& records) {
    for (size_t i = 0; i < records.count(); ++i) ASSERT_TRUE(metadata_->apply(records.value(i), 0));
    const auto before = std::exchange(latest_, metadata_->snapshot());
    catalog_changed(latest_, latest_->changes_since(before.get()));
  }

 private:
  std::unique_ptr<CatalogReplay> metadata_;
  std::shared_ptr<const CatalogSnapshot> latest_;
  uint32_t topic_count_ = 0;
};

}  // namespace pelton::broker::coordinator
