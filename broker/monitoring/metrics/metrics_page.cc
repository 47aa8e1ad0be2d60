#include "broker/monitoring/metrics/metrics_page.h"

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

#include <fmt/format.h>

#include "broker/coordinator/group/group_statuses.h"
#include "broker/monitoring/metrics/cluster_metrics.h"
#include "broker/monitoring/metrics/disk_work_metrics.h"
#include "broker/monitoring/metrics/metric_text.h"
#include "broker/monitoring/metrics/process_stats.h"
#include "broker/monitoring/metrics/remote_metrics.h"
#include "broker/monitoring/metrics/resource_metrics.h"
#include "broker/monitoring/metrics/share_metrics.h"
#include "broker/monitoring/metrics/throttle_metrics.h"
#include "broker/monitoring/metrics/topic_metrics.h"
#include "broker/monitoring/metrics/verifier_metrics.h"
#include "proto/messages/api.h"
#include "proto/messages/error_code.h"

namespace pelton::broker {
namespace {

using Shards = std::span<const ShardSample* const>;

std::string_view api_name(int16_t key) {
  const proto::ApiInfo* api = proto::find_api(key);
  return api == nullptr ? std::string_view("unknown") : api->name;
}

// One number a shard, under one family.
template <class Value>
void per_shard(MetricText& out, Shards shards, Value&& value) {
  for (const ShardSample* shard : shards)
    out.sample({{"shard", fmt::format_int(shard->shard).c_str()}}, value(*shard));
}

void write_errors(MetricText& out, Shards shards) {
  std::map<std::pair<int16_t, int16_t>, uint64_t> all;
  for (const ShardSample* shard : shards)
    for (const ErrorCount& each : shard->errors) all[{each.api, each.error}] += each.count;
  out.counter("kafka_request_errors_total",
              "Errors in responses, by API and error code. Each partition or group is counted separately.");
  for (const auto& [kind, count] : all)
    out.sample({{"request", api_name(kind.first)}, {"error", proto::name(static_cast<proto::ErrorCode>(kind.second))}},
               count);
}

// Fine ones for every stage of every API would more than double these lines.
MetricText::Buckets buckets_of(proto::ApiKey api, Stage stage) {
  bool fine = stage == Stage::kTotal || api == proto::ApiKey::kProduce || api == proto::ApiKey::kFetch;
  return fine ? MetricText::Buckets::kAll : MetricText::Buckets::kCoarse;
}

void write_requests(MetricText& out, Shards shards) {
  RequestMetrics::ByApi all;
  for (const ShardSample* shard : shards)
    for (const auto& [key, metrics] : shard->requests)
      for (size_t stage = 0; stage < kStages; ++stage) all[key].stages[stage].add(metrics.stages[stage]);
  out.counter("kafka_requests_total", "Requests whose responses have been sent, by API.");
  for (const auto& [key, metrics] : all)
    out.sample({{"request", api_name(key)}}, metrics.of(Stage::kTotal).total());
  out.histogram("kafka_request_seconds",
                "Request latency by stage: queue, local, remote, response_queue, response_send and total.");
  for (const auto& [key, metrics] : all)
    for (size_t stage = 0; stage < kStages; ++stage)
      out.sample({{"request", api_name(key)}, {"stage", name(static_cast<Stage>(stage))}}, metrics.stages[stage],
                 buckets_of(static_cast<proto::ApiKey>(key), static_cast<Stage>(stage)));
  write_errors(out, shards);
}

// Limits of connections are the whole broker's.
void write_listeners(MetricText& out, Shards shards) {
  auto per_listener = [&](auto&& value) {
    for (const ShardSample* shard : shards)
      for (const auto& each : shard->listeners) out.sample({{"listener", each.name}}, value(each));
  };
  uint64_t most = 0, waited = 0;
  for (const ShardSample* shard : shards) {
    most = std::max(most, shard->connections_most);
    waited += shard->connections_waited;
  }
  out.gauge("pelton_connections_limit",
            "Maximum number of client connections: max.connections, or fewer if the open file limit requires it.");
  out.sample({}, most);
  out.gauge("pelton_listener_connections", "Connections on the listener, including those being set up or closed.");
  per_listener([](const auto& each) { return each.connections; });
  out.gauge("pelton_listener_connections_limit", "Maximum number of connections on the listener.");
  per_listener([](const auto& each) { return each.limit; });
  out.gauge("pelton_listener_connection_rate_limit", "Maximum new connections per second on the listener.");
  per_listener([](const auto& each) { return each.rate_limit; });
  out.gauge("pelton_listener_connections_waiting",
            "Accepted connections on the listener that are waiting to be admitted.");
  per_listener([](const auto& each) { return each.waiting; });
  out.counter("pelton_connections_waited_total",
              "Connections that had to wait because of a connection count or rate limit.");
  out.sample({}, waited);
}

// By what was agreed on and who encrypts.
void write_tls_kinds(MetricText& out, Shards shards, const TlsCounters& (*counters)(const ShardSample&)) {
  std::map<std::tuple<std::string_view, std::string_view, TlsPath>, uint64_t> kinds;
  for (const ShardSample* shard : shards)
    for (const auto& each : counters(*shard).kinds) kinds[{each.protocol, each.cipher, each.path}] += each.connections;
  for (const auto& [kind, count] : kinds) {
    const auto& [protocol, cipher, path] = kind;
    out.sample({{"protocol", protocol},
                {"cipher", cipher},
                {"transmit", name(path)},
                {"receive", name(TlsPath::kUserSpace)}},
               count);
  }
}

void write_tls(MetricText& out, Shards shards) {
  out.counter("pelton_tls_handshakes_total",
              "Completed TLS handshakes, by protocol, cipher and encryption path (kernel or user space).");
  write_tls_kinds(out, shards, [](const ShardSample& s) -> const TlsCounters& { return s.counters.tls; });
  out.gauge("pelton_tls_connections",
            "Open TLS connections, by protocol, cipher and encryption path (kernel or user space).");
  write_tls_kinds(out, shards, [](const ShardSample& s) -> const TlsCounters& { return s.tls_connections.open; });
  out.counter("pelton_tls_handshake_failures_total", "TLS handshakes that failed, by reason.");
  for (size_t reason = 0; reason < kTlsFailures; ++reason) {
    uint64_t count = 0;
    for (const ShardSample* shard : shards) count += shard->tls_connections.failures[reason];
    out.sample({{"reason", name(static_cast<TlsFailure>(reason))}}, count);
  }
}

void write_certificates(MetricText& out, Shards shards) {
  auto per_listener = [&](auto&& value) {
    for (const ShardSample* shard : shards)
      for (const auto& each : shard->tls_listeners) out.sample({{"listener", each.listener}}, value(each));
  };
  out.gauge("pelton_tls_certificate_expiry_timestamp_seconds",
            "Time at which the listener's certificate expires, in seconds since the epoch.");
  per_listener([](const auto& each) { return each.expires_s; });
  out.gauge("pelton_tls_certificate_loaded_timestamp_seconds",
            "Time at which the listener's certificate was loaded, in seconds since the epoch.");
  per_listener([](const auto& each) { return each.loaded_s; });
  out.counter("pelton_tls_reload_failures_total", "Failed reloads of the listener's TLS files or settings.");
  per_listener([](const auto& each) { return each.failures; });
  out.gauge("pelton_tls_reload_rejected", "1 while the listener rejects its present TLS files or settings.");
  per_listener([](const auto& each) { return int64_t{each.rejection.empty() ? 0 : 1}; });
}

void write_security(MetricText& out, Shards shards) {
  auto sum = [&](uint64_t ShardCounters::*counter) {
    uint64_t count = 0;
    for (const ShardSample* shard : shards) count += shard->counters.*counter;
    return count;
  };
  out.counter("pelton_sasl_authentications_total", "SASL authentications, by result.");
  out.sample({{"result", "success"}}, sum(&ShardCounters::logins));
  out.sample({{"result", "reauthentication"}}, sum(&ShardCounters::reauthentications));
  out.sample({{"result", "failure"}}, sum(&ShardCounters::failed_logins));
  out.counter("pelton_authorization_denials_total", "Operations that the authorizer denied.");
  out.sample({}, sum(&ShardCounters::denials));
  out.counter("pelton_throttled_requests_total", "Requests that exceeded a quota.");
  out.sample({}, sum(&ShardCounters::throttled_requests));
  out.counter("pelton_throttle_milliseconds_total", "The sum of the throttle times of those requests.");
  out.sample({}, sum(&ShardCounters::throttle_ms));
}

void write_network(MetricText& out, Shards shards) {
  out.gauge("kafka_connections", "Open client connections.");
  per_shard(out, shards, [](const ShardSample& s) { return s.open_connections; });
  out.counter("kafka_connections_accepted_total", "Connections accepted.");
  per_shard(out, shards, [](const ShardSample& s) { return s.counters.connections_accepted; });
  write_listeners(out, shards);
  write_tls(out, shards);
  write_security(out, shards);
  write_certificates(out, shards);
  out.counter("pelton_connections_closed_total", "Connections closed or refused, by reason.");
  for (const ShardSample* shard : shards)
    for (size_t reason = 0; reason < kCloseReasons; ++reason)
      out.sample({{"shard", fmt::format_int(shard->shard).c_str()}, {"reason", name(static_cast<CloseReason>(reason))}},
                 shard->counters.connections_closed[reason]);
  out.counter("pelton_connections_moved_total",
              "Connections that migrated to this shard because it serves their requests.");
  per_shard(out, shards, [](const ShardSample& s) { return s.counters.connections_moved_here; });
  out.counter("kafka_network_in_bytes_total", "Request bytes received.");
  per_shard(out, shards, [](const ShardSample& s) { return s.counters.bytes_in; });
  out.counter("kafka_network_out_bytes_total", "Response bytes sent.");
  per_shard(out, shards, [](const ShardSample& s) { return s.counters.bytes_out; });
  out.counter("pelton_network_out_file_bytes_total", "Response bytes sent from segment files.");
  per_shard(out, shards, [](const ShardSample& s) { return s.counters.bytes_from_files; });
  out.gauge("pelton_requests_in_flight", "Requests that have started and whose responses have not been sent yet.");
  per_shard(out, shards, [](const ShardSample& s) { return s.requests_in_flight; });
  out.gauge("pelton_unsent_answer_bytes", "Memory held by responses that clients have not read yet.");
  per_shard(out, shards, [](const ShardSample& s) { return s.unsent_bytes; });
  out.gauge("pelton_request_memory_bytes", "Memory held by decoded requests, their wait state and their responses.");
  per_shard(out, shards, [](const ShardSample& s) { return s.request_memory_used; });
  out.gauge("pelton_request_memory_limit_bytes",
            "Request memory limit. Above it, only small requests are started, one per connection.");
  per_shard(out, shards, [](const ShardSample& s) { return s.request_memory_limit; });
  out.gauge("pelton_buffer_bytes", "Buffer memory in use for large requests and for file data read for sending.");
  per_shard(out, shards, [](const ShardSample& s) { return s.buffer_bytes_used; });
  out.gauge("pelton_buffer_limit_bytes", "Limit for pelton_buffer_bytes. At most one request may exceed it.");
  per_shard(out, shards, [](const ShardSample& s) { return s.buffer_bytes_limit; });
}

void write_shards(MetricText& out, Shards shards) {
  out.counter("pelton_loop_turns_total", "Event loop iterations of the shard.");
  per_shard(out, shards, [](const ShardSample& s) { return s.turns; });
  out.counter("pelton_loop_stalls_total", "Event loop iterations that took longer than 10 ms, or began that late.");
  per_shard(out, shards, [](const ShardSample& s) { return s.stalled_turns; });
  out.counter("pelton_slow_requests_total", "Requests that exceeded pelton.slow.request.ms, by their longest wait.");
  for (size_t wait = 0; wait < kWaitNames.size(); ++wait) {
    uint64_t count = 0;
    for (const ShardSample* shard : shards) count += shard->counters.slow_requests[wait];
    out.sample({{"waited_for", kWaitNames[wait]}}, count);
  }
  out.gauge("pelton_loop_longest_turn_seconds", "Duration of the longest event loop iteration since startup.");
  per_shard(out, shards, [](const ShardSample& s) { return static_cast<double>(s.longest_turn_ns) / 1e9; });
  out.counter("pelton_loop_busy_poll_seconds_total", "Time that the shard spent polling for work instead of sleeping.");
  per_shard(out, shards, [](const ShardSample& s) { return static_cast<double>(s.busy_poll_ns) / 1e9; });
  out.counter("pelton_messages_total", "Messages sent to other shards.");
  per_shard(out, shards, [](const ShardSample& s) { return s.messages_sent; });
  out.counter("pelton_requests_hopped_total", "Requests, or parts of requests, forwarded to another shard.");
  per_shard(out, shards, [](const ShardSample& s) { return s.counters.requests_hopped; });
}

// What Apache Kafka calls a purgatory, by kind of operation.
void write_delayed(MetricText& out, Shards shards) {
  auto per_kind = [&](uint64_t ShardSample::*fetches, uint64_t ShardSample::*produces) {
    for (const ShardSample* shard : shards) {
      fmt::format_int id(shard->shard);
      out.sample({{"shard", id.c_str()}, {"operation", "Fetch"}}, shard->*fetches);
      out.sample({{"shard", id.c_str()}, {"operation", "Produce"}}, shard->*produces);
    }
  };
  out.gauge("kafka_delayed_operations",
            "Delayed requests: fetches waiting for data and produces waiting for their batches to commit.");
  per_kind(&ShardSample::delayed_fetches, &ShardSample::delayed_produces);
  out.gauge("kafka_purgatory_size", "Partitions watched by delayed requests, counted once per request.");
  per_kind(&ShardSample::fetch_watches, &ShardSample::produce_watches);
}

void write_storage(MetricText& out, Shards shards) {
  out.counter("pelton_log_writes_total", "Writes to segment files.");
  per_shard(out, shards, [](const ShardSample& s) { return s.storage.writes; });
  out.counter("pelton_log_written_bytes_total", "Bytes written to segment files.");
  per_shard(out, shards, [](const ShardSample& s) { return s.storage.bytes_written; });
  out.counter("pelton_log_deferred_writes_total", "Appends that were written asynchronously instead of on the shard.");
  per_shard(out, shards, [](const ShardSample& s) { return s.storage.deferred_writes; });
  out.counter("pelton_producer_batches_rejected_total",
              "Batches of new producer ids that were rejected because producer state had no room.");
  per_shard(out, shards, [](const ShardSample& s) { return s.storage.producers_rejected; });
  out.counter("pelton_journal_writes_total", "Durable writes to the commit journals of the shard.");
  per_shard(out, shards, [](const ShardSample& s) { return s.storage.journal_writes; });
  out.counter("pelton_journal_written_bytes_total", "Bytes written to the commit journals of the shard.");
  per_shard(out, shards, [](const ShardSample& s) { return s.storage.journal_bytes; });
  out.counter("kafka_log_flushes_total", "Syncs of segment files.");
  per_shard(out, shards, [](const ShardSample& s) { return s.storage.syncs; });
  LatencyHistogram files, shared;
  for (const ShardSample* shard : shards) shared.add(shard->storage.file_system_sync_times);
  for (const ShardSample* shard : shards) files.add(shard->storage.sync_times);
  out.histogram("kafka_log_flush_seconds", "Duration of a sync of one segment file or of a file system.");
  out.sample({{"covers", "file"}}, files);
  out.sample({{"covers", "file_system"}}, shared);
  out.counter("pelton_file_system_syncs_total", "Syncs of a file system that many logs shared.");
  per_shard(out, shards, [](const ShardSample& s) { return s.storage.file_system_syncs; });
  out.gauge("kafka_fetch_sessions", "Incremental fetch sessions.");
  per_shard(out, shards, [](const ShardSample& s) { return s.fetch_sessions; });
  out.gauge("kafka_fetch_session_partitions", "Partitions in all fetch sessions.");
  per_shard(out, shards, [](const ShardSample& s) { return s.fetch_session_partitions; });
  out.gauge("pelton_fetch_session_bytes", "Memory used by fetch sessions.");
  per_shard(out, shards, [](const ShardSample& s) { return s.fetch_session_bytes; });
  out.counter("kafka_fetch_session_evictions_total", "Fetch sessions evicted to make room for other sessions.");
  per_shard(out, shards, [](const ShardSample& s) { return s.fetch_session_evictions; });
}

void write_partitions(MetricText& out, Shards shards) {
  out.gauge("kafka_partitions", "Partitions of which the shard holds a replica.");
  per_shard(out, shards, [](const ShardSample& s) { return s.partition_count; });
  out.gauge("kafka_offline_replicas",
            "Replicas whose log has failed, could not be opened or created, or cannot work at the moment.");
  per_shard(out, shards, [](const ShardSample& s) { return s.offline_partitions; });
  out.gauge("pelton_unopened_partitions", "Partitions whose logs have not been opened since startup.");
  per_shard(out, shards, [](const ShardSample& s) { return s.unopened_partitions; });
  write_partition_metrics(out, shards);
}

void write_group_counts(MetricText& out, Shards shards) {
  GroupCounts all;
  for (group::GroupStatus status : group::all_group_statuses()) all[{to_string(status.type), status.state}] = {};
  for (const ShardSample* shard : shards) {
    for (const auto& [status, count] : shard->groups.by_status) {
      all[status].groups += count.groups;
      all[status].members += count.members;
    }
  }
  out.gauge("kafka_groups_by_state", "Groups, by type (classic, consumer, share or streams) and state.");
  for (const auto& [status, count] : all) out.sample({{"type", status.first}, {"state", status.second}}, count.groups);
  out.gauge("kafka_group_members", "Members of groups, by the type and the state of their group.");
  for (const auto& [status, count] : all) out.sample({{"type", status.first}, {"state", status.second}}, count.members);
}

ReadableRanges current_ranges(Shards shards) {
  ReadableRanges ranges;
  for (const ShardSample* shard : shards)
    for (const PartitionSample& each : shard->partitions)
      if (each.current) ranges[{each.topic, each.index}] = {each.log_start, each.high_watermark};
  return ranges;
}

void write_groups(MetricText& out, Shards shards) {
  out.gauge("kafka_groups", "Groups coordinated by the shard, including empty groups.");
  per_shard(out, shards, [](const ShardSample& s) { return s.groups.count; });
  out.gauge("pelton_group_memory_bytes", "Memory used by group members and committed offsets.");
  per_shard(out, shards, [](const ShardSample& s) { return s.group_memory_used; });
  out.gauge("pelton_group_memory_limit_bytes", "Group memory limit. New groups are rejected from 3/4 of it.");
  per_shard(out, shards, [](const ShardSample& s) { return s.group_memory_limit; });
  out.counter("pelton_group_requests_turned_away_total",
              "Group requests rejected because the group memory limit was reached.");
  per_shard(out, shards, [](const ShardSample& s) { return s.group_requests_turned_away; });
  out.gauge("pelton_metrics_left_out",
            "Partitions, committed offsets and share partitions omitted from this scrape because of its size limits.");
  per_shard(out, shards, [](const ShardSample& s) { return s.left_out + s.groups.left_out; });
  out.gauge("pelton_metrics_abandoned_left_out",
            "The part of pelton_metrics_left_out from groups that have had no member and no commit for an hour.");
  per_shard(out, shards, [](const ShardSample& s) { return s.groups.abandoned_left_out; });
}

void write_transactions(MetricText& out, Shards shards) {
  out.gauge("kafka_transactional_ids", "Transactional ids coordinated by the shard.");
  per_shard(out, shards, [](const ShardSample& s) { return s.transactions.ids; });
  out.gauge("kafka_transactions_open", "Transactions that are ongoing or whose markers are being written.");
  per_shard(out, shards, [](const ShardSample& s) { return s.transactions.open; });
  out.counter("kafka_transactions_committed_total", "Transactions that were committed.");
  per_shard(out, shards, [](const ShardSample& s) { return s.transactions.commits; });
  out.counter("kafka_transactions_aborted_total", "Transactions that were aborted, including after a timeout.");
  per_shard(out, shards, [](const ShardSample& s) { return s.transactions.aborts; });
  out.counter("kafka_transactions_timed_out_total", "Transactions that exceeded their transaction.timeout.ms.");
  per_shard(out, shards, [](const ShardSample& s) { return s.transactions.timeouts; });
  out.gauge("pelton_transaction_oldest_open_seconds", "Age of the oldest open transaction, or 0 if none is open.");
  per_shard(out, shards, [](const ShardSample& s) { return static_cast<double>(s.oldest_transaction_ms) / 1e3; });
  out.gauge("pelton_transaction_memory_bytes", "Memory used by transactional ids and their transactions.");
  per_shard(out, shards, [](const ShardSample& s) { return s.transaction_memory_used; });
  out.gauge("pelton_transaction_memory_limit_bytes", "The shard's share of pelton.transactions.max.bytes.");
  per_shard(out, shards, [](const ShardSample& s) { return s.transaction_memory_limit; });
  out.counter("pelton_transaction_requests_rejected_total",
              "Transaction requests rejected because the transaction memory limit was reached.");
  per_shard(out, shards, [](const ShardSample& s) { return s.transaction_requests_rejected; });
}

void write_memory_fills(MetricText& out, Shards shards) {
  out.gauge("pelton_coordinator_memory_fill_ratio",
            "Used part of the memory for new groups, transactional ids or share partitions, which are rejected at 1.");
  for (const ShardSample* shard : shards) {
    const fmt::format_int id(shard->shard);
    for (const auto& [budget, fill, prefix] : shard->memory_fills)
      out.sample({{"shard", id.c_str()}, {"budget", budget}, {"largest_prefix", prefix}}, fill);
  }
}

void write_shared(MetricText& out, Shards shards) {
  auto told = std::ranges::find_if(shards, [](const ShardSample* s) { return s->process.has_value(); });
  if (told == shards.end()) return;
  const ProcessSample& process = *(*told)->process;
  write_limit_metrics(out, process);
  out.gauge("kafka_offline_log_directories", "Log directories that failed or were unavailable at startup.");
  out.sample({}, process.offline_log_directories);
  out.gauge("pelton_helper_jobs_waiting", "Jobs, such as compressing a large batch, waiting for a worker thread.");
  out.sample({}, uint64_t{process.helpers.waiting});
  out.gauge("pelton_helper_jobs_running", "Jobs running on worker threads.");
  out.sample({}, uint64_t{process.helpers.running});
  out.counter("pelton_helper_jobs_refused_total", "Worker jobs rejected because the queue was full.");
  out.sample({}, process.helpers.refused);
  out.gauge("pelton_helper_bytes", "Memory reserved for the output of worker jobs until it is written or sent.");
  out.sample({}, uint64_t{process.helpers.reserved});
  out.gauge("pelton_helper_limit_bytes", "Worker memory limit. Above it, only one request at a time may reserve more.");
  out.sample({}, process.helper_bytes_limit);
  out.gauge("pelton_config_resources",
            "Resources (brokers, topics, groups, subscriptions) that have dynamic configuration.");
  out.sample({}, uint64_t{process.configs.resources});
  out.gauge("pelton_config_bytes", "Total size of the resource names, keys and values in dynamic configuration.");
  out.sample({}, uint64_t{process.configs.bytes});
}

void write_process(MetricText& out, const ProcessFacts& facts) {
  ProcessStats stats = read_process_stats();
  out.gauge("pelton_build_info", "Always 1. The labels give the version, cluster id and node id.");
  out.sample({{"version", facts.version},
              {"cluster_id", facts.cluster_id},
              {"node_id", fmt::format_int(facts.node_id).c_str()}},
             uint64_t{1});
  out.gauge("process_start_time_seconds", "Start time of the process, in seconds since the epoch.");
  out.sample({}, static_cast<double>(facts.started_ms) / 1e3);
  out.counter("process_cpu_seconds_total", "CPU time of the process.");
  out.sample({}, stats.cpu_seconds);
  out.gauge("process_resident_memory_bytes", "Resident memory of the process.");
  out.sample({}, stats.resident_bytes);
  out.gauge("process_open_fds", "Open file descriptors.");
  out.sample({}, stats.open_descriptors);
  out.gauge("process_max_fds", "Maximum number of open file descriptors.");
  out.sample({}, stats.max_descriptors);
  out.gauge("process_threads", "Threads of the process, including the kernel's io_uring workers.");
  out.sample({}, stats.threads);
  out.gauge("pelton_io_workers", "The kernel's io_uring workers of this process.");
  out.sample({}, stats.io_workers);
}

}  // namespace

std::string metrics_page(Shards shards, const ProcessFacts& facts, EndHistories& histories,
                         std::span<const DiskSample> disks) {
  MetricText out;
  write_process(out, facts);
  write_requests(out, shards);
  write_throttle_metrics(out, shards);
  write_network(out, shards);
  write_shards(out, shards);
  write_shared(out, shards);
  write_delayed(out, shards);
  write_storage(out, shards);
  write_disk_metrics(out, disks);
  write_disk_work_metrics(out, shards);
  write_verifier_metrics(out, shards);
  write_topic_metrics(out, shards);
  write_partitions(out, shards);
  write_remote_metrics(out, shards);
  write_cluster_metrics(out, shards);
  write_group_counts(out, shards);
  write_groups(out, shards);
  write_lag_metrics(out, shards, histories);
  write_share_metrics(out, shards, current_ranges(shards));
  write_transactions(out, shards);
  write_memory_fills(out, shards);
  return out.take();
}

}  // namespace pelton::broker
