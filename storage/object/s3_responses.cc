#include "storage/object/s3_responses.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <ctime>
#include <nlohmann/json.hpp>
#include <pugixml.hpp>
#include <utility>

namespace pelton::storage {
namespace {

// Parses an ISO 8601 time in UTC, and ignores fractions of a second.
std::optional<int64_t> parse_utc_ms(const std::string& text) {
  std::tm parts{};
  if (::strptime(text.c_str(), "%Y-%m-%dT%H:%M:%S", &parts) == nullptr) return std::nullopt;
  return ::timegm(&parts) * 1'000;
}

std::optional<uint64_t> parse_byte_count(std::string_view text) {
  uint64_t count = 0;
  auto [end, error] = std::from_chars(text.begin(), text.end(), count);
  return error == std::errc() && end == text.end() ? std::optional(count) : std::nullopt;
}

// Returns an element of an error document if it is a short word, which is safe to show.
std::string error_word(std::string_view body, const char* name) {
  pugi::xml_document document;
  if (!document.load_buffer(body.data(), body.size())) return {};
  pugi::xml_node wrapper = document.child("ErrorResponse");  // Only STS has this element.
  std::string word = (wrapper.empty() ? document.root() : wrapper).child("Error").child_value(name);
  return word.size() <= 64 && uri_encode(word) == word ? word : "";
}

}  // namespace

std::string s3_error_code(std::string_view body) { return error_word(body, "Code"); }

StoreError s3_error(const HttpReply& reply) {
  using enum StoreError::Kind;
  // InvalidIdentityToken can be temporary, and the next attempt reads the token file again.
  constexpr std::array kTransientCodes = {
      "BadDigest",        "IDPCommunicationError", "IncompleteBody", "InvalidIdentityToken",
      "OperationAborted", "RequestTimeout",        "SlowDown",       "Throttling"};
  std::string code = s3_error_code(reply.body);
  long status = reply.status;
  std::string message = fmt::format("HTTP status {}{}{}", status, code.empty() ? "" : " ", code);
  // Any other 404 is about the bucket or comes from a proxy, and says nothing about the object.
  if (status == 404 && code == "NoSuchKey") return {kNotFound, "no such object"};
  if (status == 416) return {kDamaged, "the object is shorter than expected"};
  if ((status >= 500 && status != 501) || status == 408 || status == 429 ||
      std::ranges::count(kTransientCodes, code) > 0)
    return {kUnavailable, message};
  std::string region = reply.bucket_region.empty() ? error_word(reply.body, "Region") : reply.bucket_region;
  if (status <= 400 && !region.empty()) message += "; the bucket is in the region " + region;
  if (code == "AuthorizationHeaderMalformed") message += "; check rsm.config.storage.s3.region";
  if (code == "SignatureDoesNotMatch") message += "; check the secret access key";
  if (status / 100 == 3) message += "; redirects are not followed, so check the endpoint and the region";
  if (code == "RequestTimeTooSkewed") message += "; correct the clock of this machine";
  return {kRefused, message};
}

StoreResult<void> check_content_range(const HttpReply& reply, ObjectRange range) {
  using enum StoreError::Kind;
  // A server may respond with 200 if the range covers the whole object.
  if (reply.status == 200 && range.position == 0) return {};
  if (reply.status != 206) return store_failure(kRefused, "the server ignores the Range header");
  std::string_view text = reply.content_range;
  uint64_t end = range.position + range.length;
  if (text.starts_with(fmt::format("bytes {}-{}/", range.position, end - 1))) return {};
  if (auto size = parse_byte_count(text.substr(text.find('/') + 1)); size && *size < end)
    return store_failure(kDamaged, fmt::format("the object has the unexpected size {}", *size));
  return store_failure(kUnavailable, "the server responded with another range");
}

std::optional<ObjectPage> parse_object_page(std::string_view body, std::string_view prefix) {
  pugi::xml_document document;
  if (!document.load_buffer(body.data(), body.size())) return std::nullopt;
  pugi::xml_node result = document.child("ListBucketResult");
  ObjectPage page;
  if (std::string_view(result.child_value("IsTruncated")) != "false") {
    page.next_token = result.child_value("NextContinuationToken");
    if (page.next_token.empty()) return std::nullopt;
  }
  for (pugi::xml_node entry : result.children("Contents")) {
    std::string key = entry.child_value("Key");
    auto size = parse_byte_count(entry.child_value("Size"));
    auto modified_ms = parse_utc_ms(entry.child_value("LastModified"));
    if (!size || !modified_ms || !key.starts_with(prefix)) return std::nullopt;
    // Consoles and gateways to file systems list their folders as objects.
    if (!key.empty() && !key.ends_with('/')) page.objects.push_back({std::move(key), *size, *modified_ms});
  }
  std::ranges::sort(page.objects, {}, &ObjectInfo::key);
  return page;
}

std::optional<TemporaryCredentials> parse_temporary_credentials(std::string_view body) {
  pugi::xml_document document;
  pugi::xml_node xml;
  if (document.load_buffer(body.data(), body.size()))
    xml = document.document_element().first_element_by_path("AssumeRoleWithWebIdentityResult/Credentials");
  const auto json = nlohmann::json::parse(body, nullptr, false);
  auto field = [&](const char* name) -> std::string {
    auto member = json.find(name);
    return member != json.end() && member->is_string() ? member->get<std::string>() : xml.child_value(name);
  };
  S3Credentials keys{field("AccessKeyId"), field("SecretAccessKey"), field(xml.empty() ? "Token" : "SessionToken")};
  auto expires_ms = parse_utc_ms(field("Expiration"));
  if (keys.access_key.empty() || keys.secret_key.empty() || !expires_ms) return std::nullopt;
  return TemporaryCredentials{std::move(keys), *expires_ms};
}

}  // namespace pelton::storage
