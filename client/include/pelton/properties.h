// The configuration of a client, with the property names of Apache Kafka's Java clients.
#pragma once

#include <functional>
#include <initializer_list>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "pelton/error.h"

namespace pelton::client {

// Names and values are checked when a client is created.
class Properties {
 public:
  using Map = std::map<std::string, std::string, std::less<>>;

  Properties() = default;
  Properties(std::initializer_list<Map::value_type> entries) : entries_(entries) {}
  // Reads a file in the format of java.util.Properties.
  static Expected<Properties> load(const std::string& path);

  Properties& set(std::string name, std::string value) {
    entries_.insert_or_assign(std::move(name), std::move(value));
    return *this;
  }
  [[nodiscard]] const Map& entries() const { return entries_; }

 private:
  Map entries_;
};

enum class LogLevel { kDebug, kInfo, kWarn, kError };

// Receives a client's log messages, on any of its threads. A client without a LogSink logs nothing.
using LogSink = std::function<void(LogLevel level, std::string_view message)>;

// Maps the metric names of the Java clients, such as "record-send-total", to their values.
using Metrics = std::map<std::string, double, std::less<>>;

}  // namespace pelton::client
