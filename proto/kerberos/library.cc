#include "proto/kerberos/library.h"

#include <dlfcn.h>
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <string_view>

namespace pelton::proto::kerberos {
namespace {

// dlsym also searches the library's dependencies, and so finds the functions of libkrb5.
Result<Library, std::string> open_library() {
  void* handle = dlopen("libgssapi_krb5.so.2", RTLD_NOW | RTLD_LOCAL);
  if (handle == nullptr) {
    return std::unexpected(
        fmt::format("MIT Kerberos cannot be loaded ({}); install the package libgssapi-krb5-2", dlerror()));
  }
  const char* missing = nullptr;
  auto find = [&](const char* name) {
    void* symbol = dlsym(handle, name);
    if (symbol == nullptr) missing = name;
    return symbol;
  };
  auto read = [&]<class Value>(Value& value, const char* name) {
    if (const void* symbol = find(name)) value = *static_cast<const Value*>(symbol);
  };
  Library loaded;
#define PELTON_LOAD(name) loaded.name = reinterpret_cast<decltype(loaded.name)>(find(#name));
  PELTON_KERBEROS_FUNCTIONS(PELTON_LOAD)
#undef PELTON_LOAD
  read(loaded.mechanism, "gss_mech_krb5");
  read(loaded.mechanisms, "gss_mech_set_krb5");
  read(loaded.principal_name_type, "GSS_KRB5_NT_PRINCIPAL_NAME");
  read(loaded.service_name_type, "GSS_C_NT_HOSTBASED_SERVICE");
  if (missing != nullptr)
    return std::unexpected(fmt::format("MIT Kerberos lacks {}; install version 1.18 or later", missing));
  return loaded;
}

}  // namespace

const Result<Library, std::string>& load_library() {
  static const Result<Library, std::string> loaded = open_library();
  return loaded;
}

Result<void, std::string> check_krb5_conf() {
  const char* paths = std::getenv("KRB5_CONFIG");
  if (paths == nullptr || *paths == '\0') return {};
  for (std::string_view rest = paths; !rest.empty();) {
    const std::string path(rest.substr(0, rest.find(':')));
    if (::eaccess(path.c_str(), R_OK) == 0) return {};
    rest.remove_prefix(std::min(rest.size(), path.size() + 1));
  }
  return std::unexpected(fmt::format("cannot read {}, which java.security.krb5.conf or KRB5_CONFIG names", paths));
}

}  // namespace pelton::proto::kerberos
