// The part of a topic's declaration that Pelton's format and Strimzi's have in common.
#pragma once

#include <cstddef>
#include <string_view>

#include "pelton/admin.h"
#include "tools/cli/apply/yaml_fields.h"

namespace pelton::cli {

struct DeclaredTopic : DeclaredResource {
  client::NewTopic request;
  size_t partitions_line = 0;
  size_t replication_factor_line = 0;
};

// Returns whether the topic is internal, so that a file cannot create it.
bool is_created_by_brokers(std::string_view topic);

// The two formats have different keys for the name and the replication factor.
DeclaredTopic read_declared_topic(YamlFields& fields, std::string_view name_key, std::string_view factor_key);

}  // namespace pelton::cli
