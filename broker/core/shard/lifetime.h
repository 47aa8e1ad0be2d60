// Lifetime is a member of an object that can end before its callbacks have run.
//
// It is no lock: the object must end on the shard that runs the callbacks, or after the event loops have stopped.
#pragma once

#include <memory>
#include <utility>

namespace pelton::broker {

class Lifetime {
 public:
  Lifetime() = default;
  Lifetime(const Lifetime&) = delete;
  Lifetime& operator=(const Lifetime&) = delete;

  // Returns a callback that does nothing once this object has been ended or destroyed.
  template <class Callback>
  [[nodiscard]] auto guard(Callback callback) const {
    return [callback = std::move(callback), token = std::weak_ptr(token_)](auto&&... results) mutable -> void {
      if (!token.expired()) callback(std::forward<decltype(results)>(results)...);
    };
  }
  void end() { token_.reset(); }
  [[nodiscard]] bool ended() const { return token_ == nullptr; }

 private:
  std::shared_ptr<bool> token_ = std::make_shared<bool>();
};

}  // namespace pelton::broker
