// RequestPool keeps a shard's Request objects for reuse, and frees the memory of large ones as deferred work.
//
// It belongs to the home shard of its requests.
//
// A request is large if its arena exceeds 1 MiB.
#pragma once

#include <deque>
#include <memory>
#include <vector>

#include "broker/core/request/request.h"
#include "reactor/core/shard.h"
#include "reactor/core/work_budget.h"

namespace pelton::broker {

class RequestPool {
 public:
  RequestPool(Shard& shard, RequestMemory& memory) : shard_(shard), memory_(memory) {}
  RequestPool(const RequestPool&) = delete;
  RequestPool& operator=(const RequestPool&) = delete;
  ~RequestPool() { stop_deferring(); }

  Request& take();
  // Ends a request that take() has returned.
  void give_back(Request& request);
  // Frees all memory at once from now on. Shutdown calls it, because a request's states may pin segments.
  void stop_deferring();

 private:
  void free_some();
  void keep(std::unique_ptr<Request> request);

  Shard& shard_;
  RequestMemory& memory_;
  std::vector<std::unique_ptr<Request>> free_;
  std::deque<std::unique_ptr<Request>> ended_;  // Their memory has not been freed yet.
  DeferredWork freeing_ = DeferredWork::bind<&RequestPool::free_some>(this);
  bool defers_ = true;
};

}  // namespace pelton::broker
