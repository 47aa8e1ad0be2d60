#include "broker/coordinator/group_type/group.h"

namespace pelton::broker::group {

std::string_view to_string(GroupType type) {
  switch (type) {
    case GroupType::kClassic:
      return "classic";
    case GroupType::kConsumer:
      return "consumer";
    case GroupType::kShare:
      return "share";
    case GroupType::kStreams:
      return "streams";
  }
  return "unknown";
}

}  // namespace pelton::broker::group
