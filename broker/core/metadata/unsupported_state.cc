#include "broker/core/metadata/unsupported_state.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <optional>
#include <string_view>
#include <utility>

#include "broker/core/config/topic_keys.h"
#include "broker/core/metadata/well_known.h"
#include "proto/messages/control_records.h"
#include "proto/messages/metadata_records.h"
#include "reactor/base/printable.h"

namespace pelton::broker {
namespace {

using Evidence = std::optional<std::string>;

struct KnownFeature {
  std::string_view name;
  int16_t max_level;
};

constexpr KnownFeature kKraftFeature{"kraft.version", 1};
// These are the features of Apache Kafka 4.4.
constexpr auto kKnownFeatures = std::to_array<KnownFeature>({
    {"eligible.leader.replicas.version", 1},
    {"group.version", 1},
    kKraftFeature,
    {kMetadataVersionFeature, kMetadataVersion},
    {"share.version", 2},
    {"streams.version", 1},
    {"transaction.version", 2},
});

// Calls `visit` with the decoded record. Returns false if it cannot be decoded.
template <class Record, class Visit>
bool visit_decoded(Bytes body, int16_t version, Visit visit) {
  if (version < Record::kMinVersion || version > Record::kMaxVersion) return false;
  std::vector<uint8_t> bytes(body.begin(), body.end());
  proto::Arena arena(proto::Arena::limit_for(bytes.size()));
  proto::WireReader in(bytes, arena);
  Record record;
  record.decode(in, version);
  if (in.ok()) visit(record);
  return in.ok();
}

// The value of a control record starts with its version.
template <class Record, class Visit>
bool visit_control(Bytes value, Visit visit) {
  return value.size() >= sizeof(int16_t) && visit_decoded<Record>(value, load_be<int16_t>(value.data()), visit);
}

template <class Record, class Visit>
void visit_kept(const CatalogReplay& state, Visit visit) {
  for (Bytes value : state.kept().values(Record::kRecordType)) {
    if (auto frame = read_metadata_frame(value)) visit_decoded<Record>(frame->body, frame->version, visit);
  }
}

Evidence other_nodes(const CatalogReplay& state, int32_t node_id, const std::vector<int32_t>& voters) {
  auto is_other = [&](int32_t id) { return id != node_id; };
  if (std::ranges::any_of(voters, is_other)) {
    return fmt::format("the controller quorum has the voters [{}]", fmt::join(voters, ", "));
  }
  for (const auto& [name, topic] : state.topics()) {
    for (const PartitionInfo& partition : topic->partitions) {
      if (std::ranges::none_of(partition.replicas, is_other)) continue;
      return fmt::format("{}-{} has replicas on the nodes [{}]", printable(name), partition.index,
                         fmt::join(partition.replicas, ", "));
    }
  }
  for (const auto& [id, registration] : state.brokers()) {
    if (is_other(id)) return fmt::format("broker {} is registered", id);
  }
  Evidence controller;
  visit_kept<proto::RegisterControllerRecord>(state, [&](const auto& record) {
    if (is_other(record.controller_id)) controller = fmt::format("controller {} is registered", record.controller_id);
  });
  return controller;
}

Evidence tiered_topic(const CatalogReplay& state) {
  for (const auto& [resource, texts] : state.configs()) {
    if (resource.first != ConfigResourceType::kTopic || !enables_remote_storage(*texts)) continue;
    return fmt::format("topic {} has remote.storage.enable=true", printable(resource.second));
  }
  return std::nullopt;
}

Evidence zookeeper_migration(const CatalogReplay& state) {
  constexpr int8_t kNone = 0;
  constexpr int8_t kPostMigration = 3;
  Evidence found;
  visit_kept<proto::ZkMigrationStateRecord>(state, [&](const auto& record) {
    if (record.zk_migration_state == kNone || record.zk_migration_state == kPostMigration) return;
    found = fmt::format("the migration state is {}", record.zk_migration_state);
  });
  return found;
}

Evidence newer_feature(const CatalogReplay& state) {
  for (const auto& [name, level] : state.features()) {
    const auto* known = std::ranges::find(kKnownFeatures, name, &KnownFeature::name);
    if (known == kKnownFeatures.end() || level > known->max_level) {
      return fmt::format("{} is at level {}", printable(name), level);
    }
  }
  int16_t kraft = 0;
  visit_control<proto::KRaftVersionRecord>(state.kraft_version(),
                                           [&](const auto& record) { kraft = record.k_raft_version; });
  if (kraft > kKraftFeature.max_level) return fmt::format("{} is at level {}", kKraftFeature.name, kraft);
  if (!state.voters().empty() && !visit_control<proto::VotersRecord>(state.voters(), [](const auto&) {})) {
    return "the record of the quorum's voters has an unknown format";
  }
  return std::nullopt;
}

}  // namespace

std::vector<int32_t> quorum_voters(const CatalogReplay& state, const QuorumState& quorum, Bytes leader_change) {
  std::vector<int32_t> voters;
  visit_control<proto::VotersRecord>(state.voters(), [&](const auto& record) {
    for (const auto& voter : record.voters) voters.push_back(voter.voter_id.value);
  });
  if (voters.empty()) voters = quorum.voters;
  if (!voters.empty()) return voters;
  visit_control<proto::LeaderChangeMessage>(leader_change, [&](const auto& message) {
    for (const auto& voter : message.voters) voters.push_back(voter.voter_id);
  });
  return voters;
}

bool enables_remote_storage(const ConfigTexts& topic_config) {
  constexpr std::string_view kKey = "remote.storage.enable";
  auto text = topic_config.find(kKey);
  if (text == topic_config.end()) return false;
  auto value = parse_value(find_topic_key(kKey)->rule, text->second);
  return value && value->flag;
}

std::vector<UnsupportedState> find_unsupported_state(const CatalogReplay& state, int32_t node_id,
                                                     const QuorumState& quorum, Bytes leader_change) {
  using Kind = UnsupportedState::Kind;
  std::vector<UnsupportedState> found;
  auto add = [&](Kind kind, Evidence evidence) {
    if (evidence) found.push_back({kind, std::move(*evidence)});
  };
  add(Kind::kZooKeeperMigration, zookeeper_migration(state));
  add(Kind::kCluster, other_nodes(state, node_id, quorum_voters(state, quorum, leader_change)));
  if (!state.broker_config()->remote.enabled) add(Kind::kTieredStorage, tiered_topic(state));
  add(Kind::kNewerFeature, newer_feature(state));
  return found;
}

std::vector<std::string> unenforced_record_warnings(const CatalogReplay& state) {
  std::vector<std::string> warnings;
  auto add = [&](int16_t type, std::string_view what, std::string_view effect) {
    size_t count = state.kept().values(type).size();
    if (count == 0) return;
    warnings.push_back(
        fmt::format("The metadata log holds {} ({}), which are preserved but not enforced: {}", what, count, effect));
  };
  if (!state.broker_config()->authorizer) {
    add(proto::AccessControlEntryRecord::kRecordType, "ACLs",
        "every client that can connect may do everything. To enforce them, set "
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer");
  }
  if (state.broker_config()->token_secret_key.empty()) {
    add(proto::DelegationTokenRecord::kRecordType, "delegation tokens",
        "clients cannot log in with them. Set delegation.token.secret.key to the key that they were created with");
  }
  return warnings;
}

std::vector<int32_t> unsafe_controllers(const CatalogReplay& state) {
  constexpr int16_t kFirstSafeMetadataVersion = 30;  // This is 4.3-IV0.
  if (!state.features().contains("eligible.leader.replicas.version")) return {};
  // A controller that has left the quorum stays registered.
  QuorumState configured;
  const auto config = state.broker_config();
  for (const ControllerAddress& controller : config->cluster.controllers) {
    if (controller.id >= 0) configured.voters.push_back(controller.id);
  }
  const std::vector<int32_t> voters = quorum_voters(state, configured, {});
  std::vector<int32_t> unsafe;
  visit_kept<proto::RegisterControllerRecord>(state, [&](const auto& record) {
    if (!voters.empty() && std::ranges::count(voters, record.controller_id) == 0) return;
    for (const auto& feature : record.features) {
      if (feature.name == kMetadataVersionFeature && feature.max_supported_version < kFirstSafeMetadataVersion) {
        unsafe.push_back(record.controller_id);
      }
    }
  });
  return unsafe;
}

}  // namespace pelton::broker
