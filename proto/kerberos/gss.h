// Owners of GSSAPI objects, and the calls that both sides of a login use. They all require a loaded library.
//
// Releasing a name or a credential may read krb5.conf, so do not destroy one on an event loop.
#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "proto/kerberos/library.h"
#include "reactor/base/result.h"

namespace pelton::proto::kerberos {

void release(gss_name_t name);
void release(gss_cred_id_t credential);
void release(gss_ctx_id_t context);
void release(krb5_context context);

template <class Pointer>
class Handle {
 public:
  Handle() = default;
  Handle(Handle&& other) noexcept : pointer_(std::exchange(other.pointer_, nullptr)) {}
  Handle& operator=(Handle other) noexcept {
    std::swap(pointer_, other.pointer_);
    return *this;
  }
  ~Handle() {
    if (pointer_ != nullptr) release(pointer_);
  }

  [[nodiscard]] Pointer get() const { return pointer_; }
  // Returns the argument for a function that creates or updates the object.
  Pointer* out() { return &pointer_; }

 private:
  Pointer pointer_ = nullptr;
};

using Name = Handle<gss_name_t>;
using Credential = Handle<gss_cred_id_t>;
using SecurityContext = Handle<gss_ctx_id_t>;
using Krb5Context = Handle<krb5_context>;

// A buffer that the library fills once.
class Buffer {
 public:
  Buffer() = default;
  Buffer(const Buffer&) = delete;
  Buffer& operator=(const Buffer&) = delete;
  ~Buffer();

  [[nodiscard]] std::string str() const { return {static_cast<const char*>(buffer_.value), buffer_.length}; }
  gss_buffer_t out() { return &buffer_; }

 private:
  gss_buffer_desc buffer_{};
};

// Returns a view of the bytes, which the library only reads.
inline gss_buffer_desc input_buffer(std::string_view bytes) { return {bytes.size(), const_cast<char*>(bytes.data())}; }

struct Failure {
  krb5_error_code code = 0;  // For example KRB5KRB_AP_ERR_SKEW, or 0 if Kerberos reported no code.
  std::string text;          // The library's message, which may quote names that the peer chose.
};

// Call these right after the failed function and on its thread, where the library keeps the details.
Failure gss_failure(OM_uint32 major, OM_uint32 minor);
Failure krb5_failure(krb5_context context, krb5_error_code code);

// These three return an empty text if they fail. full_principal() adds the default realm to a name without a realm.
std::string default_realm(krb5_context context);
std::string principal_text(krb5_context context, krb5_const_principal principal);
std::string full_principal(krb5_context context, const std::string& name);

Result<Name, Failure> import_name(std::string_view text, gss_OID type);
Result<std::string, Failure> display_name(const Name& name);
// Protects the integrity of a message, without encrypting it.
Result<std::string, Failure> wrap(const SecurityContext& context, std::string_view message);
Result<std::string, Failure> unwrap(const SecurityContext& context, std::string_view token);

}  // namespace pelton::proto::kerberos
