// The files in broker/monitoring/status/page. The build generates their definitions with embed.py.
//
// The Content-Security-Policy requires Trusted Types, so an assignment to innerHTML fails in browsers that support
// them.
#pragma once

#include <span>
#include <string_view>

namespace pelton::broker::status {

// Every response of a page has these fields.
inline constexpr std::string_view kPageHeaders =
    "Content-Security-Policy: default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "
    "connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
    "require-trusted-types-for 'script'\r\n"
    "X-Content-Type-Options: nosniff\r\n"
    "Cross-Origin-Resource-Policy: same-origin\r\n"
    "Referrer-Policy: no-referrer\r\n";

struct Asset {
  std::string_view name;
  std::string_view content_type;
  std::string_view content;
};

std::span<const Asset> assets();

}  // namespace pelton::broker::status
