// The project's version. Only version.cc is compiled with it, so a new version recompiles one file.
#pragma once

namespace pelton {

// Returns a text such as "1.2.0".
const char* project_version();

}  // namespace pelton
