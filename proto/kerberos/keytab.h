// Keytab: the owner of an open keytab. It requires a loaded library, and blocks on the file.
#pragma once

#include <functional>
#include <string>

#include "proto/kerberos/library.h"

namespace pelton::proto::kerberos {

class Keytab {
 public:
  // The context must outlive the keytab.
  explicit Keytab(krb5_context context) : context_(context) {}
  Keytab(const Keytab&) = delete;
  Keytab& operator=(const Keytab&) = delete;
  ~Keytab();

  // Call one of these two, once. An empty name selects KRB5_KTNAME or the default of krb5.conf.
  krb5_error_code open(const std::string& name);
  // Opens the keytab of KRB5_CLIENT_KTNAME, or default_client_keytab_name of krb5.conf.
  krb5_error_code open_client_default();

  // An entry is valid only during its visit.
  krb5_error_code for_each(const std::function<void(krb5_keytab_entry&)>& visit);
  [[nodiscard]] krb5_keytab get() const { return keytab_; }

 private:
  krb5_context context_;
  krb5_keytab keytab_ = nullptr;
};

}  // namespace pelton::proto::kerberos
