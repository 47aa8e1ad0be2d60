#include "broker/core/request/slow_requests.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "broker/core/common/waits.h"
#include "broker/core/request/first_topic.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/core/shard/delay_history.h"
#include "reactor/base/event_log.h"

namespace pelton::broker {
namespace {

constinit EventKind slow_request_event{"slow_request", "A request was slow"};

// Compares the handler's longest wait with the waits before the handler and after its response.
Waits all_waits(const Loop& loop, const Request& request, const std::array<uint64_t, kStages>& stages,
                uint64_t sent_ns) {
  const RequestTimes& times = request.times();
  const auto stage = [&](Stage which) { return stages[static_cast<size_t>(which)]; };
  Waits all;
  all.offer({WaitCause::kMemory}, times.unread_ns);
  all.offer({WaitCause::kQuota}, ns_of_ms(request.throttle_ms()));
  all.offer({WaitCause::kShard}, times.stalled_ns + stage(Stage::kQueue) + stage(Stage::kLocal));
  all.offer(request.waits().longest(), std::min(request.waits().longest_ns(), stage(Stage::kRemote)));
  all.offer({WaitCause::kEarlierRequest}, times.behind_others_ns);
  all.offer({WaitCause::kShard}, time_between(times.behind_others_ns + times.excused_ns, stage(Stage::kResponseQueue)));

  // Apart from files, buffers and a long iteration of this shard, only a full socket delays the sender.
  const uint64_t send_ns = stage(Stage::kResponseSend);
  const uint64_t iteration_ns = std::max(loop.counters().last_turn_ns, time_between(loop.now_ns(), sent_ns));
  const auto offer_in_send = [&](WaitCause cause, uint64_t duration_ns) {
    all.offer_during({cause}, std::min(duration_ns, send_ns), times.queued, sent_ns);
  };
  offer_in_send(WaitCause::kDisk, times.send_file_ns);
  offer_in_send(WaitCause::kMemory, times.send_buffer_ns);
  offer_in_send(WaitCause::kShard, iteration_ns);
  offer_in_send(WaitCause::kClient, time_between(times.send_file_ns + times.send_buffer_ns + iteration_ns, send_ns));
  return all;
}

SlowRequest describe_slow_request(BrokerShard& home, const Request& request, uint64_t sent_ns) {
  const auto stages = stage_durations(request.times(), sent_ns);
  const Waits waits = all_waits(home.shard.loop(), request, stages, sent_ns);
  const Wait& wait = waits.longest();
  const bool on_other_shard = wait.cause == WaitCause::kShard && wait.id >= 0 && wait.id != home.shard.id();
  const PartitionRef& partition = wait.partition.index >= 0 ? wait.partition : request.subject();
  const TopicInfo* topic = partition.index >= 0 ? home.catalog->find(partition.topic_id) : nullptr;
  const std::string_view topic_name = topic != nullptr
                                          ? std::string_view(topic->name)
                                          : first_topic_name(request.api_key(), request.version(), request.body());
  const ConnectionInfo& connection = request.connection();
  return {.api = proto::find_api(static_cast<int16_t>(request.api_key()))->name,
          .waited_for = kWaitNames[wait_name_index(wait.cause, on_other_shard)],
          .api_version = request.version(),
          .client_id = decltype(SlowRequest::client_id)(request.client_id()),
          .principal = decltype(SlowRequest::principal)(connection.principal),
          .host = decltype(SlowRequest::host)(connection.client.host),
          .port = connection.client.port,
          .topic = decltype(SlowRequest::topic)(topic_name),
          .partition = topic != nullptr ? partition.index : -1,
          .follower = wait.cause == WaitCause::kFollower ? wait.id : -1,
          .other_shard = on_other_shard ? wait.id : -1,
          .waited_ns = waits.longest_ns(),
          .counted_ns = counted_time_ns(request, sent_ns),
          .intended_ns = request.waits().intended_ns(),
          .unread_ns = request.times().unread_ns + request.times().stalled_ns,
          .frozen_ns = home.shard.loop().monitor().frozen_between(request.times().received - request.times().stalled_ns,
                                                                  sent_ns),
          .throttle_ms = request.throttle_ms(),
          .stage_ns = stages};
}

void log_slow_request(const Request& request, const SlowRequest& slow) {
  std::vector<EventField> fields;
  if (slow.follower >= 0) fields.emplace_back("follower", slow.follower);
  if (slow.other_shard >= 0) fields.emplace_back("other_shard", slow.other_shard);
  fields.emplace_back("waited_us", slow.waited_ns / 1000);
  fields.emplace_back("topic", slow.topic.view());
  if (slow.partition >= 0) fields.emplace_back("partition", slow.partition);
  const std::string address = request.connection().client.to_string();
  fields.insert(fields.end(), {{"principal", request.connection().principal},
                               {"client_address", address},
                               {"client_id", request.client_id()},
                               {"api_version", slow.api_version},
                               {"shard", request.home()}});
  for (size_t i = 0; i < kStages; ++i) fields.emplace_back(kStageFields[i], slow.stage_ns[i] / 1000);
  fields.insert(fields.end(), {{"intended_us", slow.intended_ns / 1000},
                               {"unread_us", slow.unread_ns / 1000},
                               {"frozen_us", slow.frozen_ns / 1000},
                               {"throttle_ms", slow.throttle_ms}});
  slow_request_event.log({{"api", slow.api}, {"counted_us", slow.counted_ns / 1000}, {"waited_for", slow.waited_for}},
                         fields);
}

}  // namespace

void report_slow_request(BrokerShard& home, const Request& request, uint64_t sent_ns) {
  const SlowRequest slow = describe_slow_request(home, request, sent_ns);
  ++home.counters.slow_requests[std::ranges::find(kWaitNames, slow.waited_for) - kWaitNames.begin()];
  home.delays->requests.add(slow, sent_ns, home.shard.loop().wall_ms());
  if (slow_request_event.admit()) log_slow_request(request, slow);
}

}  // namespace pelton::broker
