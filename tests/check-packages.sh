#!/usr/bin/env bash
# Checks the install routes. Most of them compile the project, so this is not part of .ci/run.
set -euo pipefail

usage() {
    cat >&2 << 'END'
usage: tests/check-packages.sh [--dev] [--wheel FILE] ROUTE...

  contents   pack the crates without compiling; check sizes, licences and embedded files
  crates     cargo package --workspace, which compiles each packed crate
  cargo-git  cargo install --git, from HEAD
  wheel      build the wheel, then install and use it in an empty environment without Rust
  archive    make the archive from the wheel, install it with the install scripts, and use it likewise
  pip-git    pip install from a git URL, from HEAD
  all        all of the above

--dev builds with the dev profile, and --wheel uses a wheel that is built already. MATURIN_PEP517_ARGS adds arguments,
such as "--target TRIPLE". All routes share CARGO_TARGET_DIR (default: target).
END
    exit 2
}

fail() {
    printf 'check-packages: %s\n' "$*" >&2
    exit 1
}

readonly MAX_CRATE_BYTES=$((10 * 1024 * 1024)) # the limit of crates.io
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
caller=$PWD
CARGO_TARGET_DIR=${CARGO_TARGET_DIR:-$root/target}
[[ $CARGO_TARGET_DIR == /* ]] || CARGO_TARGET_DIR=$caller/$CARGO_TARGET_DIR
export CARGO_TARGET_DIR
cd "$root"
url=file://$(git rev-parse --path-format=absolute --git-common-dir)
revision=$(git rev-parse HEAD)
work=$(mktemp -d)

# isolated PREFIX COMMAND...: runs outside the checkout, with a new HOME and no Rust on the PATH.
isolated() {
    local prefix=$1
    shift
    mkdir -p "$prefix/home"
    (cd "$prefix/home" && env -i HF_HUB_OFFLINE=1 POWERSHELL_TELEMETRY_OPTOUT=1 HOME="$prefix/home" \
        PATH="$prefix/bin:$work/system" "$@")
}

clean_up() {
    [[ -z ${server:-} ]] || kill "$server" || true
    for program in "$work"/*/bin/folklore; do
        [[ ! -x $program ]] || isolated "${program%/bin/folklore}" folklore down > /dev/null 2>&1 || true
    done
    rm -rf "$work"
}
trap clean_up EXIT

mkdir "$work/system"
ln -s /usr/bin/* "$work/system"
[[ -L /bin ]] || ln -sf /bin/* "$work/system"
rm -f "$work"/system/{cargo,rust,folklore}*

# expect TEXT COMMAND...
expect() {
    local output
    output=$("${@:2}") || fail "${*:2} failed: $output"
    [[ $output == *"$1"* ]] || fail "${*:2} did not print '$1': $output"
}

try_programs() {
    ! isolated "$1" sh -c 'command -v cargo || command -v rustc' || fail "Rust is on the PATH"
    expect "run \`sh tools/pull.sh\`" isolated "$1" folklore demo
    cp docs/examples/expenses.csv "$1/home"
    expect "Gain:" isolated "$1" folklore backtest expenses.csv --expected Account --date Paid --test 40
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
    # Cargo takes a git checkout for unchanging, and so may reuse the build of another commit in the same target directory.
    expect "${revision:0:12}" "$work/cargo/bin/folklore" --version
    try_programs "$work/cargo"
}

build_wheel() {
    [[ -z $wheel ]] || return 0
    python3 -m venv "$work/builder"
    "$work/builder/bin/pip" wheel --quiet --no-deps --wheel-dir "$work/dist" .
    wheel=$(echo "$work"/dist/*.whl)
}

check_wheel() {
    build_wheel
    wc -c "$wheel"
    python3 -m venv "$work/wheel"
    "$work/wheel/bin/pip" download --quiet --dest "$work/wheels" "$wheel"
    isolated "$work/wheel" pip install --quiet --no-index --find-links "$work/wheels" folklore-memory
    try_programs "$work/wheel"
    try_readme_example "$work/wheel"
}

# Serves $work/served on loopback, at $served.
serve() {
    mkdir "$work/served"
    mkfifo "$work/server.out"
    python3 -u -m http.server --bind 127.0.0.1 --directory "$work/served" 0 > "$work/server.out" 2> /dev/null &
    server=$!
    exec 3< "$work/server.out"
    local port
    read -r _ _ _ _ _ port _ <&3
    served=http://127.0.0.1:$port
}

# try_installer PREFIX TARGET COMMAND...: COMMAND installs TARGET's archive into PREFIX/bin.
try_installer() {
    local prefix=$1 archive output
    python3 deploy/release/package.py "$wheel" --target "$2" --url "$served" --out "$work/served"
    archive=$(echo "$work/served/folklore-$2".*.sha256)
    archive=${archive%.sha256}
    shift 2
    expect Installed isolated "$prefix" "$@"
    expect Installed isolated "$prefix" "$@" # an upgrade
    echo >> "$archive"
    ! output=$(isolated "$prefix" "$@" 2>&1) || fail "$* installed a damaged archive"
    [[ $output == *"checksum mismatch"* ]] || fail "$* did not report the damaged archive: $output"
    rm "$archive"
    ! isolated "$prefix" "$@" &> /dev/null || fail "$* succeeded without an archive"
    [[ $(ls -A "$prefix/bin") == $'folklore\nfolklore-sim' ]] || fail "$* left: $(ls -A "$prefix/bin")"
}

check_archive() {
    build_wheel
    serve
    local target pwsh
    target=$(uname -m | sed s/arm64/aarch64/)-$([[ $OSTYPE == darwin* ]] && echo apple-darwin || echo unknown-linux-gnu)
    try_installer "$work/archive" "$target" sh "$work/served/install.sh" "$work/archive/bin"
    try_programs "$work/archive"
    if pwsh=$(command -v pwsh); then
        # The same programs in an archive with Windows's name and format.
        try_installer "$work/pwsh" x86_64-pc-windows-msvc \
            "$pwsh" -NoProfile -File "$work/served/install.ps1" -Directory "$work/pwsh/bin"
        cmp "$work"/{archive,pwsh}/bin/folklore
        echo "ok: install.ps1"
    else
        echo "skipped: install.ps1 needs pwsh"
    fi
}

check_pip_git() {
    python3 -m venv "$work/pip"
    "$work/pip/bin/pip" install --quiet --no-cache-dir "git+$url@$revision"
    try_programs "$work/pip"
    try_readme_example "$work/pip"
}

profile=release
wheel=
routes=()
while (($#)); do
    case $1 in
        --dev) profile=dev ;;
        --wheel)
            shift
            wheel=$(cd "$caller" && realpath "${1:-}") && [[ -f $wheel ]] || usage
            ;;
        all) routes+=(contents crates cargo-git wheel archive pip-git) ;;
        contents | crates | cargo-git | wheel | archive | pip-git) routes+=("$1") ;;
        *) usage ;;
    esac
    shift
done
((${#routes[@]})) || usage
export MATURIN_PEP517_ARGS="--profile $profile ${MATURIN_PEP517_ARGS:-}"

for route in "${routes[@]}"; do
    "check_${route//-/_}"
    echo "ok: $route"
done
