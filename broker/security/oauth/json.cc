#include "broker/security/oauth/json.h"

#include <cstddef>
#include <set>
#include <utility>
#include <vector>

namespace pelton::broker::oauth {
namespace {

constexpr size_t kMaxJsonDepth = 32;

// A repeated name is rejected because two parsers could disagree about which value counts.
class StructureCheck final : public Json::json_sax_t {
 public:
  bool null() override { return true; }
  bool boolean(bool) override { return true; }
  bool number_integer(number_integer_t) override { return true; }
  bool number_unsigned(number_unsigned_t) override { return true; }
  bool number_float(number_float_t, const string_t&) override { return true; }
  bool string(string_t&) override { return true; }
  bool binary(binary_t&) override { return false; }
  bool start_object(size_t) override { return enter(); }
  bool key(string_t& name) override { return names_.back().insert(name).second; }
  bool end_object() override { return leave(); }
  bool start_array(size_t) override { return enter(); }
  bool end_array() override { return leave(); }
  bool parse_error(size_t, const std::string&, const Json::exception&) override { return false; }

 private:
  bool enter() {
    names_.emplace_back();
    return names_.size() <= kMaxJsonDepth;
  }
  bool leave() {
    names_.pop_back();
    return true;
  }

  std::vector<std::set<std::string>> names_;  // The member names of each open level.
};

}  // namespace

std::optional<Json> parse_json_object(std::string_view text) {
  // The library takes a NUL byte for the end of the text.
  if (text.contains('\0')) return std::nullopt;
  StructureCheck check;
  if (!Json::sax_parse(text, &check)) return std::nullopt;
  std::optional<Json> value(std::in_place, Json::parse(text, nullptr, /*allow_exceptions=*/false));
  if (!value->is_object()) return std::nullopt;
  return value;
}

const Json* find_member(const Json& object, std::string_view name) {
  auto found = object.find(name);
  return found == object.end() || found->is_null() ? nullptr : &*found;
}

const std::string* find_string(const Json& object, std::string_view name) {
  const Json* member = find_member(object, name);
  return member == nullptr ? nullptr : member->get_ptr<const std::string*>();
}

}  // namespace pelton::broker::oauth
