# shellcheck shell=bash disable=SC2034  # The scripts that source this file use its variables.
# The Debian packages that contribute code to Pelton's binaries, which must therefore come with their notices.
# Boost is last because its notice is by far the longest.

compiled_into_library=(libfmt-dev libspdlog-dev liburing-dev libboost-dev)
compiled_into_programs=(libcli11-dev nlohmann-json3-dev libxxhash-dev libre2-dev libpugixml-dev "${compiled_into_library[@]}")

# installed_names PACKAGE...: prints the names, with the versioned package that holds Boost in place of libboost-dev.
installed_names() {
  local boost
  boost=$(dpkg-query --search /usr/include/boost/version.hpp)
  echo "${@/libboost-dev/${boost%%:*}}"
}

# license_with_notices PACKAGE...: prints Pelton's license, followed by the notices of the packages.
license_with_notices() {
  local package
  cat LICENSE
  for package in $(installed_names "$@"); do
    printf '\nThis package contains code from %s, which has the following notice.\n\n' "$package"
    cat "/usr/share/doc/$package/copyright"
  done
}
