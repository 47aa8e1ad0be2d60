# shellcheck shell=bash disable=SC2034  # The scripts that source this file use its variables.
# Functions with which tools/image and tools/tarball collect the programs and the Debian files that they need.

# shellcheck source=tools/package/notices.sh
source tools/package/notices.sh

system_libraries=/usr/lib/$(uname -m)-linux-gnu
# The broker loads these libraries with dlopen(3), so ldd does not list them: libcurl serves OAuth and S3,
# libgssapi_krb5 serves Kerberos, and OpenSSL's legacy provider reads old PKCS12 keystores.
loaded_libraries=("$system_libraries"/{libcurl.so.4,libgssapi_krb5.so.2})
legacy_provider=$system_libraries/ossl-modules/legacy.so

project_version() { sed -nE "s/^ *version : '([^']+)',/\1/p" meson.build | head -n 1; }

# install_programs FOLDER: copies the broker and pelton-cli without symbols. It builds them unless PELTON_BIN is set.
install_programs() {
  local build=${PELTON_BUILD_DIR:-build/release}
  local broker=${PELTON_BIN:-$build/broker/pelton} cli=${PELTON_CLI:-$build/tools/pelton-cli}
  if [ -z "${PELTON_BIN:-}" ] || [ ! -e "$cli" ]; then
    tools/build release broker/pelton tools/pelton-cli >&2
  fi
  install -D --strip "$broker" "$1/pelton"
  install -D --strip "$cli" "$1/pelton-cli"
}

# libraries_of FILE...: prints the path of each shared library that the files need, directly or indirectly, and
# of the loaded libraries and what they need. Each name appears once.
libraries_of() {
  local listing
  listing=$(ldd "$@" "${loaded_libraries[@]}") || return
  if grep 'not found' <<<"$listing" >&2; then return 1; fi
  {
    awk '$2 == "=>" { print $3 }' <<<"$listing"
    printf '%s\n' "${loaded_libraries[@]}"
  } | sort | awk -F / '!seen[$NF]++'
}

# packages_of FILE...: prints the Debian packages that own the files. dpkg may know a file with or without /usr.
packages_of() {
  local paths=("${@#/usr}")
  dpkg-query --search "${paths[@]/#/*}" | sed -E '/diversion/d; s/[:,].*//' | sort -u
}

# install_licenses FOLDER PACKAGE...: copies Pelton's license and those of the packages and of compiled-in code.
install_licenses() {
  local folder=$1 package
  shift
  install -D -m 644 LICENSE "$folder/pelton/copyright"
  for package in "$@" $(installed_names "${compiled_into_programs[@]}"); do
    install -D -m 644 "/usr/share/doc/$package/copyright" "$folder/$package/copyright"
  done
  cp -r /usr/share/common-licenses "$folder/"
}
