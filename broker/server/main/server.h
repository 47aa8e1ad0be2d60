// Server: the broker as a whole: builds the shards over their Ios, brings the catalog and the partitions
// up, opens the listeners, and takes everything down again in order.
//
// Owner: main (or a test, or the simulator); turned by whoever runs the shards' loops. Lifetime: outlives
// the loops; the Ios outlive it. open() and listen() run before the loops, on one thread (loading
// partitions takes one thread a shard when the options allow it). A member of a cluster continues its startup on the
// running loops (member_startup.h).
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/core/config/broker_config.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/server/main/server_shard.h"
#include "broker/server/main/server_stop.h"
#include "reactor/core/mailbox.h"
#include "reactor/core/shard.h"
#include "storage/dir/log_dirs.h"
#include "storage/journal/journal_groups.h"

namespace pelton::broker {

class Background;    // background.h
class Compactor;     // compactor.h
class CompactionScheduler;
class DiskThreads;   // shard/disk_threads.h
class HttpListener;  // status/http_listener.h
struct ListenerTlsAtStart;
class LogDirFailures;  // log_dir_failures.h
class CatalogReplay;   // metadata/replay.h
class CatalogBackup;
class StoreOwnership;
class LogVerifier;
class CatalogWriter;
class ChangePlanner;
class ProducerIdAllocator;
class TokenSweeper;
class DiskPacing;
class FreezeWatch;
class OverrideWarnings;
class MemberStartup;   // member_startup.h

class Server {
 public:
  struct Options {
    bool has_threads = true;      // simulation has one thread only, and no helpers
    bool shuffle = false;         // debug order of completions
    // Starts the process's stop when the metadata log or the membership fails or no log directory is left;
    // from any thread.
    void (*give_up)() = nullptr;
    // A test with one shard can replace the transaction coordinators of a single node with it.
    coordinator::TransactionChannel* transaction_channel = nullptr;
    // A test can replace the configured object store with it. It is called once for each shard.
    ObjectStoreFactory make_store;
    // A test can set it, so that few shards have several commit journals.
    std::optional<size_t> max_journal_groups = std::nullopt;
    // A test can set it, so that background work on small files takes several steps.
    std::optional<uint64_t> min_disk_step_bytes = std::nullopt;
  };

  // One Io for each shard. The error is one sentence for the user.
  static Result<std::unique_ptr<Server>, std::string> open(const BrokerConfig& config,
                                                           const std::vector<Io*>& ios,
                                                           const Options& options);
  ~Server();

  // The TLS of listeners, as load_tls_at_start() gave it; before listen().
  void use_tls(std::vector<ListenerTlsAtStart> loaded);
  // Opens every listener on every shard and accepts from then on. In a cluster it only starts joining.
  Result<void, std::string> listen();
  // Returns whether the broker has started to accept clients. Any thread may call it.
  bool ready() const { return ready_; }
  // Returns whether a controller has accepted the last heartbeat. Any thread may call it.
  bool has_controller() const { return has_controller_; }
  // Returns the session timeout that applies, or 0 until a controller has been asked. Any thread may call it.
  int32_t session_timeout_ms() const { return session_timeout_ms_; }
  // Returns why the broker could not join its cluster or had to leave it, or an empty text. Call it on kCatalogShard or
  // after the loops have ended.
  const std::string& failure() const { return failure_; }
  // Opens the metrics listener, where one is configured.
  Result<void, std::string> listen_metrics(const std::string& version);
  std::vector<Shard*> shards();
  ServerShard& shard(ShardId id) { return static_cast<ServerShard&>(*broker_shards_[id]); }
  PeerShard& peers(ShardId id) { return links_.peers[id]; }
  // Only a single node has a planner.
  ChangePlanner& planner() { return *planner_; }
  const BrokerConfig& config() const { return config_; }
  const storage::LogDirs& log_dirs() const { return *log_dirs_; }

  // Starts the orderly stop, from any thread; the loops end by themselves when it is done.
  void request_stop();
  // After the loops have ended: everything was written and the clean-shutdown marker too.
  bool stopped_clean() const { return stop_.clean(); }
  // Logs the stalls of the last interval. The threads of the shards must have ended.
  void end_stall_log();

 private:
  Server(const BrokerConfig& config, const std::vector<Io*>& ios, const Options& options);
  Result<void, std::string> start_up(const Options& options);
  void use_journals(storage::JournalOptions journals, size_t max_groups);
  void create_shared_services(const Options& options);
  Result<void, std::string> load_single_node(std::unique_ptr<CatalogReplay> replayed, const Options& options);
  void create_network_services();
  void start_maintenance();
  void start_backup();
  std::shared_ptr<const CatalogSnapshot> checkpoint_metadata();
  Result<void, std::string> bind_listeners();

  BrokerConfig config_;
  std::unique_ptr<storage::LogDirs> log_dirs_;
  Mailboxes mailboxes_;
  std::vector<std::unique_ptr<Shard>> shards_;
  ShardLinks links_;
  std::unique_ptr<LogDirFailures> log_dir_failures_;
  std::unique_ptr<FreezeWatch> freeze_watch_;
  std::vector<std::unique_ptr<BrokerShard>> broker_shards_;
  std::unique_ptr<TlsWatch> tls_watch_;  // on the catalog's shard; before the helpers, which work in it
  std::unique_ptr<Listening> listening_;  // likewise
  std::unique_ptr<LogVerifier> verifier_;
  std::vector<std::unique_ptr<Compactor>> compactors_;
  std::unique_ptr<CompactionScheduler> compaction_scheduler_;  // Its threads work in the compactors.
  std::vector<std::unique_ptr<Background>> background_;
  std::vector<Background*> backgrounds_;  // by shard id, for the rounds they do together
  std::unique_ptr<DiskSpace> disk_space_;  // It outlives the disk threads, which work in it.
  std::unique_ptr<HelperThreads> helpers_;
  std::unique_ptr<DiskThreads> disk_threads_;
  std::unique_ptr<DiskThreads> reserve_threads_;  // It is null with a single directory.
  std::unique_ptr<storage::LogStarts> log_starts_;
  // Only a single node creates these four. The writer's queued changes refer to the first three.
  std::unique_ptr<ChangePlanner> planner_;
  std::unique_ptr<ProducerIdAllocator> producer_ids_;
  std::unique_ptr<TokenSweeper> token_sweeper_;  // It is null unless delegation tokens are enabled.
  std::unique_ptr<CatalogWriter> catalog_writer_;
  std::unique_ptr<StoreOwnership> ownership_;  // It is null unless the broker enables tiering.
  std::unique_ptr<CatalogBackup> backup_;  // It is null unless a single node enables it.
  std::unique_ptr<MemberStartup> member_;  // Only a member of a cluster creates it.
  std::unique_ptr<ConnectionLimits> connection_limits_;  // on the catalog's shard
  std::unique_ptr<OverrideWarnings> override_warnings_;
  std::unique_ptr<DiskPacing> disk_pacing_;
  std::optional<CatalogShardServices> catalog_shard_;
  std::unique_ptr<HttpListener> metrics_;  // on the catalog's shard
  std::vector<ListenerTlsAtStart> tls_at_start_;
  std::atomic<bool> ready_{false};
  std::atomic<bool> has_controller_{false};
  std::atomic<int32_t> session_timeout_ms_{0};
  std::string failure_;
  ServerStop stop_;
  friend class MemberStartup;
  friend class ServerStop;
};

}  // namespace pelton::broker
