// An admin client for topics, groups, transactions, settings, security and the cluster. Each call waits up to
// default.api.timeout.ms, and any number of threads may make calls at once.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "pelton/acl.h"
#include "pelton/admin_transactions.h"
#include "pelton/cluster.h"
#include "pelton/error.h"
#include "pelton/oauth.h"
#include "pelton/properties.h"
#include "pelton/statistics.h"
#include "pelton/types.h"

namespace pelton::client {

struct NewTopic {
  std::string name;
  int32_t partitions = -1;          // -1 selects the broker's default.
  int16_t replication_factor = -1;  // -1 selects the broker's default.
  std::map<std::string, std::string> configs{};
};

struct TopicDescription {
  std::string name;
  std::string id;
  bool internal = false;
  std::vector<PartitionInfo> partitions;
};

struct GroupListing {
  std::string id;
  std::string state;
  std::string type;  // It is "classic", "consumer", "share" or "streams". Older brokers leave it empty.
};

struct GroupMember {
  std::string id;
  std::string client_id;
  std::string host;
  std::vector<TopicPartition> assignment;  // In a streams group, these are the inputs of the active tasks.
};

struct GroupDescription {
  std::string id;
  std::string state;
  int32_t coordinator = -1;
  std::vector<GroupMember> members;
  std::string type{};  // It has the values of GroupListing::type.
};

// The progress of a share group in one partition. A value is -1 if it is not known.
struct ShareOffset {
  int64_t start_offset = -1;  // The group has finished all earlier records.
  int64_t lag = -1;           // The group has not finished this many offsets.
};

enum class ConfigResourceType : int8_t { kTopic = 2, kBroker = 4, kBrokerLogger = 8, kGroup = 32 };

struct ConfigResource {
  ConfigResourceType type = ConfigResourceType::kTopic;
  std::string name{};  // A broker's name is its id. An empty name selects the defaults for all brokers.
};

// Where a value is set. A broker may return a number that has no name here.
enum class ConfigSource : int8_t {
  kUnknown = 0,
  kTopic = 1,
  kBroker = 2,
  kBrokerDefaults = 3,
  kStatic = 4,  // The broker read the value at startup.
  kDefault = 5,
  kBrokerLogger = 6,
  kGroup = 8,
};

struct ConfigEntry {
  std::string name;
  std::optional<std::string> value;  // A sensitive entry has no value.
  ConfigSource source = ConfigSource::kUnknown;
  bool sensitive = false;
  bool read_only = false;
};

using ConfigVisitor = std::function<Error(const std::string& name, const Expected<std::vector<ConfigEntry>>& entries)>;

// Maps the name of a setting to its values at all levels, starting with the one in force. An inherited value may have
// another name and unit, such as log.retention.hours for retention.ms.
using ConfigSynonyms = std::map<std::string, std::vector<ConfigEntry>>;

// Maps names to their new values. std::nullopt removes a setting.
using ConfigChanges = std::map<std::string, std::optional<std::string>>;

enum class ScramMechanism : int8_t { kSha256 = 1, kSha512 = 2 };

struct ScramCredentialInfo {
  std::string user;
  ScramMechanism mechanism = ScramMechanism::kSha512;
  int32_t iterations = 4096;  // The range is 4096 to 16384.
};

// A principal has the form "User:alice".
struct NewDelegationToken {
  std::string owner{};  // An empty owner selects the client's own principal.
  std::vector<std::string> renewers{};
  int64_t max_lifetime_ms = -1;  // A value below 1 selects the broker's maximum.
};

struct DelegationToken {
  std::string id;
  std::string hmac;  // This Base64 text is the password of a login with the token.
  std::string owner;
  std::string requester;
  std::vector<std::string> renewers;
  int64_t issue_timestamp_ms = -1;
  int64_t expiry_timestamp_ms = -1;
  int64_t max_timestamp_ms = -1;  // No renewal extends the token beyond this time.
};

// Maps "user", "client-id" or both, or else "ip", to a name. std::nullopt selects the default entity of that type.
using QuotaEntity = std::map<std::string, std::optional<std::string>>;
using Quotas = std::map<QuotaEntity, std::map<std::string, double>>;
// Maps names such as "producer_byte_rate" to their new values. std::nullopt removes a quota.
using QuotaChanges = std::map<std::string, std::optional<double>>;

struct FeatureLevels {
  int16_t level = 0;  // The cluster uses this level. The range is that of the broker that responded.
  int16_t min_supported = 0;
  int16_t max_supported = 0;
};

// An unsafe downgrade may lose metadata.
enum class FeatureUpdate : int8_t { kUpgrade = 1, kDowngrade = 2, kUnsafeDowngrade = 3 };

struct AdminOptions {
  LogSink log{};
  TokenCallback token_callback{};  // Only sasl.mechanism=OAUTHBEARER uses it.
};

namespace detail {
class AdminCore;
}

class Admin {
 public:
  static Expected<Admin> create(const Properties& properties, AdminOptions options = {});
  // A moved-from client may only be destroyed or assigned to.
  Admin(Admin&& other) noexcept;
  Admin& operator=(Admin&& other) noexcept;
  ~Admin();

  // Makes all waiting and later calls fail with kClosed. Do not call it from the log sink.
  void close();
  // Describes the client's connections as its calls have left them. It sends no request.
  [[nodiscard]] Statistics statistics() const;

  // Returns the ids of the brokers in ascending order. It needs no permission.
  Expected<std::vector<int32_t>> list_brokers();
  // Returns all topics, sorted by name.
  Expected<std::vector<TopicDescription>> list_topics();
  // Returns the replicas whose broker or log directory is offline, for each partition that has any.
  Expected<std::map<TopicPartition, std::vector<int32_t>>> list_offline_replicas();
  Expected<TopicDescription> describe_topic(const std::string& name);
  // Describes any number of topics with one request, sorted by name. Unknown topics are omitted.
  Expected<std::vector<TopicDescription>> describe_topics(const std::vector<std::string>& names);
  // Returns the settings that are set on the topic itself.
  Expected<std::map<std::string, std::string>> topic_configs(const std::string& name);
  [[nodiscard]] Error create_topic(const NewTopic& topic);
  [[nodiscard]] Error delete_topic(const std::string& name);
  // Adds partitions until the topic has `total`. It fails with kInvalidPartitions unless the topic has fewer.
  [[nodiscard]] Error create_partitions(const std::string& topic, int32_t total);
  // Deletes the records before each offset, and returns the new log start offsets. It is not atomic.
  Expected<std::map<TopicPartition, int64_t>> delete_records(const std::map<TopicPartition, int64_t>& before);
  // Returns the high watermarks.
  Expected<std::map<TopicPartition, int64_t>> end_offsets(const std::vector<TopicPartition>& partitions);
  Expected<std::map<TopicPartition, int64_t>> beginning_offsets(const std::vector<TopicPartition>& partitions);
  // Returns the offset of the first record at or after the time. A partition without such a record is omitted.
  Expected<std::map<TopicPartition, int64_t>> offsets_for_time(const std::vector<TopicPartition>& partitions,
                                                               int64_t timestamp_ms);

  Expected<std::vector<GroupListing>> list_groups();
  Expected<GroupDescription> describe_group(const std::string& id);
  // Deletes a group of any type with its offsets. It fails with kNonEmptyGroup if the group has members.
  [[nodiscard]] Error delete_group(const std::string& id);
  // Returns the committed offsets of a classic, consumer or streams group.
  Expected<std::map<TopicPartition, CommittedOffset>> group_offsets(const std::string& id);
  // Commits offsets for a group without members. It fails with kNonEmptyGroup if the group has members.
  [[nodiscard]] Error alter_group_offsets(const std::string& id,
                                          const std::map<TopicPartition, CommittedOffset>& offsets);
  // Fails with kGroupSubscribedToTopic if a member subscribes to one of the topics. It is not atomic.
  [[nodiscard]] Error delete_group_offsets(const std::string& id, const std::vector<TopicPartition>& partitions);
  // Both values are -1 for a partition that the broker cannot describe, for example because it is offline.
  Expected<std::map<TopicPartition, ShareOffset>> share_group_offsets(const std::string& id);
  // Sets the start offsets of a share group without members, which discards the partitions' delivery state.
  [[nodiscard]] Error alter_share_group_offsets(const std::string& id,
                                                const std::map<TopicPartition, int64_t>& start_offsets);
  // Deletes the start offsets and the delivery state that a share group without members has for a topic.
  [[nodiscard]] Error delete_share_group_offsets(const std::string& id, const std::string& topic);

  // Returns the transactional ids that the live brokers coordinate and the client may describe, sorted by id.
  Expected<std::vector<TransactionListing>> list_transactions(const TransactionFilter& filter = {});
  // Fails with kTransactionalIdNotFound if the id is unknown.
  Expected<TransactionDescription> describe_transaction(const std::string& id);
  // Returns the producers, sorted by partition and producer id.
  Expected<std::vector<ActiveProducer>> describe_producers(const std::vector<TopicPartition>& partitions);
  // Has the coordinator abort the open transaction, if there is one, and reject the producer from then on.
  [[nodiscard]] Error fence_producer(const std::string& transactional_id);
  // Writes an abort marker to one partition. This breaks the atomicity of a transaction that a coordinator still knows.
  [[nodiscard]] Error abort_hanging_transaction(const ActiveProducer& producer);

  Expected<Quotas> list_quotas();
  // The entity's other quotas keep their values.
  [[nodiscard]] Error alter_quotas(const QuotaEntity& entity, const QuotaChanges& changes);

  Expected<std::map<std::string, FeatureLevels>> list_features();
  [[nodiscard]] Error update_features(const std::map<std::string, int16_t>& levels, FeatureUpdate kind,
                                      bool validate_only = false);

  // Returns the effective settings, sorted by name.
  Expected<std::vector<ConfigEntry>> describe_configs(const ConfigResource& resource);
  // Describes any number of topics or groups, 500 in a request, and passes the result of describe_configs() for each to
  // `visit`, in order. The call ends with the first error that `visit` returns or that fails a whole request.
  [[nodiscard]] Error visit_configs(ConfigResourceType type, const std::vector<std::string>& names,
                                    const ConfigVisitor& visit);
  Expected<ConfigSynonyms> describe_config_synonyms(const ConfigResource& resource);
  // Returns the groups that have settings, in sorted order, including those without members or offsets. Apache Kafka
  // before 4.1 gives kUnsupportedVersion.
  Expected<std::vector<std::string>> list_configured_groups();
  // Applies all changes or none. Other settings keep their values.
  [[nodiscard]] Error alter_configs(const ConfigResource& resource, const ConfigChanges& changes);

  // These have the cluster check a change without making it.
  [[nodiscard]] Error validate_create_topic(const NewTopic& topic);
  [[nodiscard]] Error validate_create_partitions(const std::string& topic, int32_t total);
  [[nodiscard]] Error validate_alter_configs(const ConfigResource& resource, const ConfigChanges& changes);
  [[nodiscard]] Error validate_alter_quotas(const QuotaEntity& entity, const QuotaChanges& changes);

  // Returns the credentials of one user, or of all users if the name is empty, sorted by user and mechanism.
  Expected<std::vector<ScramCredentialInfo>> list_scram_credentials(const std::string& user = {});
  // Creates or replaces a credential. Only a random salt and the salted hash of the password are sent.
  [[nodiscard]] Error set_scram_credential(const ScramCredentialInfo& credential, std::string_view password);
  // Fails with kResourceNotFound if the credential does not exist.
  [[nodiscard]] Error delete_scram_credential(const std::string& user, ScramMechanism mechanism);

  // A retry after a lost response leaves a second token, which expires unused.
  Expected<DelegationToken> create_delegation_token(const NewDelegationToken& token = {});
  // Returns the tokens that the client may see, oldest first. If there are principals, one of them must be the token's
  // owner, requester or renewer.
  Expected<std::vector<DelegationToken>> list_delegation_tokens(const std::vector<std::string>& principals = {});
  // Returns the new expiry time. The period starts now, and -1 selects the broker's maximum.
  Expected<int64_t> renew_delegation_token(std::string_view hmac, int64_t period_ms = -1);
  // Returns the new expiry time. A negative period removes the token at once, and the result is then -1.
  Expected<int64_t> expire_delegation_token(std::string_view hmac, int64_t period_ms = -1);

  // Returns the matching ACLs in sorted order.
  Expected<std::vector<Acl>> list_acls(const AclFilter& filter = {});
  // It is not an error to create an ACL that exists, or to delete one that does not.
  [[nodiscard]] Error create_acls(const std::vector<Acl>& acls);
  [[nodiscard]] Error delete_acls(const std::vector<Acl>& acls);

  // Returns the brokers. Apache Kafka includes the fenced ones from version 4.0 on.
  Expected<ClusterDescription> describe_cluster();
  Expected<QuorumDescription> describe_quorum();
  // Removes a broker's registration, even if it is running or has replicas.
  [[nodiscard]] Error unregister_broker(int32_t id);
  // Returns the effective values of the named settings for any number of topics. Unknown topics are omitted.
  Expected<SettingsByTopic> topic_settings(const std::vector<std::string>& topics,
                                           const std::vector<std::string>& names);
  Expected<std::map<TopicPartition, Reassignment>> list_reassignments();
  // Starts, replaces or cancels reassignments, and does not wait for their end. This call and the next one send one
  // request, in which a controller changes at most 10,000 partitions.
  Expected<PartitionErrors> alter_reassignments(const ReassignmentChanges& changes);
  // A partition that has the right leader already gets ELECTION_NOT_NEEDED.
  Expected<PartitionErrors> elect_leaders(ElectionType type, const std::vector<TopicPartition>& partitions);
  // Queries the brokers in parallel and without retries, so a broker that is down fails only its own entry. The
  // directories list the replicas of the given partitions, or of all partitions if there is no list.
  Expected<LogDirsByBroker> describe_log_dirs(const std::vector<int32_t>& brokers,
                                              const std::optional<std::vector<TopicPartition>>& partitions = {});
  // Returns the state of tiered storage for the broker's replicas of these partitions, without retries. Apache Kafka
  // reports only their local sizes.
  Expected<std::map<TopicPartition, TieredReplica>> describe_tiering(int32_t broker,
                                                                     const std::vector<TopicPartition>& partitions);
  // Describes the broker's copies of these partitions, which need no leader. The call makes no retries.
  Expected<std::map<TopicPartition, ReplicaCopy>> describe_copies(int32_t broker,
                                                                  const std::vector<TopicPartition>& partitions);
  // Returns those of the partitions in which the broker has found damaged batches. Apache Kafka reports none. The call
  // makes no retries.
  Expected<std::vector<TopicPartition>> list_damaged_copies(int32_t broker,
                                                            const std::vector<TopicPartition>& partitions);
  // Lets unverified, missing or damaged copies lead, which loses the records that they lack. The broker acts only if
  // the partition has no leader and the copy still has the given state. Repeat the call until it returns kElectable.
  Expected<std::map<TopicPartition, ReplicaCopy>> accept_copies(int32_t broker,
                                                                const std::map<TopicPartition, CopyState>& copies);
  // Reports which of the broker's copies lack records. This call and the next three make no retries.
  Expected<std::map<TopicPartition, CopyIntegrity>> describe_integrity(int32_t broker,
                                                                       const std::vector<TopicPartition>& partitions);
  // Has the broker give up its missing and damaged records inside these ranges, so that consumers skip them. Repeat
  // the call until the result no longer reports them.
  Expected<std::map<TopicPartition, CopyIntegrity>> accept_loss(int32_t broker,
                                                                const std::map<TopicPartition, OffsetRange>& ranges);
  // Has the leader of these partitions pass them to other in-sync replicas, and does not wait for the new leaders.
  // The errors are kUnsupportedVersion if the leader is Apache Kafka.
  Expected<PartitionErrors> hand_over(int32_t leader, const std::vector<TopicPartition>& partitions);
  // Returns the broker's current problems. Apache Kafka gives kUnsupportedVersion.
  Expected<std::vector<BrokerProblem>> list_problems(int32_t broker);
  // Returns the broker's software and the sizes of its kept files, which may be up to 5 minutes old. The call makes no
  // retries.
  Expected<BrokerDetails> describe_broker(int32_t broker);
  // Starts to move replicas to other directories of their broker. Naming a replica's present directory cancels its
  // move. A replica that does not exist yet gets REPLICA_NOT_AVAILABLE, and is later created in that directory.
  Expected<PartitionErrors> alter_replica_log_dirs(int32_t broker, const std::map<TopicPartition, std::string>& paths);

 private:
  explicit Admin(std::shared_ptr<detail::AdminCore> core);
  std::shared_ptr<detail::AdminCore> core_;
};

}  // namespace pelton::client
