#!/bin/sh
# Installs a release of Folklore on Linux or macOS: install.sh [DIRECTORY [URL]]
# The default directory is ~/.local/bin. The release workflow fills in the default URL.
set -eu

fail() {
    echo "install.sh: $*" >&2
    exit 1
}

download() {
    if command -v curl > /dev/null; then curl -fsSL -o "$1" "$url/$1"; else wget -q -O "$1" "$url/$1"; fi ||
        fail "cannot download $url/$1"
}

# A function, so that a truncated download of this script runs nothing.
main() {
    directory=${1:-$HOME/.local/bin}
    url=${2:-@URL@}
    case $(uname -sm) in
        "Linux x86_64") target=x86_64-unknown-linux-gnu ;;
        "Linux aarch64") target=aarch64-unknown-linux-gnu ;;
        "Darwin x86_64") target=x86_64-apple-darwin ;;
        "Darwin arm64") target=aarch64-apple-darwin ;;
        *) fail "there is no archive for $(uname -sm): build from source" ;;
    esac
    archive=folklore-$target.tar.gz

    mkdir -p "$directory"
    directory=$(CDPATH='' cd "$directory" && pwd)
    # On the same file system, a rename replaces a program atomically, even while it runs.
    work=$(mktemp -d "$directory/.folklore-install.XXXXXX")
    trap 'rm -rf "$work"' EXIT
    trap 'exit 1' HUP INT TERM
    cd "$work"

    download "$archive"
    download "$archive.sha256"
    if command -v sha256sum > /dev/null; then actual=$(sha256sum "$archive"); else actual=$(shasum -a 256 "$archive"); fi
    [ "$actual" = "$(cat "$archive.sha256")" ] || fail "checksum mismatch in $archive; nothing was installed"
    tar -xzof "$archive"
    version=$("folklore-$target/bin/folklore" --version) || fail "the program does not run here: build from source"
    mv -f "folklore-$target"/bin/* "$directory"

    echo "Installed $version in $directory"
    case :$PATH: in
        *:"$directory":*) ;;
        *) echo "Add that directory to your PATH." ;;
    esac
}

main "$@"
