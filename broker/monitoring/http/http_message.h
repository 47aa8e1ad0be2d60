// The little of HTTP/1.1 (RFC 9112) that a scraper and a load balancer's probe need: one GET, HEAD or POST a
// connection, an answer with a length after which the connection ends.
//
// The listener discards up to 64 KiB of cookies in a request.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace pelton::broker {

struct HttpRequest {
  bool head = false;      // HEAD: the answer without its body
  std::string_view path;  // without the query
  std::string_view query;     // It is the text after the question mark, still percent-encoded.
  std::string_view host;      // It is empty unless the request has exactly one Host field.
  bool accepts_html = false;  // An Accept field names text/html, as that of a browser's navigation does.
  bool post = false;
  std::optional<std::string_view> origin;  // It is an empty text if the request has several Origin fields.
  std::string_view authorization;
  std::optional<size_t> content_length;
  std::string_view body;  // The parser returns the part of a POST request's body that has arrived with the head.
};

// What the bytes so far are: incomplete (nullopt), or a request or its refusal (`status` is not 200).
struct HttpParsed {
  int status = 200;
  HttpRequest request;
};
// POST is allowed only if `max_body_bytes` is not 0.
std::optional<HttpParsed> parse_http(std::string_view bytes, size_t max_body_bytes = 0);

// Longest request head that is read.
inline constexpr size_t kMaxHttpHead = 4'096;

// Removes the values of Cookie fields from an incomplete head, and returns its new size. A browser sends the cookies of
// all applications on the same host name, which can exceed kMaxHttpHead.
size_t drop_cookies(std::span<char> head);

// `extra_fields` consists of whole lines.
std::string http_head(int status, std::string_view content_type, size_t content_length,
                      std::string_view extra_fields = {});

}  // namespace pelton::broker
