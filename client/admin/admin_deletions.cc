// The admin client's deletion of records and of a group's offsets.
#include <map>
#include <set>
#include <string>
#include <vector>

#include "client/admin/admin_core.h"
#include "client/admin/admin_results.h"
#include "client/call/queries.h"
#include "client/call/topic_array.h"
#include "pelton/admin.h"
#include "proto/messages/delete_records.h"
#include "proto/messages/delete_share_group_offsets.h"
#include "proto/messages/offset_delete.h"

namespace pelton::client {

Expected<std::map<TopicPartition, int64_t>> Admin::delete_records(const std::map<TopicPartition, int64_t>& before) {
  using Request = proto::DeleteRecordsRequest;
  using Topic = Request::DeleteRecordsTopic;
  std::set<TopicPartition> pending;
  for (const auto& [partition, offset] : before) {
    if (Error error = detail::check_partition(partition)) return error;
    // The protocol's -1 means the high watermark, so a retry would delete records that have arrived in the meantime.
    if (offset < 0) {
      return Error(ErrorCode::kInvalidArgument, "the offset of " + detail::partition_name(partition) + " is negative");
    }
    pending.insert(partition);
  }
  detail::OffsetMap starts;
  Error error = core_->change([&](detail::Call& call) {
    detail::with_leaders(call, pending, [&](int32_t leader, const std::vector<TopicPartition>& led) {
      auto write = [&, led](int16_t, auto send) {
        detail::TopicArray<Topic, Request::DeleteRecordsPartition, &Topic::partitions> array(led.size());
        for (const TopicPartition& each : led) array.add(each.topic, {each.partition, before.at(each)});
        send(Request{.topics = array.topics(), .timeout_ms = call.remaining_ms()});
      };
      auto read = [&](const proto::DeleteRecordsResponse& reply, int16_t) {
        detail::take_results(
            call, reply.topics, pending, "deleting records of ",
            [&](const TopicPartition& done, const auto& entry) { starts[done] = entry.low_watermark; });
      };
      call.request<Request, proto::DeleteRecordsResponse>(leader, Request::kMaxVersion, write, read);
    });
  });
  if (!error && !pending.empty()) error = detail::incomplete_response("DeleteRecords");
  if (!error) return starts;
  if (before.size() == 1) return error;
  return Error(error.code(), error.message() + " (records of other partitions may have been deleted)");
}

Error Admin::delete_group_offsets(const std::string& id, const std::vector<TopicPartition>& partitions) {
  using Request = proto::OffsetDeleteRequest;
  using Topic = Request::OffsetDeleteRequestTopic;
  if (Error error = detail::check_name("group id", id)) return error;
  for (const TopicPartition& partition : partitions) {
    if (Error error = detail::check_partition(partition)) return error;
  }
  if (partitions.empty()) return {};
  std::set<TopicPartition> pending(partitions.begin(), partitions.end());
  const size_t total = pending.size();
  Error error = core_->change([&](detail::Call& call) {
    auto write = [&](int16_t, auto send) {
      detail::TopicArray<Topic, Request::OffsetDeleteRequestPartition, &Topic::partitions> array(pending.size());
      for (const TopicPartition& each : pending) array.add(each.topic, {each.partition});
      send(Request{.group_id = id, .topics = array.topics()});
    };
    auto read = [&](const proto::OffsetDeleteResponse& reply, int16_t) {
      if (reply.error_code != 0) return call.fail(detail::broker_error(reply.error_code, "group " + id));
      detail::take_results(call, reply.topics, pending, "deleting the offset of ", [](const auto&, const auto&) {});
    };
    detail::with_coordinator(call, id, [&call, write, read](int32_t broker) {
      call.request<Request, proto::OffsetDeleteResponse>(broker, Request::kMaxVersion, write, read);
    });
  });
  if (!error && !pending.empty()) error = detail::incomplete_response("OffsetDelete");
  if (!error || pending.size() == total) return error;
  return {error.code(), error.message() + " (offsets of other partitions were deleted)"};
}

Error Admin::delete_share_group_offsets(const std::string& id, const std::string& topic) {
  using Request = proto::DeleteShareGroupOffsetsRequest;
  using Reply = proto::DeleteShareGroupOffsetsResponse;
  if (Error error = detail::check_name("group id", id)) return error;
  if (Error error = detail::check_name("topic name", topic)) return error;
  return core_->change([&](detail::Call& call) {
    auto write = [&](int16_t, auto send) {
      Request::DeleteShareGroupOffsetsRequestTopic entry{topic};
      send(Request{.group_id = id, .topics = {&entry, 1}});
    };
    auto read = [&](const Reply& reply, int16_t) {
      Error error = detail::result_error(reply, "share group " + id);
      if (!error) error = detail::only_result_error(reply.responses, "DeleteShareGroupOffsets", "topic " + topic);
      if (error) call.fail(error);
    };
    detail::with_coordinator(call, id, [&call, write, read](int32_t broker) {
      call.request<Request, Reply>(broker, Request::kMaxVersion, write, read);
    });
  });
}

}  // namespace pelton::client
