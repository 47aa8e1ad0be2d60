// The functions of MIT Kerberos. It is loaded with dlopen at the first use, so that only its users need to install it.
//
// Most of its functions read krb5.conf or other files, and some wait for the KDC. Never call one on an event loop.
#pragma once

#include <gssapi/gssapi.h>
#include <gssapi/gssapi_ext.h>
#include <gssapi/gssapi_krb5.h>
#include <krb5.h>

#include <string>

#include "reactor/base/result.h"

// clang-format off
#define PELTON_KERBEROS_FUNCTIONS(X) \
  X(gss_accept_sec_context) \
  X(gss_acquire_cred_from) \
  X(gss_delete_sec_context) \
  X(gss_display_name) \
  X(gss_display_status) \
  X(gss_import_name) \
  X(gss_init_sec_context) \
  X(gss_krb5_import_cred) \
  X(gss_release_buffer) \
  X(gss_release_cred) \
  X(gss_release_name) \
  X(gss_unwrap) \
  X(gss_wrap) \
  X(krb5_build_principal) \
  X(krb5_cc_close) \
  X(krb5_cc_default) \
  X(krb5_cc_destroy) \
  X(krb5_cc_get_principal) \
  X(krb5_cc_initialize) \
  X(krb5_cc_new_unique) \
  X(krb5_cc_resolve) \
  X(krb5_cc_retrieve_cred) \
  X(krb5_cc_store_cred) \
  X(krb5_decode_ticket) \
  X(krb5_expand_hostname) \
  X(krb5_free_context) \
  X(krb5_free_cred_contents) \
  X(krb5_free_default_realm) \
  X(krb5_free_error_message) \
  X(krb5_free_host_realm) \
  X(krb5_free_keytab_entry_contents) \
  X(krb5_free_principal) \
  X(krb5_free_string) \
  X(krb5_free_ticket) \
  X(krb5_free_unparsed_name) \
  X(krb5_get_default_realm) \
  X(krb5_get_error_message) \
  X(krb5_get_host_realm) \
  X(krb5_get_init_creds_keytab) \
  X(krb5_get_renewed_creds) \
  X(krb5_init_context) \
  X(krb5_kt_add_entry) \
  X(krb5_kt_client_default) \
  X(krb5_kt_close) \
  X(krb5_kt_default) \
  X(krb5_kt_end_seq_get) \
  X(krb5_kt_next_entry) \
  X(krb5_kt_resolve) \
  X(krb5_kt_start_seq_get) \
  X(krb5_parse_name) \
  X(krb5_principal_compare) \
  X(krb5_timeofday) \
  X(krb5_unparse_name)
// clang-format on

namespace pelton::proto::kerberos {

struct Library {
// NOLINTNEXTLINE(bugprone-macro-parentheses)
#define PELTON_DECLARE(name) decltype(&::name) name = nullptr;
  PELTON_KERBEROS_FUNCTIONS(PELTON_DECLARE)
#undef PELTON_DECLARE

  gss_OID mechanism = nullptr;            // gss_mech_krb5
  gss_OID_set mechanisms = nullptr;       // gss_mech_set_krb5
  gss_OID principal_name_type = nullptr;  // GSS_KRB5_NT_PRINCIPAL_NAME, for "service/host@REALM"
  gss_OID service_name_type = nullptr;    // GSS_C_NT_HOSTBASED_SERVICE, for "service@host"
};

// Any thread may call this. The first call blocks while it loads the library.
const Result<Library, std::string>& load_library();

// Fails if KRB5_CONFIG names no readable file, which the library would take for an empty configuration. It blocks.
Result<void, std::string> check_krb5_conf();

// Call it only after load_library() has succeeded.
inline const Library& library() { return *load_library(); }

}  // namespace pelton::proto::kerberos
