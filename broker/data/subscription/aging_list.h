// An AgingList holds objects until they are between one and two intervals old, without a time stamp in each.
//
// Its user calls age() once in each interval. An object leaves the list by unlinking itself.
#pragma once

#include "reactor/base/intrusive_list.h"

namespace pelton::broker {

template <class T, class Tag>
class AgingList {
 public:
  void add(T& object) { recent_.push_back(object); }

  // Returns whether objects remain that have not expired.
  bool age() {
    expired_.splice(expired_.end(), aging_);
    aging_.swap(recent_);
    return !aging_.empty();
  }

  // Both return null if there is none.
  T* expired() { return expired_.empty() ? nullptr : &expired_.front(); }
  T* oldest() {
    for (auto* list : {&expired_, &aging_, &recent_})
      if (!list->empty()) return &list->front();
    return nullptr;
  }

 private:
  IntrusiveList<T, Tag> recent_;
  IntrusiveList<T, Tag> aging_;
  IntrusiveList<T, Tag> expired_;
};

}  // namespace pelton::broker
