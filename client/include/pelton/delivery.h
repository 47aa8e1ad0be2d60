// The two ways in which a producer reports the outcome of a record: a callback and a future.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <new>
#include <string_view>
#include <type_traits>
#include <utility>

#include "pelton/error.h"

namespace pelton::client {

struct RecordMetadata {
  std::string_view topic;  // It is valid during the callback. In a future's result it is valid as long as the result.
  int32_t partition = -1;
  int64_t offset = -1;  // This is -1 after an error and with acks=0.
  int64_t timestamp = -1;
  // After an error, false means that the record is certainly not in the log, so sending it again cannot duplicate it.
  bool possibly_written = false;
  std::shared_ptr<const void> topic_owner{};  // In a future's result, it owns the bytes of `topic`.
};

namespace detail::produce {
class Receipts;
}

// Holds any callable that takes (const RecordMetadata&, const Error&). It can be moved but not copied. A callable of up
// to kInlineBytes is stored without an allocation. A null pointer or an empty std::function gives an empty callback.
class DeliveryCallback {
 public:
  static constexpr size_t kInlineBytes = 48;

  DeliveryCallback() = default;
  template <class F, class = std::enable_if_t<!std::is_same_v<std::decay_t<F>, DeliveryCallback> &&
                                              std::is_invocable_v<F&, const RecordMetadata&, const Error&>>>
  DeliveryCallback(F&& function) {  // NOLINT(google-explicit-constructor)
    using Stored = std::decay_t<F>;
    if (is_null(function)) return;
    if constexpr (sizeof(Stored) <= kInlineBytes && alignof(Stored) <= alignof(void*) &&
                  std::is_nothrow_move_constructible_v<Stored>) {
      store<Stored>(std::forward<F>(function));
    } else {
      auto boxed = [stored = std::make_unique<Stored>(std::forward<F>(function))](
                       const RecordMetadata& metadata, const Error& error) { (*stored)(metadata, error); };
      store<decltype(boxed)>(std::move(boxed));
    }
  }
  DeliveryCallback(DeliveryCallback&& other) noexcept { take(other); }
  DeliveryCallback& operator=(DeliveryCallback&& other) noexcept {
    if (this != &other) {
      reset();
      take(other);
    }
    return *this;
  }
  DeliveryCallback(const DeliveryCallback&) = delete;
  DeliveryCallback& operator=(const DeliveryCallback&) = delete;
  ~DeliveryCallback() { reset(); }

  explicit operator bool() const { return call_ != nullptr; }
  void operator()(const RecordMetadata& metadata, const Error& error) { call_(&storage_, metadata, error); }

 private:
  friend class detail::produce::Receipts;

  struct Storage {
    alignas(void*) unsigned char bytes[kInlineBytes];
  };

  template <class F>
  static bool is_null(const F& function) {
    if constexpr (std::is_pointer_v<F>) return function == nullptr;
    return false;
  }
  template <class Signature>
  static bool is_null(const std::function<Signature>& function) {
    return !function;
  }

  template <class Stored, class F>
  void store(F&& function) {
    new (&storage_) Stored(std::forward<F>(function));
    call_ = [](void* self, const RecordMetadata& metadata, const Error& error) {
      (*static_cast<Stored*>(self))(metadata, error);
    };
    if constexpr (!std::is_trivially_copyable_v<Stored>) {
      relocate_ = [](void* from, void* to) {
        if (to != nullptr) new (to) Stored(std::move(*static_cast<Stored*>(from)));
        static_cast<Stored*>(from)->~Stored();
      };
    }
  }
  void take(DeliveryCallback& other) {
    call_ = std::exchange(other.call_, nullptr);
    relocate_ = std::exchange(other.relocate_, nullptr);
    if (relocate_ != nullptr) {
      relocate_(&other.storage_, &storage_);
    } else {
      storage_ = other.storage_;
    }
  }
  void reset() {
    if (relocate_ != nullptr) std::exchange(relocate_, nullptr)(&storage_, nullptr);
    call_ = nullptr;
  }

  Storage storage_{};
  void (*call_)(void* self, const RecordMetadata& metadata, const Error& error) = nullptr;
  // Moves the callable to `to`, unless that is null, and destroys it. It is null for trivially copyable callables.
  void (*relocate_)(void* from, void* to) = nullptr;
};

namespace detail {
struct DeliveryState;
}

// The outcome of one record. Copies share it, any thread may use it, and it may outlive its producer.
// A future that has been moved from may only be destroyed or assigned to.
class DeliveryFuture {
 public:
  explicit DeliveryFuture(std::shared_ptr<detail::DeliveryState> state) : state_(std::move(state)) {}

  [[nodiscard]] bool ready() const;
  // Waits for the outcome and returns ready(). It does not wait inside a callback, or if the producer has no thread.
  [[nodiscard]] bool wait_for(std::chrono::milliseconds timeout) const;
  // Waits for the outcome. Where wait_for() would not wait, it returns kWouldBlock instead.
  Expected<RecordMetadata> get() const;
  // Returns RecordMetadata::possibly_written, which get() cannot return with an error. It is true until ready().
  [[nodiscard]] bool possibly_written() const;

 private:
  std::shared_ptr<detail::DeliveryState> state_;
};

}  // namespace pelton::client
