// Decides from the Host header whether a request may see the status page.
//
// A web site can make its own name resolve to the broker's address (DNS rebinding), and the browser then lets its
// scripts read the responses. Such a request always carries the site's name in its Host header.
#pragma once

#include <span>
#include <string>
#include <string_view>

namespace pelton::broker::status {

// Returns whether the numeric address is in 127.0.0.0/8 or is ::1.
bool is_loopback_address(std::string_view address);

// Accepts IP literals, localhost, names below localhost and the names in `allowed`. The port is not compared, because
// a container or a tunnel may publish the listener under another port.
bool is_allowed_host(std::string_view header, std::span<const std::string> allowed);

}  // namespace pelton::broker::status
