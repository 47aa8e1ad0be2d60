// Runs the consumers and the admin client for the cases in tests/e2e/cases/library. It reads one command per line
// and prints one JSON value for each. A failed call prints {"error": NAME, "message": TEXT}.
//
// Partitions are written as TOPIC:NUMBER, and properties and offsets as NAME=VALUE.
#include <poll.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <ctime>
#include <functional>
#include <iostream>
#include <map>
#include <optional>
#include <sstream>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "pelton/admin.h"
#include "pelton/consumer.h"
#include "pelton/share_consumer.h"

namespace {

using namespace pelton::client;
using namespace std::chrono_literals;
using Words = std::vector<std::string>;
using Clock = std::chrono::steady_clock;

struct Json {
  std::string text;
};

// Each byte becomes the code point with the same number.
Json json(std::string_view bytes) {
  std::string text = "\"";
  for (unsigned char byte : bytes) {
    if (byte >= ' ' && byte <= '~' && byte != '"' && byte != '\\') {
      text += static_cast<char>(byte);
    } else {
      text += std::string("\\u00") + "0123456789abcdef"[byte >> 4] + "0123456789abcdef"[byte & 15];
    }
  }
  return {text + '"'};
}
Json json(const std::string& text) { return json(std::string_view(text)); }
Json json(const Json& value) { return value; }
Json json(int64_t number) { return {std::to_string(number)}; }
Json json(int32_t number) { return {std::to_string(number)}; }
Json json(double number) { return {std::to_string(number)}; }
Json json(const NullableBytes& bytes) { return bytes ? json(*bytes) : Json{"null"}; }
Json json(const TopicPartition& id) { return json(id.topic + ":" + std::to_string(id.partition)); }
Json json(const Header& header);
Json json(const OffsetAndTimestamp& found);
Json json(const PartitionInfo& info);
Json json(const CommittedOffset& commit);
Json json(const TopicDescription& topic);
Json json(const GroupListing& group);
Json json(const GroupMember& member);

template <class T>
Json json(const std::vector<T>& items) {
  std::string text;
  for (const T& item : items) text += (text.empty() ? "" : ",") + json(item).text;
  return {"[" + text + "]"};
}

template <class Key, class Value, class Less>
Json json(const std::map<Key, Value, Less>& items) {
  std::string text;
  for (const auto& [key, value] : items) text += (text.empty() ? "" : ",") + json(key).text + ":" + json(value).text;
  return {"{" + text + "}"};
}

template <class... Fields>
Json row(const Fields&... fields) {
  return json(std::vector<Json>{json(fields)...});
}

Json json(const Header& header) { return row(header.key, header.value); }
Json json(const PartitionInfo& info) { return row(info.partition, info.leader, info.replicas, info.in_sync_replicas); }
Json json(const OffsetAndTimestamp& found) { return row(found.offset, found.timestamp); }
Json json(const CommittedOffset& commit) { return row(commit.offset, commit.metadata); }
Json json(const TopicDescription& topic) { return row(topic.name, topic.id, topic.partitions); }
Json json(const GroupListing& group) { return row(group.id, group.state, group.type); }
Json json(const GroupMember& member) { return row(member.id, member.client_id, member.assignment); }
Json json(const GroupMetadata& member) {
  return row(member.group_id, member.member_id, member.member_epoch, NullableBytes(member.instance_id));
}
Json json(const GroupDescription& group) { return row(group.id, group.state, group.members); }

Json json(const Error& error) {
  if (!error) return {"null"};
  return json(
      std::map<std::string, Json>{{"error", json(to_string(error.code()))}, {"message", json(error.message())}});
}

template <class T>
Json json(const Expected<T>& result) {
  return result ? json(*result) : json(result.error());
}

std::pair<std::string, std::string> split(const std::string& word, char separator) {
  size_t at = word.find(separator);
  return {word.substr(0, at), word.substr(at + 1)};
}

TopicPartition partition_of(const std::string& word) {
  auto [topic, number] = split(word, ':');
  return {topic, std::stoi(number)};
}

Consumer::Partitions partitions_of(const Words& words) {
  Consumer::Partitions result;
  for (const std::string& word : words) result.push_back(partition_of(word));
  return result;
}

Consumer::Offsets numbers_of(const Words& words) {
  Consumer::Offsets result;
  for (const std::string& word : words) result[partition_of(word)] = std::stoll(split(word, '=').second);
  return result;
}

Consumer::Commits commits_of(const Words& words) {
  Consumer::Commits commits;
  for (const auto& [id, offset] : numbers_of(words)) commits[id] = {offset, "note"};
  return commits;
}

class Driver {
 public:
  Json run(const std::string& command, const Words& words) {
    if (command == "consumer") return open(consumer_, words);
    if (command == "admin") return open(admin_, words);
    if (command == "share") return open(share_, words);
    if (command.starts_with("on_")) return json(set_action(command.substr(3), words));
    if (command.starts_with("share.")) return run_share(*share_, command.substr(6), words);
    if (command.starts_with("admin.")) return run_admin(*admin_, command.substr(6), words);
    return run_consumer(*consumer_, command, words);
  }

 private:
  template <class Client>
  static Json open(std::optional<Client>& client, const Words& words) {
    Properties properties;
    for (const std::string& word : words) properties.set(split(word, '=').first, split(word, '=').second);
    client.reset();
    auto created = Client::create(properties, {[](LogLevel, std::string_view message) {
                                    std::fprintf(stderr, "%.*s\n", static_cast<int>(message.size()), message.data());
                                  }});
    if (created) client = std::move(*created);
    return json(created.error());
  }

  static Json run_admin(Admin& admin, const std::string& command, const Words& words) {
    if (command == "topics") return json(admin.list_topics());
    if (command == "describe") return json(admin.describe_topic(words.at(0)));
    if (command == "configs") return json(admin.topic_configs(words.at(0)));
    if (command == "delete") return json(admin.delete_topic(words.at(0)));
    if (command == "end_offsets") return json(admin.end_offsets(partitions_of(words)));
    if (command == "groups") return json(admin.list_groups());
    if (command == "group") return json(admin.describe_group(words.at(0)));
    if (command == "group_offsets") return json(admin.group_offsets(words.at(0)));
    if (command != "create") return json(Error(ErrorCode::kInvalidArgument, "unknown command " + command));
    NewTopic topic{words.at(0), std::stoi(words.at(1))};
    for (size_t i = 2; i < words.size(); ++i) topic.configs.insert(split(words[i], '='));
    return json(admin.create_topic(topic));
  }

  static Json run_share(ShareConsumer& consumer, const std::string& command, const Words& words) {
    if (command == "subscribe") return json(consumer.subscribe(words));
    if (command == "unsubscribe") return json(consumer.unsubscribe());
    if (command == "metrics") return json(consumer.metrics());
    if (command == "close") return json(consumer.close());
    if (command == "poll") return poll_share(consumer, std::stoi(words.at(0)));
    if (command == "acknowledge") {
      ShareRecord record;
      TopicPartition partition = partition_of(words.at(1));
      record.topic = partition.topic;
      record.partition = partition.partition;
      record.offset = std::stoll(words.at(2));
      return json(consumer.acknowledge(record, static_cast<AcknowledgeType>(std::stoi(words.at(0)))));
    }
    if (command != "commit") return json(Error(ErrorCode::kInvalidArgument, "unknown command " + command));
    auto results = consumer.commit();
    if (!results) return json(results.error());
    std::map<TopicPartition, std::string> names;
    for (const auto& [partition, error] : *results) names[partition] = to_string(error.code());
    return json(names);
  }

  static Json poll_share(ShareConsumer& consumer, int timeout_ms) {
    auto records = consumer.poll(std::chrono::milliseconds(timeout_ms));
    if (!records) return json(records.error());
    std::vector<Json> rows;
    for (const ShareRecord& record : *records) {
      rows.push_back(row(TopicPartition{std::string(record.topic), record.partition}, record.offset,
                         record.delivery_count, record.value));
    }
    return json(rows);
  }

  Json run_consumer(Consumer& consumer, const std::string& command, const Words& words) {
    if (command == "assign") return json(consumer.assign(partitions_of(words)));
    if (command == "subscribe") return json(consumer.subscribe(words, listener(consumer)));
    if (command == "subscribe_pattern") return json(consumer.subscribe_pattern(words.at(0), listener(consumer)));
    if (command == "unsubscribe") return json(consumer.unsubscribe());
    if (command == "subscription") return row(consumer.subscription().topics, consumer.subscription().pattern);
    if (command == "assignment") return json(consumer.assignment());
    if (command == "group_metadata") return json(consumer.group_metadata());
    if (command == "events") return json(std::exchange(events_, {}));
    if (command == "seek") return json(consumer.seek(partition_of(words.at(0)), std::stoll(words.at(1))));
    if (command == "seek_to_beginning") return json(consumer.seek_to_beginning(partitions_of(words)));
    if (command == "seek_to_end") return json(consumer.seek_to_end(partitions_of(words)));
    if (command == "pause") return json(consumer.pause(partitions_of(words)));
    if (command == "resume") return json(consumer.resume(partitions_of(words)));
    if (command == "position") return json(consumer.position(partition_of(words.at(0))));
    if (command == "committed") return json(consumer.committed(partitions_of(words)));
    if (command == "partitions_for") return json(consumer.partitions_for(words.at(0)));
    if (command == "beginning_offsets") return json(consumer.beginning_offsets(partitions_of(words)));
    if (command == "end_offsets") return json(consumer.end_offsets(partitions_of(words)));
    if (command == "offsets_for_times") return json(consumer.offsets_for_times(numbers_of(words)));
    if (command == "metrics") return json(consumer.metrics());
    if (command == "close") return json(consumer.close());
    if (command == "poll") return poll(consumer, std::stoi(words.at(0)));
    if (command == "commit_async") return json(commit_async(consumer, words));
    if (command == "store") return json(consumer.store_offsets(commits_of(words)));
    if (command == "store_held") return json(consumer.store_offset(held_[0]));
    if (command == "readable") return readable(consumer, std::stoi(words.at(0)));
    if (command == "statistics") return statistics(consumer, partition_of(words.at(0)));
    if (command == "held") return records_json(held_);
    if (command == "failed") return failed_ ? json(*failed_) : Json{"null"};
    if (command == "threads") return poll_in_threads(consumer, std::stoll(words.at(0)));
    if (command == "interrupt") return interrupt(consumer, words.at(0) == "close");
    if (command == "drain") return drain(consumer, std::stoll(words.at(0)));
    if (command != "commit") return json(Error(ErrorCode::kInvalidArgument, "unknown command " + command));
    if (words.empty()) return json(consumer.commit());
    return json(consumer.commit(commits_of(words)));
  }

  Error commit_async(Consumer& consumer, const Words& words) {
    auto callback = [this](const Error& error, const Consumer::Commits& offsets) {
      events_.push_back(row(std::string("committed"), offsets, to_string(error.code())));
    };
    return words.empty() ? consumer.commit_async(callback) : consumer.commit_async(commits_of(words), callback);
  }

  static Json readable(const Consumer& consumer, int timeout_ms) {
    pollfd watched{consumer.descriptor(), POLLIN, 0};
    return json(::poll(&watched, 1, timeout_ms));
  }

  static Json statistics(const Consumer& consumer, const TopicPartition& id) {
    PartitionStatistics of = consumer.statistics().partitions[id];
    return row(of.leader, of.fetch_broker, of.position, of.end_offset, of.lag);
  }

  // "on_revoked commit" makes that callback run the command "commit".
  Error set_action(const std::string& event, const Words& words) {
    actions_[event] = words;
    return {};
  }

  // Each callback records its name, its partitions and the result of its command.
  RebalanceListener listener(Consumer& consumer) {
    auto callback = [this, &consumer](const std::string& event) {
      return [this, &consumer, event](const Consumer::Partitions& partitions) {
        const Words& action = actions_[event];
        Json result{"null"};
        if (!action.empty()) result = run_consumer(consumer, action[0], Words(action.begin() + 1, action.end()));
        events_.push_back(row(event, partitions, result));
      };
    };
    return {callback("assigned"), callback("revoked"), callback("lost")};
  }

  static Json records_json(const ConsumerRecords& records) {
    std::vector<Json> rows;
    for (const ConsumerRecord& record : records) {
      rows.push_back(row(TopicPartition{std::string(record.topic), record.partition}, record.offset, record.key,
                         record.value, record.headers(), record.timestamp, int32_t{record.log_append_time}));
    }
    return json(rows);
  }

  // The first records of the process are kept, so that a case can check that they outlive their consumer.
  Json poll(Consumer& consumer, int timeout_ms) {
    auto records = consumer.poll(std::chrono::milliseconds(timeout_ms), failed_);
    if (!records) return json(records.error());
    if (held_.empty()) held_ = *records;
    return records_json(*records);
  }

  // Three threads poll while this one uses the other methods. It returns the count and the sum of the offsets.
  static Json poll_in_threads(Consumer& consumer, int64_t wanted) {
    std::atomic<int64_t> count{0}, sum{0}, errors{0};
    auto deadline = Clock::now() + 50s;
    auto running = [&] { return count < wanted && errors == 0 && Clock::now() < deadline; };
    std::vector<std::jthread> threads(3);
    for (std::jthread& thread : threads) {
      thread = std::jthread([&] {
        while (running()) {
          auto records = consumer.poll(20ms);
          if (!records) {
            ++errors;
            return;
          }
          for (const ConsumerRecord& record : *records) sum += record.value ? record.offset : 0;
          count += static_cast<int64_t>(records->size());
        }
      });
    }
    Consumer::Partitions all = consumer.assignment();
    for (size_t round = 0; running(); ++round) {
      const TopicPartition& one = all[round % all.size()];
      if (consumer.pause({one}) || !consumer.position(one) || consumer.commit() || consumer.resume({one}) ||
          consumer.assign(all) || consumer.metrics().empty()) {
        ++errors;
      }
      consumer.wakeup();
    }
    threads.clear();
    return row(count.load(), sum.load(), errors.load());
  }

  // Another thread ends a poll that would otherwise wait forever.
  static Json interrupt(Consumer& consumer, bool close) {
    std::jthread other([&] {
      std::this_thread::sleep_for(20ms);
      if (close) {
        static_cast<void>(consumer.close());
      } else {
        consumer.wakeup();
      }
    });
    auto records = consumer.poll(std::chrono::milliseconds::max());
    return records ? records_json(*records) : json(records.error());
  }

  // Returns the number of records and the process's CPU time in nanoseconds per record.
  static Json drain(Consumer& consumer, int64_t wanted) {
    std::clock_t start = std::clock();
    int64_t count = 0;
    while (count < wanted) {
      auto records = consumer.poll(50s);
      if (!records) return json(records.error());
      if (records->empty()) break;
      count += static_cast<int64_t>(records->size());
    }
    return row(count, static_cast<double>(std::clock() - start) * 1e9 / CLOCKS_PER_SEC / static_cast<double>(wanted));
  }

  // The destructor of the consumer runs a callback that uses these two.
  std::map<std::string, Words> actions_;
  std::vector<Json> events_;
  std::optional<Consumer> consumer_;
  std::optional<ShareConsumer> share_;
  std::optional<Admin> admin_;
  ConsumerRecords held_;
  std::optional<TopicPartition> failed_;
};

}  // namespace

int main() {
  Driver driver;
  for (std::string line; std::getline(std::cin, line);) {
    std::istringstream in(line);
    std::string command;
    in >> command;
    Words words;
    for (std::string word; in >> word;) words.push_back(word);
    std::cout << driver.run(command, words).text << '\n' << std::flush;
  }
}
