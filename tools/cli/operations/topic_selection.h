// Reads options of the form --topic TOPIC[:N,N...], and finds the partitions that they select.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "pelton/admin.h"
#include "tools/cli/base/command.h"

namespace pelton::cli {

struct SelectedTopic {
  std::string name;
  std::vector<int32_t> partitions;  // It is empty if all partitions are selected.
};

std::vector<SelectedTopic> read_selected_topics(Arguments& arguments);
// Works like no_such_topic(), but explains the syntax if the name looks like the label of a partition, such as "t-0".
Error no_such_selected_topic(const std::string& name);
// Returns the partitions in sorted order. It is an error if one does not exist.
Expected<std::vector<client::TopicPartition>> selected_partitions(client::Admin& admin,
                                                                  const std::vector<SelectedTopic>& topics);

}  // namespace pelton::cli
