// The types with which the admin client describes and operates a cluster.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "pelton/error.h"
#include "pelton/types.h"

namespace pelton::client {

struct BrokerDescription {
  int32_t id = -1;
  std::string host;
  int32_t port = 0;
  std::string rack;
  bool fenced = false;  // The broker is registered, but has stopped, is starting or has lost its session.
};

struct ClusterDescription {
  std::string id;
  std::vector<BrokerDescription> brokers;  // They are sorted by id.
};

struct QuorumVoter {
  int32_t id = -1;
  std::string host;  // It is empty before Apache Kafka 3.9.
  int32_t port = 0;
  int64_t log_end_offset = -1;
  int64_t last_fetch_ms = -1;  // It is a time on the leader's clock, or -1. The leader's own entry has the present.
};

struct QuorumDescription {
  int32_t leader = -1;
  int64_t high_watermark = -1;
  std::vector<QuorumVoter> voters;  // They are sorted by id.
};

struct Reassignment {
  std::vector<int32_t> replicas;  // They include those that are being added and removed.
  std::vector<int32_t> adding;
  std::vector<int32_t> removing;
};

// Maps partitions to their new replicas, of which the first is the preferred leader. std::nullopt cancels a
// reassignment.
using ReassignmentChanges = std::map<TopicPartition, std::optional<std::vector<int32_t>>>;

// Holds only the partitions for which an operation has failed.
using PartitionErrors = std::map<TopicPartition, Error>;

enum class ElectionType : int8_t { kPreferred = 0, kUnclean = 1 };

struct StoredReplica {
  TopicPartition partition;
  int64_t bytes = 0;
  int64_t offset_lag = 0;
  bool future = false;  // It is the unfinished copy of a replica that is moving to this directory.
};

struct TieredReplica {
  int64_t local_bytes = 0;
  int64_t remote_bytes = -1;   // It is -1 if the broker does not report it, and the fields below are then unknown too.
  int64_t copy_lag_bytes = 0;  // The size of the closed segments that a leader has not uploaded yet.
  std::string last_error{};    // It is empty unless uploads or deletions are failing.
  // The size of the segments without a copy in the store, including the active one, or -1 if it is unknown.
  int64_t local_only_bytes = -1;
  // A restore of this single node from its store would now lose this many offsets. It is -1 if it is unknown.
  int64_t restore_loss_offsets = -1;
};

enum class CopyState : int8_t {
  kUnknown = 0,  // The broker reports no state, as Apache Kafka does. Its log may still have a known end.
  kElectable = 1,
  kWithdrawn = 2,   // The copy becomes electable by itself while the partition has no leader.
  kUnverified = 3,  // The copy is old or unfinished.
  kMissing = 4,
  kDamaged = 5,  // The log does not load.
  kOffline = 6,
  kBusy = 7,  // The state is changing.
};

// What one broker has of a partition. The numbers are -1 if they are unknown.
struct ReplicaCopy {
  CopyState state = CopyState::kUnknown;
  int32_t last_epoch = -1;  // It is the leader epoch of the last batch.
  int64_t end_offset = -1;
  bool has_offline_directory = false;  // That directory of the broker may hold another copy.
};

// The offsets from `begin` up to, but not including, `end`.
struct OffsetRange {
  int64_t begin = -1;
  int64_t end = -1;
};

// Whether one broker's copy of a partition lacks records. Apache Kafka leaves the defaults.
struct CopyIntegrity {
  CopyState state = CopyState::kUnknown;  // A single node reports no state either.
  bool intact = false;                    // It is known only together with the state.
  bool has_damage = false;
  bool can_accept_loss = false;  // It is false for the local files of a single node.
  OffsetRange lack{};            // It encloses the missing and damaged records whose loss has not been accepted.
  int64_t lack_offsets = 0;      // This many offsets of that range are affected.
  Error error{};
};

struct BrokerProblem {
  std::string kind;
  bool severe = false;  // The problem refuses writes, stops uploads or hides records.
  std::string text;     // It gives the cause and the remedy, and may contain any characters.
};

// The sizes of the files that retention does not delete. They are -1 if they are unknown.
struct KeptFiles {
  int64_t stray_bytes = -1;  // It counts all files in *-stray directories.
  int64_t cut_bytes = -1;    // It counts the *.cut files of the other partition directories.
};

// A broker that cannot tell, such as Apache Kafka or Pelton 0.6.0, leaves all members empty.
struct BrokerDetails {
  std::string software{};
  std::string version{};
  std::map<std::string, KeptFiles> kept_files{};  // The key is the path of an online log directory.
};

struct LogDirDescription {
  std::string path;
  bool online = true;
  bool cordoned = false;
  int64_t total_bytes = -1;  // Both sizes describe the file system, and are -1 if they are unknown.
  int64_t usable_bytes = -1;
  std::vector<StoredReplica> replicas{};
};

// Maps broker ids to their log directories, or to the reason why a broker has not described them.
using LogDirsByBroker = std::map<int32_t, Expected<std::vector<LogDirDescription>>>;

// Maps topics to the names and values of settings.
using SettingsByTopic = std::map<std::string, std::map<std::string, std::string>>;

}  // namespace pelton::client
