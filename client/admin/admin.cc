// The admin client's life cycle and its operations on topics.
#include "pelton/admin.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "client/admin/admin_core.h"
#include "client/admin/admin_results.h"
#include "client/call/queries.h"
#include "client/config/property_reader.h"
#include "proto/messages/create_partitions.h"
#include "proto/messages/create_topics.h"
#include "proto/messages/delete_topics.h"
#include "reactor/base/printable.h"

namespace pelton::client {
namespace {

TopicDescription description_of(const detail::TopicReply& topic) {
  return {std::string(topic.name.value_or("")), topic.topic_id.to_string(), topic.is_internal,
          detail::partitions_of(topic)};
}

// A single node whose disk is full can store a topic's metadata, fail to create its logs, and report a storage error.
// The retry then conflicts with the caller's own change, so its error would mislead.
class CreationErrors {
 public:
  explicit CreationErrors(ErrorCode conflict) : conflict_(conflict) {}

  void handle(detail::Call& call, const Error& error) {
    if (error.code() == conflict_ && storage_error_) {
      return call.finish({ErrorCode::kKafkaStorageError,
                          storage_error_.message() + "; the partitions exist now, but stay offline until the broker "
                                                     "can create their files; see its log"});
    }
    if (error.code() == ErrorCode::kKafkaStorageError) storage_error_ = error;
    if (error) call.fail(error);
  }

 private:
  ErrorCode conflict_;
  Error storage_error_;
};

// Every broker of a KRaft cluster forwards CreateTopics and DeleteTopics to the controller.
Error send_create_topic(detail::AdminCore& core, const NewTopic& topic, bool validate_only) {
  using Request = proto::CreateTopicsRequest;
  if (Error error = detail::check_name("topic name", topic.name)) return error;
  std::vector<Request::CreatableTopicConfig> configs;
  for (const auto& [name, value] : topic.configs) {
    if (Error error = detail::check_name("configuration name", name)) return error;
    if (value.size() > INT16_MAX) return {ErrorCode::kInvalidArgument, "the value of " + name + " is too long"};
    configs.push_back({name, value});
  }
  CreationErrors errors(ErrorCode::kTopicAlreadyExists);
  return core.change_or_validate(validate_only, [&](detail::Call& call) {
    auto write = [&](int16_t, auto send) {
      Request::CreatableTopic entry{topic.name, topic.partitions, topic.replication_factor, {}, configs};
      send(Request{.topics = {&entry, 1}, .timeout_ms = call.remaining_ms(), .validate_only = validate_only});
    };
    auto read = [&](const proto::CreateTopicsResponse& reply, int16_t) {
      errors.handle(call, detail::only_result_error(reply.topics, "CreateTopics", "creating topic " + topic.name));
    };
    call.request<Request, proto::CreateTopicsResponse>(detail::kAnyBroker, Request::kMaxVersion, write, read);
  });
}

Error send_create_partitions(detail::AdminCore& core, const std::string& topic, int32_t total, bool validate_only) {
  using Request = proto::CreatePartitionsRequest;
  if (Error error = detail::check_name("topic name", topic)) return error;
  CreationErrors errors(ErrorCode::kInvalidPartitions);
  return core.change_or_validate(validate_only, [&](detail::Call& call) {
    auto write = [&](int16_t, auto send) {
      Request::CreatePartitionsTopic entry{topic, total, std::nullopt};
      send(Request{.topics = {&entry, 1}, .timeout_ms = call.remaining_ms(), .validate_only = validate_only});
    };
    auto read = [&](const proto::CreatePartitionsResponse& reply, int16_t) {
      errors.handle(call,
                    detail::only_result_error(reply.results, "CreatePartitions", "adding partitions to " + topic));
    };
    call.request<Request, proto::CreatePartitionsResponse>(detail::kAnyBroker, Request::kMaxVersion, write, read);
  });
}

}  // namespace

Expected<Admin> Admin::create(const Properties& properties, AdminOptions options) {
  detail::PropertyReader reader(properties);
  detail::ClientConfig config =
      detail::read_client_config(reader, "adminclient", std::move(options.log), std::move(options.token_callback));
  config.allow_auto_create_topics = false;
  int64_t timeout_ms = reader.number("default.api.timeout.ms", 60'000);
  reader.ignore({"retries"});
  if (Error error = reader.finish()) return error;
  auto runtime = detail::Runtime::create(config, true);
  if (!runtime) return runtime.error();
  return Admin(std::make_shared<detail::AdminCore>(std::move(config), timeout_ms, std::move(*runtime)));
}

Admin::Admin(std::shared_ptr<detail::AdminCore> core) : core_(std::move(core)) {}
Admin::Admin(Admin&& other) noexcept = default;
Admin::~Admin() { detail::leak_if_inherited(core_); }

Admin& Admin::operator=(Admin&& other) noexcept {
  if (this == &other) return *this;
  detail::leak_if_inherited(core_);
  core_ = std::move(other.core_);
  return *this;
}

Statistics Admin::statistics() const {
  return core_->inherited() ? Statistics() : core_->caller().cluster().statistics();
}

void Admin::close() {
  if (!core_->caller().inherited()) core_->caller().close();
}

Expected<std::vector<int32_t>> Admin::list_brokers() {
  return core_->query<std::vector<int32_t>>([](detail::Call& call, std::vector<int32_t>& result) {
    detail::query_metadata(call, std::vector<std::string>(), false, [&](const proto::MetadataResponse& reply) {
      for (const auto& broker : reply.brokers) result.push_back(broker.node_id.value);
      std::ranges::sort(result);
    });
  });
}

Expected<std::vector<TopicDescription>> Admin::list_topics() {
  return core_->query<std::vector<TopicDescription>>([](detail::Call& call, std::vector<TopicDescription>& result) {
    detail::query_metadata(call, std::nullopt, false, [&](const proto::MetadataResponse& reply) {
      for (const detail::TopicReply& topic : reply.topics) result.push_back(description_of(topic));
      std::ranges::sort(result, {}, &TopicDescription::name);
    });
  });
}

Expected<std::map<TopicPartition, std::vector<int32_t>>> Admin::list_offline_replicas() {
  using Offline = std::map<TopicPartition, std::vector<int32_t>>;
  return core_->query<Offline>([](detail::Call& call, Offline& result) {
    detail::query_metadata(call, std::nullopt, false, [&](const proto::MetadataResponse& reply) {
      for (const detail::TopicReply& topic : reply.topics) {
        for (const auto& partition : topic.partitions) {
          for (const proto::BrokerId broker : partition.offline_replicas) {
            result[{std::string(topic.name.value_or("")), partition.partition_index}].push_back(broker.value);
          }
        }
      }
    });
  });
}

Expected<TopicDescription> Admin::describe_topic(const std::string& name) {
  if (Error error = detail::check_name("topic name", name)) return error;
  return core_->query<TopicDescription>([&](detail::Call& call, TopicDescription& result) {
    detail::query_topic(call, name, false, [&](const detail::TopicReply& topic) { result = description_of(topic); });
  });
}

Expected<std::vector<TopicDescription>> Admin::describe_topics(const std::vector<std::string>& names) {
  using Topics = std::vector<TopicDescription>;
  for (const std::string& name : names) {
    if (Error error = detail::check_name("topic name", name)) return error;
  }
  return core_->query_many<Topics>([&](detail::Call& call, Topics& result) {
    detail::query_metadata(call, names, false, [&](const proto::MetadataResponse& reply) {
      Error failure;
      for (const detail::TopicReply& topic : reply.topics) {
        if (topic.error_code == 0) result.push_back(description_of(topic));
        const std::string context = "topic " + printable(topic.name.value_or(""));
        detail::keep_decisive(failure, detail::broker_error(topic.error_code, context));
      }
      std::ranges::sort(result, {}, &TopicDescription::name);
      if (failure) call.fail(failure);
    });
  });
}

Error Admin::create_topic(const NewTopic& topic) { return send_create_topic(*core_, topic, false); }

Error Admin::validate_create_topic(const NewTopic& topic) { return send_create_topic(*core_, topic, true); }

Error Admin::delete_topic(const std::string& name) {
  using Request = proto::DeleteTopicsRequest;
  if (Error error = detail::check_name("topic name", name)) return error;
  return core_->change([&](detail::Call& call) {
    auto write = [&](int16_t version, auto send) {
      Request::DeleteTopicState topic{.name = name};
      std::string_view view = name;
      Request request = version >= 6 ? Request{.topics = {&topic, 1}} : Request{.topic_names = {&view, 1}};
      request.timeout_ms = call.remaining_ms();
      send(request);
    };
    auto read = [&](const proto::DeleteTopicsResponse& reply, int16_t) {
      Error error = detail::only_result_error(reply.responses, "DeleteTopics", "deleting topic " + name);
      // A retry could delete a topic that has been created in the meantime. An earlier attempt whose response was lost
      // may be the reason why the topic is gone.
      if (error.code() == ErrorCode::kUnknownTopicOrPartition) {
        return call.finish(call.outcome_unknown() ? Error() : error);
      }
      if (error) call.fail(error);
    };
    call.request<Request, proto::DeleteTopicsResponse>(detail::kAnyBroker, Request::kMaxVersion, write, read);
  });
}

Error Admin::create_partitions(const std::string& topic, int32_t total) {
  return send_create_partitions(*core_, topic, total, false);
}

Error Admin::validate_create_partitions(const std::string& topic, int32_t total) {
  return send_create_partitions(*core_, topic, total, true);
}

Expected<std::map<TopicPartition, int64_t>> Admin::end_offsets(const std::vector<TopicPartition>& partitions) {
  return detail::list_offsets(core_->caller(), core_->timeout_ms(), partitions, detail::kLatestOffset, false);
}

Expected<std::map<TopicPartition, int64_t>> Admin::beginning_offsets(const std::vector<TopicPartition>& partitions) {
  return detail::list_offsets(core_->caller(), core_->timeout_ms(), partitions, detail::kEarliestOffset, false);
}

Expected<std::map<TopicPartition, int64_t>> Admin::offsets_for_time(const std::vector<TopicPartition>& partitions,
                                                                    int64_t timestamp_ms) {
  if (timestamp_ms < 0) return Error(ErrorCode::kInvalidArgument, "a timestamp must not be negative");
  detail::OffsetMap timestamps;
  for (const TopicPartition& partition : partitions) timestamps.emplace(partition, timestamp_ms);
  auto found = detail::list_offsets(core_->caller(), core_->timeout_ms(), std::move(timestamps), false);
  if (!found) return found.error();
  detail::OffsetMap result;
  for (const auto& [partition, record] : *found) result.emplace(partition, record.offset);
  return result;
}

}  // namespace pelton::client
