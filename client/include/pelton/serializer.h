// TypedProducer: a producer for keys and values of any type, and serializers that match those of the Java client.
#pragma once

#include <cmath>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <exception>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "pelton/delivery.h"
#include "pelton/error.h"
#include "pelton/producer.h"
#include "pelton/properties.h"
#include "pelton/types.h"

namespace pelton::client {

// Appends the bytes of `value` to `out`, which is empty. It runs inside send(), possibly on several threads at once. A
// returned error or an exception fails the record with kSerialization.
template <class T>
using Serializer = std::function<Error(std::string_view topic, const T& value, std::string& out)>;

// Writes the bytes of a string, like Java's StringSerializer for UTF-8 text and its ByteArraySerializer.
struct StringSerializer {
  Error operator()(std::string_view /*topic*/, std::string_view value, std::string& out) const {
    out.append(value);
    return {};
  }
};

// Writes an integer in big-endian order. With int16_t, int32_t and int64_t it matches Java's ShortSerializer,
// IntegerSerializer and LongSerializer.
struct IntegerSerializer {
  template <class T, class = std::enable_if_t<std::is_integral_v<T>>>
  Error operator()(std::string_view /*topic*/, T value, std::string& out) const {
    for (size_t i = sizeof(T); i-- > 0;) out.push_back(static_cast<char>(static_cast<uint64_t>(value) >> (8 * i)));
    return {};
  }
};

// Writes IEEE 754 bits in big-endian order. Like Java's DoubleSerializer, it writes the same bits for every NaN.
struct DoubleSerializer {
  Error operator()(std::string_view topic, double value, std::string& out) const {
    uint64_t bits = 0x7ff8000000000000;
    if (!std::isnan(value)) std::memcpy(&bits, &value, sizeof bits);
    return IntegerSerializer()(topic, bits, out);
  }
};

// A key or value of std::nullopt is sent as Kafka's null, without a call of the serializer.
template <class K, class V>
struct TypedRecord {
  std::string_view topic;
  std::optional<K> key{};
  std::optional<V> value{};
  std::vector<Header> headers{};
  std::optional<int32_t> partition{};
  std::optional<int64_t> timestamp{};
};

template <class K, class V>
class TypedProducer {
 public:
  static Expected<TypedProducer> create(const Properties& properties, Serializer<K> key_serializer,
                                        Serializer<V> value_serializer, ProducerOptions options = {}) {
    if (!key_serializer || !value_serializer) return Error(ErrorCode::kInvalidArgument, "A serializer is empty");
    Expected<Producer> producer = Producer::create(properties, std::move(options));
    if (!producer) return producer.error();
    return TypedProducer(*std::move(producer), std::move(key_serializer), std::move(value_serializer));
  }

  // These serialize the record and then behave like Producer's methods, so interceptors and the partitioner see bytes.
  Error send(const TypedRecord<K, V>& record, DeliveryCallback callback) {
    Serialized bytes;
    if (Error error = serialize(record, bytes)) return producer_.reject(bytes.record, error, std::move(callback));
    return producer_.send(bytes.record, std::move(callback));
  }
  DeliveryFuture send(const TypedRecord<K, V>& record) {
    Serialized bytes;
    if (Error error = serialize(record, bytes)) return producer_.reject(bytes.record, error);
    return producer_.send(bytes.record);
  }
  [[nodiscard]] Error try_send(const TypedRecord<K, V>& record, DeliveryCallback&& callback) {
    Serialized bytes;
    if (Error error = serialize(record, bytes)) return error;
    return producer_.try_send(bytes.record, std::move(callback));
  }

  // Gives access to flush(), close(), metrics() and the other methods that do not depend on the types.
  Producer& producer() { return producer_; }

 private:
  struct Serialized {
    std::string key;
    std::string value;
    ProducerRecord record;
  };

  TypedProducer(Producer producer, Serializer<K> key_serializer, Serializer<V> value_serializer)
      : key_serializer_(std::move(key_serializer)),
        value_serializer_(std::move(value_serializer)),
        producer_(std::move(producer)) {}

  Error serialize(const TypedRecord<K, V>& record, Serialized& out) const {
    out.record = {record.topic, std::nullopt, std::nullopt, record.headers, record.partition, record.timestamp};
    if (record.key) {
      if (Error error = run(key_serializer_, "key", record.topic, *record.key, out.key)) return error;
      out.record.key = out.key;
    }
    if (record.value) {
      if (Error error = run(value_serializer_, "value", record.topic, *record.value, out.value)) return error;
      out.record.value = out.value;
    }
    return {};
  }

  template <class T>
  static Error run(const Serializer<T>& serializer, const char* field, std::string_view topic, const T& value,
                   std::string& out) {
    std::string reason = "an exception";
    try {
      Error error = serializer(topic, value, out);
      if (!error) return {};
      reason = error.message();
    } catch (const std::exception& exception) {
      reason = exception.what();
    } catch (...) {  // NOLINT(bugprone-empty-catch): the default reason applies.
    }
    return {ErrorCode::kSerialization, "The " + std::string(field) + " could not be serialized: " + reason};
  }

  Serializer<K> key_serializer_;
  Serializer<V> value_serializer_;
  Producer producer_;  // It is destroyed first, because its last callbacks may still call send().
};

}  // namespace pelton::client
