#include "broker/coordinator/runtime/state_machine.h"

#include <utility>

namespace pelton::broker::coordinator {
namespace {

// It owns itself until the runtime calls it, which happens exactly once.
class CallbackContinuation final : public Continuation {
 public:
  explicit CallbackContinuation(ErrorCallback callback) : callback_(std::move(callback)) {}

  void done(proto::ErrorCode error) override {
    std::unique_ptr<CallbackContinuation> self(this);
    callback_(error);
  }

 private:
  ErrorCallback callback_;
};

}  // namespace

Continuation& continue_with(ErrorCallback callback) { return *new CallbackContinuation(std::move(callback)); }

}  // namespace pelton::broker::coordinator
