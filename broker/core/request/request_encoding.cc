// The part of Request that encodes a large response on the worker pool.
#include <cstddef>
#include <cstdint>
#include <map>

#include "broker/core/common/helper_turn.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "reactor/workers/helper_threads.h"

namespace pelton::broker {
namespace {

// A response of this size has at most about 5,000 rows, which a shard encodes in 0.3 ms.
constexpr size_t kMaxInlineResponseBytes = size_t{128} << 10;
constexpr size_t kMaxInlineRanges = 4096;

}  // namespace

// The worker thread owns the request's reply and log entry until the job has returned.
class Request::WorkerEncoding {
 public:
  WorkerEncoding(Request& request, const void* response, Encode how)
      : request_(request), response_(response), encode_(how) {}

  // The job counts as short, so that a response does not wait for long compression jobs.
  bool submit(BrokerShard& here) {
    HelperTurn turn = turn_of(request_.connection(), HelperTurn::kShortNs);
    if (request_.time_meter) turn.cpu_ns = &cpu_ns_;
    return here.helpers->submit(here.shard, job_, turn);
  }
  void count_error(int16_t error) { ++errors_[error]; }

 private:
  void work(HelperContext& /*context*/) { encode_(request_, response_); }

  void done(Shard& shard) {
    request_.encoding_ = nullptr;
    for (const auto& [error, count] : errors_)
      request_.here_->request_metrics.count_error(request_.api_key_, error, count);
    if (request_.time_meter) request_.time_meter->charge(shard.io().now_ns(), cpu_ns_);
    request_.finish();
  }

  Request& request_;
  const void* response_;
  Encode encode_;
  std::map<int16_t, uint64_t> errors_;
  uint64_t cpu_ns_ = 0;
  HelperJob job_ = HelperJob::bind<&WorkerEncoding::work, &WorkerEncoding::done>(this);
};

// External records count in a response's size, but they are not encoded.
size_t Request::inline_response_bytes() const {
  const size_t limit = here_->shard.loop().budget().inline_limit(kMaxInlineResponseBytes);
  return reply_.ranges().size() > kMaxInlineRanges ? 0 : limit + reply_.external_bytes();
}

// During shutdown the shard encodes the response itself, because jobs that still wait at the end are dropped.
void Request::encode_on_worker(const void* response, Encode how) {
  CHECK(phase_ == Phase::kRunning && encoding_ == nullptr, "a request is answered once");
  if (here_->helpers != nullptr && !here_->stopping) {
    encoding_ = &make_state<WorkerEncoding>(*this, response, how);
    begin_wait({WaitCause::kWorker});
    if (here_->shard.id() == home_) charge();
    if (encoding_->submit(*here_)) return;
    encoding_ = nullptr;
  }
  how(*this, response);
  finish();
}

void Request::count_error(int16_t error) {
  if (encoding_ != nullptr) return encoding_->count_error(error);
  here_->request_metrics.count_error(api_key_, error);
}

}  // namespace pelton::broker
