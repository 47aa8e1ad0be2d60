// OffsetObserver learns of every change of a log's offsets. Only a log whose invariants are checked has one.
#pragma once

namespace pelton::storage {

class OffsetObserver {
 public:
  virtual ~OffsetObserver() = default;
  virtual void on_offsets_changed() = 0;
};

// The base of a part that holds offsets.
class ObservedOffsets {
 public:
  void set_observer(OffsetObserver* observer) { observer_ = observer; }

 protected:
  template <class T>
  void assign(T& field, const T& value) {
    field = value;
    if (observer_ != nullptr) observer_->on_offsets_changed();
  }

 private:
  OffsetObserver* observer_ = nullptr;
};

}  // namespace pelton::storage
