// The admin client's operations on the offsets of share groups.
#include <cstddef>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "client/admin/admin_core.h"
#include "client/admin/admin_results.h"
#include "client/call/queries.h"
#include "pelton/admin.h"
#include "proto/messages/alter_share_group_offsets.h"
#include "proto/messages/describe_share_group_offsets.h"

namespace pelton::client {

Expected<std::map<TopicPartition, ShareOffset>> Admin::share_group_offsets(const std::string& id) {
  using Request = proto::DescribeShareGroupOffsetsRequest;
  using Reply = proto::DescribeShareGroupOffsetsResponse;
  using Offsets = std::map<TopicPartition, ShareOffset>;
  if (Error error = detail::check_name("group id", id)) return error;
  return core_->query<Offsets>([&](detail::Call& call, Offsets& result) {
    auto write = [&](int16_t, auto send) {
      Request::DescribeShareGroupOffsetsRequestGroup group{.group_id = id, .topics = std::nullopt};
      send(Request{.groups = {&group, 1}});
    };
    auto read = [&](const Reply& reply, int16_t) {
      Error error = detail::only_result_error(reply.groups, "DescribeShareGroupOffsets", "share group " + id);
      if (error.code() == ErrorCode::kGroupIdNotFound) return;
      if (error) return call.fail(error);
      for (const auto& topic : reply.groups[0].topics) {
        if (topic.topic_name.size() > detail::kMaxTopicNameBytes) continue;
        for (const auto& entry : topic.partitions) {
          // A partition that is offline has an error, and must not hide the offsets of the others.
          result[{std::string(topic.topic_name), entry.partition_index}] =
              entry.error_code == 0 ? ShareOffset{entry.start_offset, entry.lag} : ShareOffset{};
        }
      }
    };
    detail::with_coordinator(call, id, [&call, write, read](int32_t broker) {
      call.request<Request, Reply>(broker, Request::kMaxVersion, write, read);
    });
  });
}

Error Admin::alter_share_group_offsets(const std::string& id, const std::map<TopicPartition, int64_t>& start_offsets) {
  using Request = proto::AlterShareGroupOffsetsRequest;
  using Reply = proto::AlterShareGroupOffsetsResponse;
  if (Error error = detail::check_name("group id", id)) return error;
  std::vector<Request::AlterShareGroupOffsetsRequestTopic> topics;
  std::vector<Request::AlterShareGroupOffsetsRequestPartition> partitions;
  partitions.reserve(start_offsets.size());
  for (const auto& [partition, offset] : start_offsets) {
    if (Error error = detail::check_partition(partition)) return error;
    if (offset < 0) {
      return {ErrorCode::kInvalidArgument, "the offset of " + detail::partition_name(partition) + " is negative"};
    }
    partitions.push_back({partition.partition, offset});
    if (topics.empty() || topics.back().topic_name != partition.topic) topics.push_back({partition.topic});
    topics.back().partitions = std::span(partitions).last(topics.back().partitions.size() + 1);
  }
  if (topics.empty()) return {};
  return core_->change([&](detail::Call& call) {
    auto write = [&](int16_t, auto send) { send(Request{.group_id = id, .topics = topics}); };
    auto read = [&](const Reply& reply, int16_t) {
      if (Error error = detail::result_error(reply, "share group " + id)) return call.fail(error);
      size_t changed = 0;
      for (const auto& topic : reply.responses) {
        for (const auto& entry : topic.partitions) {
          TopicPartition partition{std::string(topic.topic_name), entry.partition_index};
          if (Error error = detail::result_error(entry, "setting the offset of " + detail::partition_name(partition))) {
            return call.fail(error);
          }
          changed += start_offsets.count(partition);
        }
      }
      if (changed != start_offsets.size()) call.fail(detail::incomplete_response("AlterShareGroupOffsets"));
    };
    detail::with_coordinator(call, id, [&call, write, read](int32_t broker) {
      call.request<Request, Reply>(broker, Request::kMaxVersion, write, read);
    });
  });
}

}  // namespace pelton::client
