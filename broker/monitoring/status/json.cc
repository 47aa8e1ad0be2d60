#include "broker/monitoring/status/json.h"

#include <utility>

namespace pelton::broker::status {

std::string shortened(std::string_view name) {
  size_t size = NameKey::kMaxPrefixBytes;
  if (name.size() <= size) return std::string(name);
  // A UTF-8 character has at most three continuation bytes, and the cut does not separate them from it.
  for (int step = 0; step < 3 && (static_cast<uint8_t>(name[size]) & 0xc0) == 0x80; ++step) --size;
  return std::string(name.substr(0, size)) + "…";
}

// The output is ASCII, so a terminal that shows it receives no control characters of Unicode.
JsonResponse json_response(const Json& body, int status) {
  return {status, body.dump(-1, ' ', true, Json::error_handler_t::replace) + "\n"};
}

JsonResponse error_response(int status, std::string_view message) {
  return json_response({{"error", message}}, status);
}

JsonResponse page_response(Json::array_t items, const std::optional<std::string>& next, Json body) {
  body["items"] = std::move(items);
  body["next"] = or_null(next);
  return json_response(body);
}

}  // namespace pelton::broker::status
