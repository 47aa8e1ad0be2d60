// The names under which tests/fuzz/fuzz_login.cc uses Base64.
#pragma once

#include "reactor/base/base64.h"

namespace pelton::proto::sasl {

using Alphabet = Base64Alphabet;
using pelton::decode_base64;
using pelton::encode_base64;

}  // namespace pelton::proto::sasl
