# shellcheck shell=bash disable=SC2034  # The scripts that source this file use its variables.
# Functions with which the packaging scripts collect the version, the programs and the Debian files that they need.

# shellcheck source=tools/package/notices.sh
source tools/package/notices.sh

# PELTON_SYSROOT names a folder of unpacked arm64 packages, which then take the place of this system's. The paths of
# Debian's files below are relative to it.
sysroot=${PELTON_SYSROOT:-}
if [ -n "$sysroot" ]; then
  machine=aarch64 emulator=(qemu-aarch64 -L "$sysroot")
else
  machine=$(uname -m) emulator=()
fi
triplet=$machine-linux-gnu
system_libraries=/usr/lib/$triplet
# The broker loads these libraries with dlopen(3), so the loader does not list them: libcurl serves OAuth and S3,
# libgssapi_krb5 serves Kerberos, and OpenSSL's legacy provider reads old PKCS12 keystores.
loaded_libraries=("$system_libraries"/{libcurl.so.4,libgssapi_krb5.so.2})
legacy_provider=$system_libraries/ossl-modules/legacy.so

project_version() { sed -nE "s/^ *version : '([^']+)',/\1/p" meson.build | head -n 1; }

query_packages() { dpkg-query --admindir "$sysroot/var/lib/dpkg" "$@"; }
install_stripped() { install --strip --strip-program "$triplet-strip" "$@"; }
loader_path() { readelf --program-headers "$sysroot/bin/dash" | sed -nE 's|.*: (/.*)]$|\1|p'; }

# install_programs FOLDER: copies the broker with the symbols that resolve its stack traces, and pelton-cli without
# symbols. It builds them unless PELTON_BIN is set.
install_programs() {
  local build=${PELTON_BUILD_DIR:-build/release}
  local broker=${PELTON_BIN:-$build/broker/pelton} cli=${PELTON_CLI:-$build/tools/pelton-cli}
  if [ -z "${PELTON_BIN:-}" ] || [ ! -e "$cli" ]; then
    tools/build release broker/pelton tools/pelton-cli >&2
  fi
  install -D "$broker" "$1/pelton"
  "$triplet-strip" --strip-debug "$1/pelton"
  install_stripped -D "$cli" "$1/pelton-cli"
}

# libraries_of FILE...: prints the path of each shared library that the files need, directly or indirectly, and
# of the loaded libraries and what they need. Each name appears once.
libraries_of() {
  local listing='' file loader
  loader=$sysroot$(loader_path)
  for file in "$@" "${loaded_libraries[@]/#/$sysroot}"; do
    listing+=$("${emulator[@]}" "$loader" --list "$file")$'\n' || return
  done
  {
    awk '$2 == "=>" && $1 !~ /ld-linux/ { print $3 }' <<<"$listing"
    printf '%s\n' "${loaded_libraries[@]}"
  } | sort | awk -F / '!seen[$NF]++'
}

# packages_of FILE...: prints the Debian packages that own the files. dpkg may know a file with or without /usr.
packages_of() {
  local paths=("${@#/usr}")
  query_packages --search "${paths[@]/#/*}" | sed -E '/diversion/d; s/[:,].*//' | sort -u
}

# install_licenses FOLDER PACKAGE...: copies Pelton's license and those of the packages and of compiled-in code.
install_licenses() {
  local folder=$1 package
  shift
  install -D -m 644 LICENSE "$folder/pelton/copyright"
  for package in "$@" $(installed_names "${compiled_into_programs[@]}"); do
    install -D -m 644 "$sysroot/usr/share/doc/$package/copyright" "$folder/$package/copyright"
  done
  cp -r /usr/share/common-licenses "$folder/"
}
