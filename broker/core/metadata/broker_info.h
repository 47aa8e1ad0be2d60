// A broker's registration in the cluster metadata.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "reactor/base/uuid.h"

namespace pelton::broker {

// Apache Kafka reserves these two directory ids. A controller never elects a replica whose directory is lost.
inline constexpr Uuid kUnassignedDirectoryId{{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1}};
inline constexpr Uuid kLostDirectoryId{{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 2}};

// Pelton assigns this id to a replica whose copy may lack committed records. No broker registers it.
inline constexpr Uuid kIncompleteDirectoryId{
    {'P', 'e', 'l', 't', 'o', 'n', 'I', 'n', 'c', 'o', 'm', 'p', 'l', 'e', 't', 'e'}};

// Returns whether the metadata does not know the replica's directory yet.
inline bool is_unassigned_directory(Uuid id) { return id.is_zero() || id == kUnassignedDirectoryId; }

// Returns the id that Pelton assigns to a complete copy in `directory` while that copy cannot work. No broker registers
// it, but it still identifies the copy after a restart.
inline Uuid withdrawn_id(Uuid directory) {
  for (uint8_t& byte : directory.bytes) byte = ~byte;
  return directory;
}

struct BrokerListener {
  std::string name;
  std::string host;
  uint16_t port = 0;
};

struct BrokerInfo {
  // Returns null if the broker has no listener of this name.
  [[nodiscard]] const BrokerListener* listener(std::string_view name) const {
    auto found = std::ranges::find(listeners, name, &BrokerListener::name);
    return found == listeners.end() ? nullptr : &*found;
  }

  // Returns whether the controller regards a replica that is assigned to this directory as online.
  [[nodiscard]] bool is_online(Uuid directory) const {
    return is_unassigned_directory(directory) || directories.empty() || std::ranges::count(directories, directory) > 0;
  }

  int32_t id = -1;
  int64_t epoch = -1;
  bool fenced = true;
  bool shutting_down = false;  // The broker is in a controlled shutdown.
  bool restarting = false;     // The broker has registered again, and has not been unfenced since.
  std::optional<std::string> rack;
  std::vector<BrokerListener> listeners;
  std::vector<Uuid> directories;  // These are the log directories that are online.
};

inline std::string_view state_name(const BrokerInfo& broker) {
  if (broker.fenced) return "fenced";
  return broker.shutting_down ? "shutting_down" : "active";
}

using BrokersById = std::map<int32_t, BrokerInfo>;

}  // namespace pelton::broker
