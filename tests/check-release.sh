#!/usr/bin/env bash
# Checks this checkout against the last release: check-release.sh [sync|api]. Both run by default.
# See docs/compatibility.md.
set -euo pipefail
cd "$(dirname "$0")/.."

release=7ebee13
target=${CARGO_TARGET_DIR:-target}

build_release() {
    local source=$target/release-$release
    mkdir -p "$source"
    git archive "$release" | tar -x -C "$source"
    (cd "$source" && cargo build --locked --target-dir target)
    FOLKLORE_RELEASED_PROGRAM=$source/target/debug/folklore
}

old() { "$FOLKLORE_RELEASED_PROGRAM" --json --data "$scratch/old" "$@"; }
new() { "$FOLKLORE_PROGRAM" --json --data "$scratch/new" "$@"; }

# expect FILTER COMMAND...: waits until the command's answer satisfies the jq filter.
expect() {
    local deadline=$((SECONDS + 60)) answer
    until answer=$("${@:2}" 2>/dev/null) && jq -e "$1" <<<"$answer" >/dev/null; do
        ((SECONDS < deadline)) || { echo "FAILED: '${*:2}' does not satisfy '$1': $answer" >&2; exit 1; }
        sleep 0.1
    done
}

# teach NODE BANK TITLE CONTENT: prints the lesson's id.
teach() {
    jq -n --arg title "$3" --arg content "$4" '{kind: "strategy", $title, task: $title, $content}' |
        "$1" teach --bank "$2" | jq -r .id
}

# share OWNER MEMBER: the member catches up on a new bank, and then both write to it.
share() {
    local owner=$1 member=$2 bank=of-$1 first second run root
    "$owner" bank create "$bank"
    first=$(teach "$owner" "$bank" "Rotate the $owner nginx logs" "Send USR1 after moving the file.")
    "$member" bank join "$("$owner" bank invite "$bank" | jq -r .ticket)"
    expect ".hits[0].lesson.id == \"$first\"" "$member" recall --bank "$bank" "Rotate the $owner nginx logs"

    second=$(teach "$member" "$bank" "Restore the $member Postgres dump" "Create the roles first.")
    "$member" rate "$first" helped
    expect '.lesson.content == "Create the roles first."' "$owner" show "$second"
    expect '.standing.helped == 1' "$owner" show "$first"
    "$member" withdraw "$second"
    expect '.standing.state == "withdrawn"' "$owner" show "$second"

    run=$("$owner" begin --bank "$bank" --name "$bank" --task-key "$bank" Build the project | jq -r .run)
    "$owner" step "$run" <<<'{"n": 1, "action": "./build.sh",
        "observation": "<returncode>126</returncode>\nbash: ./build.sh: Permission denied"}'
    "$owner" step "$run" <<<'{"n": 2, "action": "chmod +x build.sh"}'
    "$owner" step "$run" <<<'{"n": 3, "action": "./build.sh", "observation": "built"}'
    expect "any(.runs[]; .name == \"$bank\" and .steps == 3)" "$member" runs
    "$owner" end "$run" --outcome success
    expect '.tasks[0].runs[0].outcome == "success"' "$member" attempts "$bank"

    root=$("$owner" bank list | jq ".banks[] | select(.name == \"$bank\") | .held_root")
    expect "any(.banks[]; .name == \"$bank\" and .held_root == $root)" "$member" bank list
}

check_sync() {
    [[ -n ${FOLKLORE_RELEASED_PROGRAM:-} ]] || build_release
    [[ -n ${FOLKLORE_PROGRAM:-} ]] || { cargo build --locked; FOLKLORE_PROGRAM=$target/debug/folklore; }
    scratch=$(mktemp -d)
    trap 'jobs -p | xargs -r kill || true; wait; rm -rf "$scratch"' EXIT
    {
        old init
        "$FOLKLORE_RELEASED_PROGRAM" --data "$scratch/old" up &
        "$FOLKLORE_PROGRAM" --data "$scratch/new" up &
        for node in old new; do expect .node "$node" status; done
        share old new
        share new old
        for node in old new; do
            expect '.peers[0] | .connected and .barred_until == null' "$node" peers
            expect .ok "$node" doctor --verify
        done
    } >/dev/null
    echo "ok: this build and $release sync both ways"
}

check_api() {
    # Named one by one, because cargo-semver-checks otherwise skips unpublished crates.
    cargo semver-checks --baseline-rev "$release" --release-type minor \
        -p folklore-protocol -p folklore-store -p folklore-node -p folklore-sim
}

case ${1:-all} in
    sync) check_sync ;;
    api) check_api ;;
    all) check_sync; check_api ;;
    *) echo "usage: $0 [sync|api]" >&2; exit 2 ;;
esac
