#include "proto/kerberos/keytab.h"

namespace pelton::proto::kerberos {

Keytab::~Keytab() {
  if (keytab_ != nullptr) library().krb5_kt_close(context_, keytab_);
}

krb5_error_code Keytab::open(const std::string& name) {
  return name.empty() ? library().krb5_kt_default(context_, &keytab_)
                      : library().krb5_kt_resolve(context_, name.c_str(), &keytab_);
}

krb5_error_code Keytab::open_client_default() { return library().krb5_kt_client_default(context_, &keytab_); }

krb5_error_code Keytab::for_each(const std::function<void(krb5_keytab_entry&)>& visit) {
  krb5_kt_cursor cursor = nullptr;
  krb5_error_code code = library().krb5_kt_start_seq_get(context_, keytab_, &cursor);
  if (code != 0) return code;
  krb5_keytab_entry entry{};
  while ((code = library().krb5_kt_next_entry(context_, keytab_, &entry, &cursor)) == 0) {
    visit(entry);
    library().krb5_free_keytab_entry_contents(context_, &entry);
  }
  library().krb5_kt_end_seq_get(context_, keytab_, &cursor);
  return code == KRB5_KT_END ? 0 : code;
}

}  // namespace pelton::proto::kerberos
