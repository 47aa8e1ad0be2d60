#include "broker/control/controller/catalog_events.h"

#include <string_view>

#include "broker/core/config/config_resource.h"
#include "broker/core/request/request.h"
#include "broker/core/request/request_events.h"
#include "proto/messages/metadata_records.h"

namespace pelton::broker {
namespace {

constinit EventKind topic_created_event{"topic_created", "Created a topic"};
constinit EventKind partitions_added_event{"partitions_added", "Added partitions"};
constinit EventKind topic_deleted_event{"topic_deleted", "Deleted a topic"};
constinit EventKind config_changed_event{"config_changed", "Changed configuration"};

// The broker has just encoded the record, so decoding cannot fail.
template <class Record>
Record decode_planned(const MetadataFrame& frame, proto::Arena& arena) {
  Record record;
  proto::WireReader in(frame.body, arena);
  record.decode(in, frame.version);
  return record;
}

// Returns the name of the field that identifies a resource of this type.
std::string_view resource_field(int8_t type) {
  switch (static_cast<ConfigResourceType>(type)) {
    case ConfigResourceType::kTopic:
      return "topic";
    case ConfigResourceType::kGroup:
      return "group";
    case ConfigResourceType::kClientMetrics:
      return "client_metrics";
    case ConfigResourceType::kBroker:
    case ConfigResourceType::kBrokerLogger:
      break;
  }
  return "broker";
}

}  // namespace

bool CatalogEvents::collect(const CatalogReplay& before, const MetadataRecords& records, WorkStep& step) {
  if (!events_enabled()) return true;
  proto::Arena arena(SIZE_MAX);
  for (; next_record_ < records.count(); ++next_record_) {
    if (step.must_yield()) return false;
    const auto frame = read_metadata_frame(records.value(next_record_));
    if (!frame) continue;
    if (frame->type == proto::TopicRecord::kRecordType) {
      const auto record = decode_planned<proto::TopicRecord>(*frame, arena);
      events_.push_back({.kind = Kind::kCreated,
                         .name = std::string(record.name),
                         .topic_id = record.topic_id,
                         .resource_type = static_cast<int8_t>(ConfigResourceType::kTopic)});
    } else if (frame->type == proto::RemoveTopicRecord::kRecordType) {
      if (const TopicInfo* topic = before.find(decode_planned<proto::RemoveTopicRecord>(*frame, arena).topic_id)) {
        events_.push_back({.kind = Kind::kDeleted,
                           .name = topic->name,
                           .topic_id = topic->id,
                           .previous_partitions = topic->partitions.size()});
      }
    } else if (frame->type == proto::PartitionRecord::kRecordType) {
      add_partition(before, *frame, arena);
    } else if (frame->type == proto::ConfigRecord::kRecordType) {
      add_config(*frame, arena);
    }
  }
  return true;
}

// The records of one topic or resource are adjacent, so only the last event can be the one that a record continues.
void CatalogEvents::add_partition(const CatalogReplay& before, const MetadataFrame& frame, proto::Arena& arena) {
  const Uuid id = decode_planned<proto::PartitionRecord>(frame, arena).topic_id;
  if (events_.empty() || events_.back().topic_id != id) {
    const TopicInfo* topic = before.find(id);
    if (topic == nullptr) return;
    events_.push_back(
        {.kind = Kind::kGrown, .name = topic->name, .topic_id = id, .previous_partitions = topic->partitions.size()});
  }
  ++events_.back().added_partitions;
}

void CatalogEvents::add_config(const MetadataFrame& frame, proto::Arena& arena) {
  const auto record = decode_planned<proto::ConfigRecord>(frame, arena);
  if (events_.empty() || events_.back().resource_type != record.resource_type ||
      events_.back().name != record.resource_name) {
    events_.push_back(
        {.kind = Kind::kConfigured, .name = std::string(record.resource_name), .resource_type = record.resource_type});
  }
  std::string& keys = record.value ? events_.back().set_keys : events_.back().deleted_keys;
  if (keys.size() > EventField::kMaxTextBytes) return;
  if (!keys.empty()) keys += ',';
  keys += record.name;
}

void CatalogEvents::log(const Request* origin) const {
  const bool requested = origin != nullptr && origin->api_key() == proto::ApiKey::kCreateTopics;
  for (const Event& event : events_) {
    const size_t partitions = event.previous_partitions + event.added_partitions;
    if (event.kind == Kind::kCreated && topic_created_event.admit()) {
      log_event_of(origin, topic_created_event,
                   {{"topic", event.name},
                    {"topic_id", event.topic_id.to_string()},
                    {"partitions", partitions},
                    {"set_keys", event.set_keys},
                    {"reason", requested ? "requested" : "automatic"}});
    } else if (event.kind == Kind::kGrown && partitions_added_event.admit()) {
      log_event_of(origin, partitions_added_event,
                   {{"topic", event.name}, {"partitions", partitions}, {"added", event.added_partitions}});
    } else if (event.kind == Kind::kDeleted && topic_deleted_event.admit()) {
      log_event_of(origin, topic_deleted_event,
                   {{"topic", event.name}, {"topic_id", event.topic_id.to_string()}, {"partitions", partitions}});
    } else if (event.kind == Kind::kConfigured && config_changed_event.admit()) {
      // Only the defaults for all brokers have an empty name.
      const std::string_view name = event.name.empty() ? std::string_view("default") : event.name;
      log_event_of(origin, config_changed_event,
                   {{resource_field(event.resource_type), name},
                    {"set_keys", event.set_keys},
                    {"deleted_keys", event.deleted_keys}});
    }
  }
}

}  // namespace pelton::broker
