// Planning of configuration changes: what is asked of one resource, held against the catalog's state, gives
// metadata records or an error code. Pure functions of their arguments, with Apache Kafka's rules and codes.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/core/config/config_fault.h"
#include "broker/core/config/config_resource.h"
#include "broker/core/metadata/metadata_record.h"
#include "broker/core/metadata/replay.h"

namespace pelton::broker {

struct ConfigAlteration {
  std::string_view name;
  int8_t operation = 0;  // an AlterOperation, as far as it is one
  std::optional<std::string_view> value;
};

struct ConfigChange {
  int8_t type = 0;  // a ConfigResourceType, as far as it is one
  std::string_view name;
  bool replaces = false;  // what is not named is deleted (AlterConfigs)
  std::vector<ConfigAlteration> alterations;
};

// Rules that hold for a change of any resource, before its kind is looked at.
ConfigFault check_alterations(const ConfigChange& change);
// Makes of what a resource sets itself what it sets after a change that check_alterations() has passed; the values are
// not judged.
ConfigFault alter_texts(const ConfigChange& change, ConfigTexts& texts);
// Whether the name of a broker's resource is this node's id. `may_be_empty`: all brokers.
ConfigFault check_broker_name(std::string_view name, int32_t node_id, bool may_be_empty);

// Checks the values that a cluster's controller cannot check, because they depend on the broker's configuration.
// `before` is the resource's stored configuration.
ConfigFault check_before_forwarding(const BrokerConfig& now, const ConfigChange& change, const ConfigTexts& before);

// Adds the records of one change that check_alterations() has passed, or none. `planned`: what the changes before it in
// the same request add to the totals of the state; this one's is added.
struct PlannedConfigs {
  std::map<ConfigResourceType, size_t> new_resources;
  size_t bytes = 0;
};
ConfigFault plan_config_change(const CatalogReplay& state, const ConfigChange& change, PlannedConfigs& planned,
                               MetadataRecords& records);

}  // namespace pelton::broker
