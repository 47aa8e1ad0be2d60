#include "broker/monitoring/http/http_message.h"

#include <algorithm>
#include <cstdint>

#include <fmt/format.h>

#include "broker/core/common/ascii.h"
#include "broker/monitoring/http/query_string.h"

namespace pelton::broker {
namespace {

const char* reason(int status) {
  switch (status) {
    case 200: return "OK";
    case 400: return "Bad Request";
    case 403: return "Forbidden";
    case 404: return "Not Found";
    case 405: return "Method Not Allowed";
    case 411: return "Length Required";
    case 413: return "Content Too Large";
    case 431: return "Request Header Fields Too Large";
    case 503: return "Service Unavailable";
  }
  return "";
}

// Takes the next line off `text`, without its end: a line feed, alone too (RFC 9112, 2.2). Nothing while it is not
// whole.
std::optional<std::string_view> take_line(std::string_view& text) {
  size_t end = text.find('\n');
  if (end == std::string_view::npos) return std::nullopt;
  std::string_view line = text.substr(0, end);
  text.remove_prefix(end + 1);
  if (line.ends_with('\r')) line.remove_suffix(1);
  return line;
}

// Returns the trimmed value if the line is a field with this name.
std::optional<std::string_view> field_value(std::string_view line, std::string_view name) {
  const size_t colon = line.find(':');
  if (colon == std::string_view::npos || !equals_ignoring_case(line.substr(0, colon), name)) {
    return std::nullopt;
  }
  std::string_view value = line.substr(colon + 1);
  value.remove_prefix(std::min(value.find_first_not_of(" \t"), value.size()));
  return value.substr(0, value.find_last_not_of(" \t") + 1);
}

void read_fields(std::string_view text, HttpRequest& request) {
  int hosts = 0;
  for (auto line = take_line(text); line && !line->empty(); line = take_line(text)) {
    if (const auto host = field_value(*line, "host")) request.host = ++hosts == 1 ? *host : std::string_view();
    if (const auto accept = field_value(*line, "accept")) request.accepts_html |= accept->contains("text/html");
    if (const auto origin = field_value(*line, "origin")) request.origin = request.origin ? "" : *origin;
    if (const auto authorization = field_value(*line, "authorization")) request.authorization = *authorization;
    if (const auto length = field_value(*line, "content-length")) {
      request.content_length = parse_unsigned(*length).value_or(SIZE_MAX);
    }
  }
  if (request.post) request.body = text.substr(0, request.content_length.value_or(0));
}

bool is_sound_field(std::string_view line) {
  size_t colon = line.find(':');
  if (colon == std::string_view::npos || colon == 0) return false;
  std::string_view name = line.substr(0, colon);
  if (name.find_first_of(" \t") != std::string_view::npos) return false;
  const auto length = field_value(line, "content-length");
  return !length || (!length->empty() && length->find_first_not_of("0123456789") == std::string_view::npos);
}

// Whether the fields behind the request line are sound; nothing while their end has not come.
std::optional<bool> are_sound_fields(std::string_view text) {
  bool sound = true;
  while (auto line = take_line(text)) {
    if (line->empty()) return sound;
    sound &= is_sound_field(*line);
  }
  return std::nullopt;
}

}  // namespace

std::optional<HttpParsed> parse_http(std::string_view bytes, size_t max_body_bytes) {
  std::string_view fields = bytes;
  auto first_line = take_line(fields);
  auto sound = first_line ? are_sound_fields(fields) : std::nullopt;
  if (!sound) {
    if (bytes.size() >= kMaxHttpHead) return HttpParsed{.status = 431, .request = {}};
    return std::nullopt;
  }
  if (!*sound) return HttpParsed{.status = 400, .request = {}};
  std::string_view line = *first_line;
  size_t first = line.find(' ');
  size_t second = first == std::string_view::npos ? first : line.find(' ', first + 1);
  if (second == std::string_view::npos || !line.substr(second + 1).starts_with("HTTP/1.") ||
      line.substr(first + 1, 1) != "/")
    return HttpParsed{.status = 400, .request = {}};
  HttpParsed parsed;
  std::string_view method = line.substr(0, first);
  parsed.request.head = method == "HEAD";
  parsed.request.post = method == "POST" && max_body_bytes > 0;
  if (method != "GET" && method != "HEAD" && !parsed.request.post) parsed.status = 405;
  std::string_view target = line.substr(first + 1, second - first - 1);
  parsed.request.path = target.substr(0, target.find('?'));
  if (parsed.request.path.size() < target.size()) parsed.request.query = target.substr(parsed.request.path.size() + 1);
  read_fields(fields, parsed.request);
  if (parsed.request.post && !parsed.request.content_length) parsed.status = 411;
  if (parsed.request.post && parsed.request.content_length > max_body_bytes) parsed.status = 413;
  return parsed;
}

size_t drop_cookies(std::span<char> head) {
  constexpr std::string_view kEmptyCookie = "Cookie:";
  std::string kept;
  for (std::string_view rest(head.data(), head.size()); !rest.empty();) {
    const std::string_view line = rest.substr(0, rest.find('\n'));
    kept += field_value(line, "cookie") ? kEmptyCookie : line;
    if (line.size() < rest.size()) kept += '\n';
    rest.remove_prefix(std::min(line.size() + 1, rest.size()));
  }
  std::ranges::copy(kept, head.begin());
  return kept.size();
}

std::string http_head(int status, std::string_view content_type, size_t content_length,
                      std::string_view extra_fields) {
  return fmt::format(
      "HTTP/1.1 {} {}\r\nContent-Type: {}\r\nContent-Length: {}\r\nCache-Control: no-store\r\n"
      "Connection: close\r\n{}{}\r\n",
      status, reason(status), content_type, content_length, status == 405 ? "Allow: GET, HEAD\r\n" : "", extra_fields);
}

}  // namespace pelton::broker
