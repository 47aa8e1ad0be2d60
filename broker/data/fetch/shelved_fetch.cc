#include "broker/data/fetch/shelved_fetch.h"

#include <algorithm>
#include <cstring>
#include <new>
#include <utility>

#include "broker/core/shard/broker_shard.h"
#include "broker/data/fetch/fetch_session.h"
#include "broker/network/net/connection.h"
#include "broker/network/net/connection_set.h"
#include "broker/replica/partition/partition_set.h"
#include "reactor/base/duration.h"

namespace pelton::broker {

ShelvedFetch::ShelvedFetch(BrokerShard& here, Request& request, const Wait& wait,
                           std::shared_ptr<FetchSession> session, bool incremental, Resume resume)
    : here_(here),
      connection_(Connection::of(request)),
      resume_(resume),
      session_(std::move(session)),
      wait_(wait.what),
      subscription_(wait.what.subscription),
      enough_bytes_(wait.enough_bytes),
      timer_(Timer::bind<&ShelvedFetch::expire>(this)),
      begun_ns_(request.times().begun),
      returned_ns_(request.times().returned),
      queue_ns_(static_cast<uint32_t>(std::min<uint64_t>(begun_ns_ - request.times().received, UINT32_MAX))),
      correlation_id_(request.correlation_id()),
      version_(request.version()),
      client_id_bytes_(static_cast<uint16_t>(request.client_id().size())),
      body_bytes_(static_cast<uint16_t>(request.body().size())),
      incremental_(incremental) {
  set_on_end_wait(this, [](void* self) { static_cast<ShelvedFetch*>(self)->unshelve(); });
  watch_.owner = this;
  watch_.moved = &ShelvedFetch::on_moved;
}

void ShelvedFetch::shelve(BrokerShard& here, Request& request, const Wait& wait,
                          std::shared_ptr<FetchSession> session, bool incremental, Resume resume) {
  std::string_view client = request.client_id();
  MutableBytes body = request.body();
  size_t bytes = sizeof(ShelvedFetch) + client.size() + body.size();
  void* place = ::operator new(bytes);
  auto* fetch = new (place) ShelvedFetch(here, request, wait, std::move(session), incremental, resume);
  if (!client.empty()) std::memcpy(fetch->bytes(), client.data(), client.size());
  std::memcpy(fetch->bytes() + client.size(), body.data(), body.size());
  fetch->connection_.set().memory().charge(fetch->charged_, bytes);
  fetch->connection_.put_in_place_of(request, *fetch);
  ++here.delayed_fetches;
  ++here.fetch_watches;
  here.shard.loop().timers().start(fetch->timer_, wait.deadline_ns);
  fetch->subscription_->watch(fetch->watch_, fetch->wait_.fetch_offset);
}

void ShelvedFetch::on_moved(PartitionWatch& told) {
  auto* fetch = static_cast<ShelvedFetch*>(told.owner);
  const FetchProgress progress = progress_of(fetch->wait_);
  if (progress.answer_now || progress.bytes >= fetch->enough_bytes_) return fetch->unshelve();
  fetch->subscription_->watch(told, fetch->wait_.fetch_offset);
}

// Many may be due at the same time.
void ShelvedFetch::expire() {
  enough_bytes_ = 0;
  here_.partitions->watch_turns().tell(watch_);
}

void ShelvedFetch::unshelve() {
  --here_.delayed_fetches;
  --here_.fetch_watches;
  connection_.set().memory().charge(charged_, 0);
  MutableBytes frame(bytes(), size_t{client_id_bytes_} + body_bytes_);
  proto::RequestHead head{.api_key = static_cast<int16_t>(proto::ApiKey::kFetch),
                          .api_version = version_,
                          .correlation_id = correlation_id_,
                          .client_id = as_text(Bytes(frame).first(client_id_bytes_)),
                          .body = frame.subspan(client_id_bytes_)};
  Request& request = connection_.take_up_again(*this, frame, head);
  request.times().received = begun_ns_ - queue_ns_;
  request.times().begun = begun_ns_;
  request.times().returned = returned_ns_;
  const uint64_t due_ns = std::min(here_.shard.loop().recent_ns(), timer_.deadline_ns() + TimerWheel::kTickNs);
  request.waits().add_intended(time_between(returned_ns_, due_ns));
  request.waits().offer({WaitCause::kShard}, time_between(due_ns, here_.shard.loop().recent_ns()));
  BrokerShard& here = here_;
  Resume resume = resume_;
  bool incremental = incremental_;
  std::shared_ptr<FetchSession> session = std::move(session_);
  this->~ShelvedFetch();
  ::operator delete(this);
  resume(here, request, std::move(session), incremental);
}

}  // namespace pelton::broker
