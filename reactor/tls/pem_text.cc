#include "reactor/tls/pem_text.h"

namespace pelton {
namespace {

constexpr std::string_view kBegin = "-----BEGIN ";
constexpr std::string_view kEnd = "-----END ";
constexpr std::string_view kDashes = "-----";
constexpr size_t kLine = 64;

// `body` without its blanks, in lines.
void append_body(std::string_view body, std::string& out) {
  size_t in_line = 0;
  for (char c : body) {
    if (c == ' ' || (c >= '\t' && c <= '\r')) continue;
    out.push_back(c);
    if (++in_line == kLine) out.push_back('\n'), in_line = 0;
  }
  if (in_line > 0) out.push_back('\n');
}

}  // namespace

std::string normal_pem(std::string_view text) {
  std::string out;
  while (true) {
    size_t begin = text.find(kBegin);
    if (begin == std::string_view::npos) return out;
    size_t label_end = text.find(kDashes, begin + kBegin.size());
    size_t end = text.find(kEnd, begin);
    if (label_end == std::string_view::npos || end == std::string_view::npos || end < label_end) return out;
    size_t last = text.find(kDashes, end + kEnd.size());
    if (last == std::string_view::npos) return out;
    last += kDashes.size();
    size_t body = label_end + kDashes.size();
    std::string_view content = text.substr(body, end - body);
    if (content.find(':') != std::string_view::npos) {
      out.append(text.substr(begin, last - begin)).push_back('\n');
    } else {
      out.append(text.substr(begin, body - begin)).push_back('\n');
      append_body(content, out);
      out.append(text.substr(end, last - end)).push_back('\n');
    }
    text.remove_prefix(last);
  }
}

}  // namespace pelton
