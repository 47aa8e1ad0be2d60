# shellcheck shell=bash
# install_completions PROGRAM SHARE: writes the completion scripts of pelton-cli to the shells' folders under SHARE.
install_completions() {
  mkdir -p "$2"/{bash-completion/completions,zsh/vendor-completions,fish/vendor_completions.d}
  "$1" completion bash >"$2/bash-completion/completions/pelton-cli"
  "$1" completion zsh >"$2/zsh/vendor-completions/_pelton-cli"
  "$1" completion fish >"$2/fish/vendor_completions.d/pelton-cli.fish"
}
