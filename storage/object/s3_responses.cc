#include "storage/object/s3_responses.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <ctime>
#include <nlohmann/json.hpp>
#include <pugixml.hpp>
#include <sstream>
#include <utility>

#include "reactor/base/trim.h"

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

std::string xml_text(std::string_view body, const std::string& path) {
  pugi::xml_document document;
  if (!document.load_buffer(body.data(), body.size())) return {};
  pugi::xml_node wrapper = document.child("ErrorResponse");  // Only STS has this element.
  return (wrapper.empty() ? document.root() : wrapper).first_element_by_path(path.c_str()).child_value();
}

// Returns an element of an error document if it is a short word, which is safe to show.
std::string error_word(std::string_view body, const std::string& name) {
  std::string word = xml_text(body, "Error/" + name);
  return word.size() <= 64 && uri_encode(word) == word ? word : "";
}

// Credential endpoints respond with JSON, and proxies with HTML or plain text. The other parts of an error document
// quote the signed request, so they are never shown.
std::string server_reason(std::string_view body) {
  constexpr size_t kMaxErrorBytes = 64 << 10;
  constexpr std::string_view kTitle = "<title>";
  body = trim(body.substr(0, kMaxErrorBytes));
  if (body.starts_with('{')) {
    const auto json = nlohmann::json::parse(body, nullptr, false);
    const auto member = json.find(json.contains("message") ? "message" : "Message");
    return member != json.end() && member->is_string() ? member->get<std::string>() : "";
  }
  if (body.contains(kTitle)) {
    body.remove_prefix(body.find(kTitle) + kTitle.size());
    return std::string(body.substr(0, body.find('<')));
  }
  return body.contains('<') ? xml_text(body, "Error/Message") : std::string(body.substr(0, body.find('\n')));
}

}  // namespace

std::string hide_secrets(std::string_view text, const std::vector<std::string>& secrets) {
  constexpr size_t kMaxShownBytes = 600;
  constexpr size_t kRevealingBytes = 12;
  std::vector<std::string> forms = secrets;
  for (const std::string& secret : secrets) forms.push_back(uri_encode(secret));
  std::string shown;
  size_t hidden_end = 0;
  for (size_t at = 0; at < std::min(text.size(), kMaxShownBytes); ++at) {
    const bool continues = at < hidden_end;
    for (const std::string& form : forms) {
      const size_t size = std::min(form.size(), kRevealingBytes);
      if (at + size <= text.size() && form.contains(text.substr(at, size)))
        hidden_end = std::max(hidden_end, at + size);
    }
    if (!continues) shown += at < hidden_end ? std::string_view("[hidden]") : text.substr(at, 1);
  }
  return shown;
}

std::string s3_error_code(std::string_view body) { return error_word(body, "Code"); }

StoreError s3_error(const HttpReply& reply, const std::vector<std::string>& secrets) {
  using enum StoreError::Kind;
  // InvalidIdentityToken can be temporary, and the next attempt reads the token file again.
  constexpr std::array kTransientCodes = {
      "BadDigest",        "IDPCommunicationError", "IncompleteBody", "InvalidIdentityToken",
      "OperationAborted", "RequestTimeout",        "SlowDown",       "Throttling"};
  std::string code = s3_error_code(reply.body);
  long status = reply.status;
  std::string message = fmt::format("HTTP status {}{}{}", status, code.empty() ? "" : " ", code);
  if (std::string reason = hide_secrets(trim(server_reason(reply.body)), secrets); !reason.empty())
    message += fmt::format(" ({})", reason);
  // Any other 404 is about the bucket or comes from a proxy, and says nothing about the object.
  if (status == 404 && code == "NoSuchKey") return {kNotFound, "no such object"};
  if (status == 416) return {kDamaged, "the object is shorter than expected"};
  if (reply.succeeded() || (status >= 500 && status != 501) || status == 408 || status == 429 ||
      std::ranges::count(kTransientCodes, code) > 0)
    return {kUnavailable, message};
  std::string region = reply.bucket_region.empty() ? error_word(reply.body, "Region") : reply.bucket_region;
  if (status <= 400 && !region.empty()) message += "; the bucket is in the region " + region;
  if (code == "AuthorizationHeaderMalformed") message += "; check rsm.config.storage.s3.region";
  if (code == "SignatureDoesNotMatch") message += "; check the secret access key";
  if (status / 100 == 3) message += "; redirects are not followed, so check the endpoint and the region";
  if (status == 407) message += "; check the user and password in pelton.remote.proxy.url";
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

std::string parse_upload_id(std::string_view body) {
  constexpr size_t kMaxIdBytes = 2'048;
  std::string id = xml_text(body, "InitiateMultipartUploadResult/UploadId");
  return id.size() <= kMaxIdBytes ? id : "";
}

std::string completion_document(const std::vector<std::string>& etags) {
  pugi::xml_document document;
  pugi::xml_node root = document.append_child("CompleteMultipartUpload");
  root.append_attribute("xmlns") = "http://s3.amazonaws.com/doc/2006-03-01/";
  for (size_t i = 0; i < etags.size(); ++i) {
    pugi::xml_node part = root.append_child("Part");
    part.append_child("PartNumber").text() = i + 1;
    part.append_child("ETag").text() = etags[i].c_str();
  }
  std::ostringstream text;
  root.print(text, "", pugi::format_raw);
  return text.str();
}

bool confirms_completion(std::string_view body) {
  pugi::xml_document document;
  return document.load_buffer(body.data(), body.size()) && !document.child("CompleteMultipartUploadResult").empty();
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
  if (!keys.complete() || !expires_ms) return std::nullopt;
  return TemporaryCredentials{std::move(keys), *expires_ms};
}

}  // namespace pelton::storage
