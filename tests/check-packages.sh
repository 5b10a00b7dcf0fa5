#!/usr/bin/env bash
# Checks the install routes. Most of them compile the project, so this is not part of .ci/run.
set -euo pipefail

usage() {
    cat >&2 << 'END'
usage: tests/check-packages.sh [--dev] ROUTE...

  contents   pack the crates without compiling; check sizes, licences and embedded files
  crates     cargo package --workspace, which compiles each packed crate
  cargo-git  cargo install --git, from HEAD
  wheel      build the wheel, then install and use it in an empty environment without Rust
  pip-git    pip install from a git URL, from HEAD
  all        all of the above

--dev builds with the dev profile. All routes share CARGO_TARGET_DIR (default: target).
END
    exit 2
}

fail() {
    printf 'check-packages: %s\n' "$*" >&2
    exit 1
}

readonly MAX_CRATE_BYTES=$((10 * 1024 * 1024)) # the limit of crates.io
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
CARGO_TARGET_DIR=$(realpath -m "${CARGO_TARGET_DIR:-$root/target}")
export CARGO_TARGET_DIR
cd "$root"
url=file://$(realpath "$(git rev-parse --git-common-dir)")
revision=$(git rev-parse HEAD)
work=$(mktemp -d)

# isolated PREFIX COMMAND...: runs outside the checkout, with a new HOME and no Rust on the PATH.
isolated() {
    local prefix=$1
    shift
    mkdir -p "$prefix/home"
    (cd "$prefix/home" && env -i HOME="$prefix/home" PATH="$prefix/bin:$work/system" "$@")
}

clean_up() {
    for program in "$work"/*/bin/folklore; do
        [[ ! -x $program ]] || isolated "${program%/bin/folklore}" folklore down > /dev/null 2>&1 || true
    done
    rm -rf "$work"
}
trap clean_up EXIT

mkdir "$work/system"
ln -s /usr/bin/* "$work/system"
rm -f "$work"/system/{cargo,rust,folklore}*

# expect TEXT COMMAND...
expect() {
    local output
    output=$("${@:2}") || fail "${*:2} failed: $output"
    [[ $output == *"$1"* ]] || fail "${*:2} did not print '$1': $output"
}

try_programs() {
    expect "first run \`chmod +x build.sh\`" isolated "$1" folklore demo
    expect "Usage:" isolated "$1" folklore-sim --help
}

try_readme_example() {
    awk '/^```/ { inside = /^```python/; next } inside' README.md > "$work/example.py"
    # The package must find its binary even if the environment is not activated.
    expect "add \`-lm\`" isolated "$1" env PATH="$work/system" "$1/bin/python" "$work/example.py"
    compgen -G "$1/lib/*/site-packages/folklore_memory/py.typed" > /dev/null || fail "py.typed is not installed"
}

check_contents() {
    cargo package --quiet --workspace --locked --allow-dirty --no-verify --target-dir "$work/packed"
    local archive crate bytes source file
    for archive in "$work"/packed/package/*.crate; do
        crate=${archive%.crate}
        bytes=$(wc -c < "$archive")
        echo "${archive##*/}: $bytes bytes"
        ((bytes <= MAX_CRATE_BYTES)) || fail "${archive##*/} exceeds $MAX_CRATE_BYTES bytes"
        tar -xzf "$archive" -C "${archive%/*}"
        cmp LICENSE "$crate/LICENSE"
        cmp NOTICE "$crate/NOTICE"
        while IFS=: read -r source file; do
            [[ -f ${source%/*}/$file ]] || fail "${source#"$work"/packed/package/} needs $file, which is not packed"
        done < <(grep -roP --include='*.rs' '(include_(str|bytes)!\(|#\[path = )"\K[^"]+' "$crate")
    done
}

check_crates() {
    cargo package --workspace --locked --allow-dirty
}

check_cargo_git() {
    cargo install --locked --profile "$profile" --root "$work/cargo" --git "$url" --rev "$revision" \
        folklore-node folklore-sim
    try_programs "$work/cargo"
}

check_wheel() {
    python3 -m venv "$work/wheel"
    "$work/wheel/bin/pip" wheel --quiet --wheel-dir "$work/dist" .
    wc -c "$work"/dist/folklore_memory-*.whl
    isolated "$work/wheel" pip install --quiet --no-index --find-links "$work/dist" folklore-memory
    try_programs "$work/wheel"
    try_readme_example "$work/wheel"
}

check_pip_git() {
    python3 -m venv "$work/pip"
    "$work/pip/bin/pip" install --quiet --no-cache-dir "git+$url@$revision"
    try_programs "$work/pip"
    try_readme_example "$work/pip"
}

profile=release
routes=()
for argument; do
    case $argument in
        --dev) profile=dev ;;
        all) routes+=(contents crates cargo-git wheel pip-git) ;;
        contents | crates | cargo-git | wheel | pip-git) routes+=("$argument") ;;
        *) usage ;;
    esac
done
((${#routes[@]})) || usage
export MATURIN_PEP517_ARGS="--profile $profile"

for route in "${routes[@]}"; do
    "check_${route//-/_}"
    echo "ok: $route"
done
