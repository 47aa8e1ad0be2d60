// Broker keys: this broker's own.
#include "broker/core/config/features.h"
#include "broker/core/config/key_tables.h"

namespace pelton::broker {
namespace {

using namespace key_words;

bool check_feature_levels(const ConfigValue& value) { return parse_feature_levels(value.text).has_value(); }

bool check_host_names(const ConfigValue& value) { return value.text.find_first_of("/@*") == std::string::npos; }

constexpr BrokerKey kPeltonTable[] = {
    acts("pelton.busy.poll.us", between(kInt, 0, 1'000'000), "0", kLow, kReadOnly,
         "Time for which a shard without work polls for more before it sleeps; 0 = never. It lowers latency if the "
         "shards have cores of their own. A shard stops polling while its requests are further apart than this.",
         number<&B::busy_poll_us>),
    acts("pelton.cluster.id", any(kString), kNull, kLow, kReadOnly,
         "Cluster id used to format an empty log directory. If set, formatted directories must have this id.",
         text<&B::cluster_id>),
    acts("pelton.connection.setup.timeout.ms", at_least(kInt, 0), "0", kLow, kReadOnly,
         "Time a new connection has to send its first request before it is closed; 0 = no limit.",
         number<&B::connection_setup_timeout_ms>),
    acts("pelton.direct.first.broker.id", at_least(kInt, 0), "1000000", kLow, kReadOnly,
         "Broker id of shard 0 on direct listeners; the other shards get consecutive ids. Clients see these ids, but "
         "they are not persisted.",
         number<&B::direct_first_broker_id>),
    acts("pelton.direct.listeners", any(kList), "", kLow, kReadOnly,
         "Names of the listeners whose clients connect directly to the shard that owns a partition. Shard k is "
         "advertised as a separate broker on the listener's port + k.",
         text<&B::direct_listeners>),
    in_cluster(acts("pelton.failover.fast", any(kBoolean), "true", kMedium, kReadOnly,
                    "Whether this broker asks the controller to fence another broker whose process has died, without "
                    "waiting for broker.session.timeout.ms.",
                    part<&B::cluster, &ClusterConfig::fast_failover>)),
    acts("pelton.disk.step.us", between(kInt, -1, 1'000'000), "8000", kMedium, kClusterWide,
         "Longest delay that a step of background work may add to a client's sync. While clients sync often, steps "
         "take 1/32 of it. A step has at least 128 KiB, and grows while a backlog grows or the disk is almost full. "
         "-1 turns the pacing off.",
         number<&B::disk_step_us>),
    acts("pelton.fetch.send.path", one_of(kString, "auto,sendfile,splice,copy"), "auto", kLow, kReadOnly,
         "How record data is sent from file to socket. auto: copy small ranges, use sendfile for larger ones, and "
         "prefetch data that is not in the page cache. sendfile: always use sendfile, which may block the shard on "
         "disk reads. splice: splice through a pipe. copy: read into a buffer and send.",
         text<&B::send_path>),
    in_cluster(acts("pelton.follower.stall.ms", at_least(kInt, 0), "2000", kMedium, kClusterWide,
                    "Time for which one follower alone may hold back the commit of a record before its leader removes "
                    "it from the ISR, if at least 2 intact replicas and min.insync.replicas remain; 0 = off.",
                    cluster_number<&ClusterConfig::follower_stall_ms>)),
    in_cluster(acts("pelton.replica.fetch.pipelining", any(kBoolean), "true", kLow, kClusterWide,
                    "Whether a leader sends new records to a follower before that has acknowledged the earlier ones. "
                    "It applies between two Pelton brokers that both have it on.",
                    part<&B::cluster, &ClusterConfig::pipelines_fetches>)),
    acts("pelton.format.features", checked(kString, kFeatureLevelsForm, check_feature_levels), "", kLow, kReadOnly,
         "Feature levels of a new directory, such as transaction.version=1,group.version=0. The default is the highest "
         "level. Use pelton-cli feature to change them later.",
         text<&B::format_features>),
    acts("pelton.groups.max.bytes", at_least(kLong, -1), "-1", kLow, kClusterWide,
         "Memory limit for group members and committed offsets; -1 = 1/8 of the available memory.",
         number<&B::groups_max_bytes>),
    acts("pelton.io.backend", one_of(kString, "auto,io_uring,epoll"), "auto", kLow, kReadOnly,
         "The kernel interface of the event loops. auto: io_uring if the host allows it, otherwise epoll with a "
         "warning. io_uring: startup fails without it. epoll: never use io_uring.",
         text<&B::io_backend>),
    acts("pelton.journal.bytes", between(kLong, 0, 1 << 30), "33554432", kLow, kReadOnly,
         "Maximum space for each shard in the commit journals of each log directory, with which one disk write "
         "makes appends to many partitions durable. If it is not set, a journal grows beyond the default while many "
         "partitions are busy. Values below 32768 count as 32768; 0 = sync each partition.",
         number<&B::journal_bytes>),
    acts("pelton.log.dirs.format.unmounted", any(kBoolean), "false", kLow, kReadOnly,
         "Formats a log directory although it is at or below a mount point that the host declares and has not mounted.",
         flag<&B::format_unmounted>),
    acts("pelton.log.format", one_of(kString, "text,json"), "text", kLow, kReadOnly,
         "Format of the log on standard error. json: one object on each line.",
         text<&B::log_format>),
    acts("pelton.log.level", one_of(kString, "trace,debug,info,warn,error"), "info", kLow, kReadOnly,
         "Minimum level of the messages that are logged.",
         text<&B::log_level>),
    acts("pelton.log.verifier.bytes.per.second", at_least(kLong, 0), "4194304", kLow, kReadOnly,
         "Rate at which the verifier's pass reads each log directory to find damaged batches; 0 = no passes.",
         number<&B::verifier_bytes_per_second>),
    acts("pelton.log.verifier.interval.ms", at_least(kLong, 1), "604800000", kLow, kReadOnly,
         "Time from the end of one pass of the verifier to the start of the next.",
         number<&B::verifier_interval_ms>),
    acts("pelton.max.in.flight.requests.per.connection", between(kInt, 1, 10'000), "64", kLow, kReadOnly,
         "At this many in-flight requests, the broker stops reading from the connection.",
         number<&B::max_in_flight_per_connection>),
    acts("pelton.max.partitions", at_least(kLong, -1), "-1", kLow, kReadOnly,
         "Number of partitions beyond which a single node creates only internal topics; -1 = one for each 8 KiB of the "
         "available memory. It has no effect in a cluster.",
         number<&B::max_partitions>),
    acts("pelton.max.unsent.bytes.per.connection", at_least(kInt, 1), "1048576", kLow, kReadOnly,
         "At this many unsent response bytes, the broker stops reading from the connection.",
         number<&B::max_unsent_bytes_per_connection>),
    acts("pelton.memory.bytes", at_least(kLong, -1), "-1", kLow, kReadOnly,
         "Memory from which the default budgets are derived; -1 = the cgroup's limit, or else the machine's memory.",
         number<&B::memory_bytes>),
    acts("pelton.metrics.listener", any(kString), "127.0.0.1:9404", kLow, kReadOnly,
         "address:port of the HTTP server for /metrics (Prometheus), /health and /ready; empty disables it. If the key "
         "is not set and the default port is in use, the broker starts without the HTTP server."),
    acts("pelton.page.cache.probe", one_of(kString, "auto,mincore"), "auto", kLow, kReadOnly,
         "How to check whether records are in the page cache. auto: cachestat if available (Linux 6.5 or later), "
         "otherwise mincore. mincore: always use mincore.",
         text<&B::cache_probe>),
    acts("pelton.pin.shards", any(kBoolean), "true", kLow, kReadOnly,
         "Whether each shard's thread is pinned to one core. If the key is not set, shards are not pinned under a CPU "
         "quota, or when a memory limit leaves cores without a shard.",
         flag<&B::pin_shards>),
    acts("pelton.producers.max.bytes", at_least(kLong, -1), "-1", kLow, kReadOnly,
         "Memory limit for the sequence state of idempotent and transactional producers in all partitions; -1 = 1/8 of "
         "the available memory.",
         number<&B::producers_max_bytes>),
    acts("pelton.request.receive.timeout.ms", at_least(kInt, 0), "0", kLow, kReadOnly,
         "Time a client has to finish sending a request, or the next 1 MiB of it, before its connection is closed; 0 = "
         "no limit.",
         number<&B::request_receive_timeout_ms>),
    acts("pelton.sasl.timeout.ms", at_least(kInt, 0), "10000", kLow, kReadOnly,
         "Time a connection on a SASL listener has to log in before it is closed; 0 = no limit.",
         number<&B::sasl_timeout_ms>),
    acts("pelton.shards", between(kInt, 0, 1024), "0", kLow, kReadOnly,
         "Number of shards (event loop threads); 0 = one per core that the cpuset and the CPU quota allow, but at most "
         "one per 64 MiB of a memory limit.",
         number<&B::shards>),
    acts("pelton.slow.request.ms", at_least(kInt, 0), "500", kLow, kClusterWide,
         "A request that takes longer is logged, and listed on the status page. Intended waits, such as a long poll or "
         "a rebalance, do not count; 0 = every request.",
         number<&B::slow_request_ms>),
    acts("pelton.ssl.crl.location", any(kString), kNull, kLow, kReadOnly,
         "PEM or DER file with certificate revocation lists. If it is set, the certificates of clients and of other "
         "nodes need a current list of their CA. Reloaded when it changes."),
    acts("pelton.status.hosts", checked(kList, "a list of host names, without a scheme or a path", check_host_names),
         "", kLow, kReadOnly,
         "Further host names under which browsers may open the status page.",
         text<&B::status_hosts>),
    acts("pelton.status.page", one_of(kString, "auto,on,off"), "auto", kLow, kReadOnly,
         "Whether the metrics listener serves the status page. auto: only if it listens on a loopback address.",
         text<&B::status_page>),
    acts("pelton.tls.kernel.offload", one_of(kString, "auto,off"), "auto", kLow, kReadOnly,
         "auto: use kernel TLS (kTLS) for sending where possible, so that records go from file to socket without a "
         "copy through user space. off: always encrypt in user space. Per listener: "
         "listener.name.<listener>.pelton.tls.kernel.offload."),
    acts("pelton.transactions.max.bytes", at_least(kLong, -1), "-1", kLow, kClusterWide,
         "Memory limit for transactional ids and their partitions; -1 = 1/8 of the available memory.",
         part<&B::transactions, &TransactionConfig::max_bytes>),
};

}  // namespace

std::span<const BrokerKey> pelton_key_table() { return kPeltonTable; }

}  // namespace pelton::broker
