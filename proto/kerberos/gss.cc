#include "proto/kerberos/gss.h"

namespace pelton::proto::kerberos {
namespace {

std::string status_text(OM_uint32 status, int type) {
  OM_uint32 minor = 0;
  OM_uint32 position = 0;
  Buffer text;
  library().gss_display_status(&minor, status, type, GSS_C_NO_OID, &position, text.out());
  return text.str();
}

}  // namespace

void release(gss_name_t name) {
  OM_uint32 minor = 0;
  library().gss_release_name(&minor, &name);
}

void release(gss_cred_id_t credential) {
  OM_uint32 minor = 0;
  library().gss_release_cred(&minor, &credential);
}

void release(gss_ctx_id_t context) {
  OM_uint32 minor = 0;
  library().gss_delete_sec_context(&minor, &context, GSS_C_NO_BUFFER);
}

void release(krb5_context context) { library().krb5_free_context(context); }

Buffer::~Buffer() {
  OM_uint32 minor = 0;
  if (buffer_.value != nullptr) library().gss_release_buffer(&minor, &buffer_);
}

// The library turns a minor status of 0 into a number of its own, whose text is "Success".
Failure gss_failure(OM_uint32 major, OM_uint32 minor) {
  std::string text = minor == 0 ? "" : status_text(minor, GSS_C_MECH_CODE);
  if (text.empty() || text == "Success") return {0, status_text(major, GSS_C_GSS_CODE)};
  return {static_cast<krb5_error_code>(minor), std::move(text)};
}

Failure krb5_failure(krb5_context context, krb5_error_code code) {
  const char* text = library().krb5_get_error_message(context, code);
  Failure failure{code, text};
  library().krb5_free_error_message(context, text);
  return failure;
}

std::string default_realm(krb5_context context) {
  char* text = nullptr;
  if (library().krb5_get_default_realm(context, &text) != 0) return {};
  std::string realm = text;
  library().krb5_free_default_realm(context, text);
  return realm;
}

std::string principal_text(krb5_context context, krb5_const_principal principal) {
  char* text = nullptr;
  if (library().krb5_unparse_name(context, principal, &text) != 0) return {};
  std::string name = text;
  library().krb5_free_unparsed_name(context, text);
  return name;
}

std::string full_principal(krb5_context context, const std::string& name) {
  krb5_principal principal = nullptr;
  if (name.empty() || library().krb5_parse_name(context, name.c_str(), &principal) != 0) return {};
  std::string text = principal_text(context, principal);
  library().krb5_free_principal(context, principal);
  return text;
}

Result<Name, Failure> import_name(std::string_view text, gss_OID type) {
  OM_uint32 minor = 0;
  gss_buffer_desc input = input_buffer(text);
  Name name;
  OM_uint32 major = library().gss_import_name(&minor, &input, type, name.out());
  if (major != GSS_S_COMPLETE) return std::unexpected(gss_failure(major, minor));
  return name;
}

Result<std::string, Failure> display_name(const Name& name) {
  OM_uint32 minor = 0;
  Buffer text;
  OM_uint32 major = library().gss_display_name(&minor, name.get(), text.out(), nullptr);
  if (major != GSS_S_COMPLETE) return std::unexpected(gss_failure(major, minor));
  return text.str();
}

Result<std::string, Failure> wrap(const SecurityContext& context, std::string_view message) {
  OM_uint32 minor = 0;
  gss_buffer_desc input = input_buffer(message);
  Buffer token;
  OM_uint32 major = library().gss_wrap(&minor, context.get(), 0, GSS_C_QOP_DEFAULT, &input, nullptr, token.out());
  if (major != GSS_S_COMPLETE) return std::unexpected(gss_failure(major, minor));
  return token.str();
}

Result<std::string, Failure> unwrap(const SecurityContext& context, std::string_view token) {
  OM_uint32 minor = 0;
  gss_buffer_desc input = input_buffer(token);
  Buffer message;
  OM_uint32 major = library().gss_unwrap(&minor, context.get(), &input, message.out(), nullptr, nullptr);
  if (GSS_ERROR(major) != 0) return std::unexpected(gss_failure(major, minor));
  return message.str();
}

}  // namespace pelton::proto::kerberos
