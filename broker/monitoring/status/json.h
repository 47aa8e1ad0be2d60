// Builds the JSON responses of the status page. They are valid for any bytes in a name.
#pragma once

#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <string_view>

#include "broker/monitoring/status/query.h"

namespace pelton::broker::status {

using Json = nlohmann::json;

// Returns a copy that is cut to 256 bytes and an ellipsis, so that clients cannot inflate a response.
std::string shortened(std::string_view name);

inline Json text_or_null(std::string_view text) { return text.empty() ? Json() : Json(shortened(text)); }

template <class T>
Json or_null(const std::optional<T>& value) {
  return value ? Json(*value) : Json();
}

// Bytes that are not UTF-8 become U+FFFD.
JsonResponse json_response(const Json& body, int status = 200);
JsonResponse error_response(int status, std::string_view message);
// Adds `items` and the cursor of the next page to `body`.
JsonResponse page_response(Json::array_t items, const std::optional<std::string>& next, Json body = Json::object());

}  // namespace pelton::broker::status
