// job_client create|write|read: the client library's part in the client matrix. tests/support/library.py translates
// the jobs. A record is a line of words: partition, timestamp, key, value, and a name and a value for each header.
// Bytes are "x" followed by hexadecimal digits, and null is "-".
#include <chrono>
#include <cstdint>
#include <deque>
#include <iostream>
#include <sstream>
#include <string>
#include <string_view>

#include "pelton/admin.h"
#include "pelton/consumer.h"
#include "pelton/producer.h"
#include "tests/client/producer/arguments.h"

namespace pelton::client::test {
namespace {

std::string encode(const NullableBytes& bytes) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  if (!bytes) return "-";
  std::string word = "x";
  for (char byte : *bytes) {
    word += kDigits[static_cast<uint8_t>(byte) >> 4];
    word += kDigits[static_cast<uint8_t>(byte) & 15];
  }
  return word;
}

NullableBytes decode(const std::string& word, std::deque<std::string>& storage) {
  if (word == "-") return std::nullopt;
  std::string& bytes = storage.emplace_back();
  for (size_t i = 1; i < word.size(); i += 2) bytes += static_cast<char>(std::stoi(word.substr(i, 2), nullptr, 16));
  return bytes;
}

void create_topic(const Arguments& arguments) {
  Admin admin = value_of(Admin::create(arguments.properties(), {log_to_stderr}));
  require_success(
      admin.create_topic({arguments.text("topic"), static_cast<int32_t>(arguments.number("partitions", 1)), 1}));
}

// Sends the records on standard input, and prints how many were acknowledged.
void write_records(const Arguments& arguments) {
  int64_t acknowledged = 0;
  ProducerOptions options;
  options.log = log_to_stderr;
  Producer producer = value_of(Producer::create(arguments.properties(), options));
  for (std::string line; std::getline(std::cin, line);) {
    std::istringstream words(line);
    std::deque<std::string> storage;
    std::string key;
    std::string value;
    ProducerRecord record;
    record.topic = arguments.text("topic");
    words >> record.partition.emplace() >> record.timestamp.emplace() >> key >> value;
    record.key = decode(key, storage);
    record.value = decode(value, storage);
    while (words >> key >> value) record.headers.push_back({*decode(key, storage), decode(value, storage)});
    producer.send(record, [&acknowledged](const RecordMetadata&, const Error& error) {
      require_success(error);
      ++acknowledged;
    });
  }
  require_success(producer.close());
  std::cout << acknowledged << '\n';
}

void print(const ConsumerRecord& record) {
  std::cout << record.topic << ' ' << record.offset << ' ' << record.partition << ' ' << record.timestamp << ' '
            << encode(record.key) << ' ' << encode(record.value);
  for (const Header& header : record.headers()) std::cout << ' ' << encode(header.key) << ' ' << encode(header.value);
  std::cout << '\n';
}

// Assigns all partitions of the topics on standard input, and starts at the group's committed offsets. It prints
// --count records, each after its topic and offset, and commits exactly those. With --extra-ms it then also prints any
// further records that arrive in that time.
void read_records(const Arguments& arguments) {
  Consumer consumer = value_of(Consumer::create(arguments.properties(), {log_to_stderr}));
  Consumer::Partitions partitions;
  for (std::string topic; std::cin >> topic;)
    for (const PartitionInfo& info : value_of(consumer.partitions_for(topic)))
      partitions.push_back({topic, info.partition});
  require_success(consumer.assign(partitions));

  int64_t extra_ms = arguments.number("extra-ms", 0);
  Consumer::Commits commits;
  for (int64_t left = arguments.number("count", 0); left > 0;) {
    for (const ConsumerRecord& record : value_of(consumer.poll(std::chrono::seconds(1)))) {
      if (left-- > 0) commits[{std::string(record.topic), record.partition}].offset = record.offset + 1;
      if (left >= 0 || extra_ms > 0) print(record);
    }
    std::cout.flush();
  }
  require_success(consumer.commit(commits));
  if (extra_ms > 0)
    for (const ConsumerRecord& record : value_of(consumer.poll(std::chrono::milliseconds(extra_ms)))) print(record);
  require_success(consumer.close());
}

}  // namespace
}  // namespace pelton::client::test

int main(int count, char** words) {
  using namespace pelton::client::test;
  Arguments arguments(count, words);
  if (arguments.mode() == "create") {
    create_topic(arguments);
  } else if (arguments.mode() == "write") {
    write_records(arguments);
  } else {
    require(arguments.mode() == "read", "unknown mode " + arguments.mode());
    read_records(arguments);
  }
  return 0;
}
