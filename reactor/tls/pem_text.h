// PEM texts as people put them into properties: in one line, with blanks where lines ended.
#pragma once

#include <string>
#include <string_view>

namespace pelton {

// Every block of `text` in lines as RFC 7468 has them; what stands between blocks is left out. A block with headers
// (keys encrypted by old tools) stays as it is.
std::string normal_pem(std::string_view text);

}  // namespace pelton
