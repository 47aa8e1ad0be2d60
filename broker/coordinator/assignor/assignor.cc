#include "broker/coordinator/assignor/assignor.h"

#include "broker/coordinator/assignor/ownership.h"

namespace pelton::broker::assignor {

std::optional<Kind> find_kind(std::string_view name) {
  for (Kind kind : {Kind::kUniform, Kind::kRange}) {
    if (name == name_of(kind)) return kind;
  }
  return std::nullopt;
}

std::string_view name_of(Kind kind) { return kind == Kind::kUniform ? "uniform" : "range"; }

std::vector<SharedAssignment> assign(Kind kind, const Input& input) {
  Ownership ownership(input);
  if (kind == Kind::kUniform) {
    assign_uniform(input, ownership);
  } else {
    assign_range(input, ownership);
  }
  return ownership.build_targets();
}

}  // namespace pelton::broker::assignor
