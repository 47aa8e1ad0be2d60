// The functions of libcurl. It depends on about 30 other libraries, so it is loaded with dlopen at the first use.
#pragma once

#include <curl/curl.h>

#include <functional>
#include <stop_token>
#include <string>

#include "reactor/base/result.h"

namespace pelton {

struct Libcurl {
  // Runs a transfer on the connections of `multi`, and calls `proceed` at least every 100 ms. A stop request, or false
  // from `proceed`, ends the transfer with CURLE_ABORTED_BY_CALLBACK.
  CURLcode run(CURLM* multi, CURL* transfer, const std::stop_token& stop, const std::function<bool()>& proceed) const;

  decltype(&curl_global_init) global_init;
  decltype(&curl_version) version;
  decltype(&curl_easy_init) easy_init;
  decltype(&curl_easy_setopt) setopt;
  decltype(&curl_easy_getinfo) getinfo;
  decltype(&curl_easy_header) header;
  decltype(&curl_easy_strerror) describe;
  decltype(&curl_easy_cleanup) easy_cleanup;
  decltype(&curl_multi_init) multi_init;
  decltype(&curl_multi_add_handle) add_handle;
  decltype(&curl_multi_perform) perform;
  decltype(&curl_multi_poll) poll;
  decltype(&curl_multi_wakeup) wakeup;
  decltype(&curl_multi_info_read) info_read;
  decltype(&curl_multi_remove_handle) remove_handle;
  decltype(&curl_multi_cleanup) multi_cleanup;
};

// Any thread may call this. The first call blocks while it loads the library.
const Result<Libcurl, std::string>& libcurl();

}  // namespace pelton
