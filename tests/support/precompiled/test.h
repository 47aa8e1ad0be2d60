// What every unit test includes, compiled once for each folder of tests. It changes nothing that a file sees: each
// includes what it uses, and tools/check_includes holds it to that.
#include <gtest/gtest.h>

#include "tests/support/precompiled/common.h"
