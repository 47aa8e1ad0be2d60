// What comes to the metrics port: a request's head, in pieces. Once its end is there, more bytes change nothing.
#include "broker/monitoring/http/http_message.h"
#include "reactor/base/bytes.h"
#include "reactor/base/check.h"

namespace pelton::broker {
namespace {

void run(std::string_view input) {
  constexpr size_t kPieces = 16;
  std::optional<HttpParsed> before;
  for (size_t piece = 0; piece <= kPieces; ++piece) {
    size_t size = input.size() * piece / kPieces;
    auto parsed = parse_http(input.substr(0, size), input.size() % 2 * 100);
    CHECK(parsed || (!before && size < kMaxHttpHead));
    if (!parsed) continue;
    if (parsed->status == 200)
      CHECK(parsed->request.path.starts_with('/') && parsed->request.path.find('?') == std::string_view::npos);
    // A head that was too long may come to its end yet; nobody reads on.
    if (parsed->status == 431) return;
    CHECK(!before || (before->status == parsed->status && before->request.path == parsed->request.path));
    before = parsed;
  }
}

}  // namespace
}  // namespace pelton::broker

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  pelton::broker::run(pelton::as_text({data, size}));
  return 0;
}
