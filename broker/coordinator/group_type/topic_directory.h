// What a group coordinator needs to know about the cluster's topics.
#pragma once

#include <memory>
#include <string_view>

#include "broker/core/metadata/snapshot.h"
#include "reactor/base/uuid.h"

namespace pelton::broker::group {

class TopicDirectory {
 public:
  // Returns false if an offset that was committed for this topic is obsolete. `id` may be zero.
  virtual bool exists(std::string_view name, Uuid id) const = 0;
  // Returns the shard's current catalog, which is never null.
  virtual const std::shared_ptr<const CatalogSnapshot>& catalog() const = 0;

 protected:
  ~TopicDirectory() = default;
};

}  // namespace pelton::broker::group
