#include "reactor/http/libcurl.h"

#include <dlfcn.h>
#include <fmt/format.h>

namespace pelton {
namespace {

Result<Libcurl, std::string> open_libcurl() {
  void* library = dlopen("libcurl.so.4", RTLD_NOW | RTLD_LOCAL);
  if (library == nullptr)
    return std::unexpected(fmt::format("libcurl cannot be loaded ({}); install the package libcurl4", dlerror()));
  auto find = [library]<class Function>(Function& function, const char* name) {
    function = reinterpret_cast<Function>(dlsym(library, name));
    return function != nullptr;
  };
  Libcurl curl{};
  bool complete = find(curl.global_init, "curl_global_init") && find(curl.version, "curl_version") &&
                  find(curl.easy_init, "curl_easy_init") && find(curl.setopt, "curl_easy_setopt") &&
                  find(curl.getinfo, "curl_easy_getinfo") && find(curl.describe, "curl_easy_strerror") &&
                  find(curl.easy_cleanup, "curl_easy_cleanup") && find(curl.multi_init, "curl_multi_init") &&
                  find(curl.add_handle, "curl_multi_add_handle") && find(curl.perform, "curl_multi_perform") &&
                  find(curl.poll, "curl_multi_poll") && find(curl.wakeup, "curl_multi_wakeup") &&
                  find(curl.info_read, "curl_multi_info_read") &&
                  find(curl.remove_handle, "curl_multi_remove_handle") &&
                  find(curl.multi_cleanup, "curl_multi_cleanup") && find(curl.header, "curl_easy_header");
  if (!complete) return std::unexpected("libcurl is too old; install version 7.87 or later");
  if (curl.global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK) return std::unexpected("libcurl cannot be initialized");
  return curl;
}

}  // namespace

const Result<Libcurl, std::string>& libcurl() {
  static const Result<Libcurl, std::string> loaded = open_libcurl();
  return loaded;
}

CURLcode Libcurl::run(CURLM* multi, CURL* transfer, const std::stop_token& stop,
                      const std::function<bool()>& proceed) const {
  if (multi == nullptr || add_handle(multi, transfer) != CURLM_OK) return CURLE_FAILED_INIT;
  std::stop_callback wake(stop, [&] { wakeup(multi); });
  int running = 0;
  while (!stop.stop_requested() && perform(multi, &running) == CURLM_OK && running > 0 && proceed())
    if (poll(multi, nullptr, 0, 100, nullptr) != CURLM_OK) break;
  int queued = 0;
  const CURLMsg* message = info_read(multi, &queued);
  CURLcode code = message == nullptr ? CURLE_ABORTED_BY_CALLBACK : message->data.result;
  remove_handle(multi, transfer);
  return code;
}

}  // namespace pelton
