// The version that `pelton --version` and `pelton-cli --version` print. The build generates the definition from
// version.cc.in, so a new commit recompiles only that file.
#pragma once

namespace pelton::broker {

// Returns a text such as "0.2.0 (commit 1a2b3c4d)", or only the number if the sources are not a Git checkout.
// "-dirty" follows the commit if a tracked file has uncommitted changes.
const char* version_with_commit();

}  // namespace pelton::broker
