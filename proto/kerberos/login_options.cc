#include "proto/kerberos/login_options.h"

#include <strings.h>

#include <string_view>

namespace pelton::proto::kerberos {
namespace {

constexpr std::string_view kSunModule = "com.sun.security.auth.module.Krb5LoginModule";
constexpr std::string_view kIbmModule = "com.ibm.security.auth.module.Krb5LoginModule";

// Java accepts "file:" in lower case, which MIT Kerberos would take for an unknown type.
std::string without_file_prefix(const std::string& path) { return path.starts_with("file:") ? path.substr(5) : path; }

}  // namespace

bool is_login_module(const sasl::JaasEntry& entry) {
  return entry.login_module == kSunModule || entry.login_module == kIbmModule;
}

Result<LoginOptions, std::string> read_login_options(const sasl::JaasEntry& entry) {
  if (!is_login_module(entry)) return std::unexpected("GSSAPI needs the login module " + std::string(kSunModule));
  auto text = [&](std::string_view name) {
    auto found = entry.options.find(name);
    return found == entry.options.end() ? std::string() : found->second;
  };
  auto flag = [&](std::string_view name) { return strcasecmp(text(name).c_str(), "true") == 0; };
  LoginOptions options;
  options.principal = text("principal");
  if (entry.login_module == kIbmModule) {
    options.keytab = without_file_prefix(text("useKeytab"));
    options.use_keytab = !options.keytab.empty() || flag("useDefaultKeytab");
    options.ticket_cache = without_file_prefix(text("useCcache"));
    options.use_ticket_cache = !options.ticket_cache.empty() || flag("useDefaultCcache");
  } else {
    options.use_keytab = flag("useKeyTab");
    options.keytab = without_file_prefix(text("keyTab"));
    options.use_ticket_cache = flag("useTicketCache");
    options.ticket_cache = without_file_prefix(text("ticketCache"));
    options.is_initiator = text("isInitiator").empty() || flag("isInitiator");
  }
  options.use_client_keytab = options.use_keytab && options.keytab.empty();
  if (!options.use_keytab && !options.use_ticket_cache) {
    return std::unexpected("Krb5LoginModule needs useKeyTab=true or useTicketCache=true");
  }
  if (!options.use_ticket_cache && options.principal.empty()) {
    return std::unexpected("Krb5LoginModule needs the option principal with useKeyTab=true");
  }
  if ((options.principal + options.keytab + options.ticket_cache).contains('\0')) {
    return std::unexpected("an option of Krb5LoginModule contains a NUL character");
  }
  return options;
}

}  // namespace pelton::proto::kerberos
