#!/usr/bin/env bash
# Checks that this checkout works beside the last release: check-release.sh [sync|upgrade|rules]. All run by default.
# See docs/guides/upgrade.md.
set -euo pipefail
cd "$(dirname "$0")/.."
export HF_HUB_OFFLINE=1

readonly release=84972d6
part=${1:-all}
[[ $part =~ ^(sync|upgrade|rules|all)$ ]] || { echo "usage: $0 [sync|upgrade|rules]" >&2; exit 2; }
target=${CARGO_TARGET_DIR:-target}

# Builds the release's program, unless an earlier run has. It has a target directory of its own, because cargo would
# take one version's crates for another's.
build_release() {
    local folder=$target/release-$release
    FOLKLORE_RELEASED_PROGRAM=$folder/target/debug/folklore
    [[ ! -x $FOLKLORE_RELEASED_PROGRAM ]] || return 0
    mkdir -p "$folder"
    git archive "$release" | tar -xC "$folder"
    # The checks store little, so optimising the release's own crates would take longer than it saves.
    (cd "$folder" && CARGO_TARGET_DIR=target CARGO_INCREMENTAL=0 cargo build --locked --config profile.dev.opt-level=0)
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

# The release keeps a lesson with trigger phrases whole, and finds it by search. Its confirmation and correction arrive.
share_phrases() {
    local id correction phrase="tariff table is missing"
    note() { new teach --bank of-new --project example.com/acme/shop --when "$phrase" "$@"; }
    id=$(note "Generate the tariffs with make tariffs." | jq -r .id)
    expect ".lesson.applies_when | contains(\"$phrase\")" old show "$id"
    expect ".hits[0].lesson.id == \"$id\"" old recall --bank of-new "The $phrase"
    expect .confirmed note "Generate the tariffs with make tariffs."
    correction=$(note --supersedes "$id" "Generate the tariffs with make data." | jq -r .id)
    expect '.standing.state == "withdrawn"' old show "$id"
    expect ".hits[0].lesson.id == \"$correction\"" old recall --bank of-new "The $phrase"
}

# query_holder HOLDER MEMBER: a query-only member recalls from the holder, and its own lesson arrives there.
query_holder() {
    local holder=$1 member=$2 bank=held-by-$1 first second
    "$holder" bank create "$bank"
    first=$(teach "$holder" "$bank" "Renew the $holder certificate" "Reload the proxy afterwards.")
    "$member" bank join "$("$holder" bank invite "$bank" | jq -r .ticket)" --query-only
    expect ".hits[0].lesson.id == \"$first\"" "$member" recall --bank "$bank" "Renew the $holder certificate"
    second=$(teach "$member" "$bank" "Trim the $member journal" "Use --vacuum-size.")
    expect '.lesson.content == "Use --vacuum-size."' "$holder" show "$second"
}

# advice NODE: prints what a new run in the fleet's bank is given.
advice() {
    "$1" recall --run "$("$1" begin --bank fleet Refund a parcel | jq -r .run)" Refund a parcel
}

# A new site joins the release's fleet, and each site's agents get the other's correction of a rule.
share_fleet() {
    local id
    new fleet join "$(old fleet init | jq -r .ticket)"
    id=$(teach old fleet "Refund a parcel" "Weigh the parcel first.")
    expect 'tostring | contains("Weigh")' advice new
    id=$(new edit "$id" "Photograph the parcel first." | jq -r .id)
    expect 'tostring | contains("Photograph") and (contains("Weigh") | not)' advice old
    old edit "$id" "Open the parcel first."
    expect 'tostring | contains("Open the") and (contains("Photograph") | not)' advice new
}

old_lacks() { ! grep -rqa "$1" "$scratch/old" && echo true; }

# The release erases on request, and converges on a lesson whose text it is not given.
erase_beside_release() {
    local id root
    id=$(teach new of-new "Log in to staging" "Use the shared account.")
    expect .lesson old show "$id"
    new forget "$id" --everywhere
    expect . old_lacks "Log in to staging"

    new bank create withheld
    new withdraw "$(teach new withheld "Log in to production" "Use the shared account.")"
    old bank join "$(new bank invite withheld | jq -r .ticket)"
    root=$(new bank list | jq '.banks[] | select(.name == "withheld") | .held_root')
    expect "any(.banks[]; .name == \"withheld\" and .held_root == $root)" old bank list
    for node in old new; do "$node" sync --wait; done
    expect '.peers[0] | .connected and .barred_until == null' old peers
    ! grep -rqa "Log in to production" "$scratch/old" || { echo "FAILED: a withdrawn text was sent" >&2; exit 1; }
}

prepare() {
    [[ -z ${scratch:-} ]] || return 0
    [[ -n ${FOLKLORE_RELEASED_PROGRAM:-} ]] || build_release
    [[ -n ${FOLKLORE_PROGRAM:-} ]] || { cargo build --locked; FOLKLORE_PROGRAM=$target/debug/folklore; }
    scratch=$(mktemp -d)
    trap 'jobs -p | xargs -r kill || true; wait; rm -rf "$scratch"' EXIT
}

check_sync() {
    prepare
    {
        old init
        "$FOLKLORE_RELEASED_PROGRAM" --data "$scratch/old" up &
        "$FOLKLORE_PROGRAM" --data "$scratch/new" up &
        for node in old new; do expect .node "$node" status; done
        share old new
        share new old
        share_phrases
        query_holder old new
        query_holder new old
        share_fleet
        for node in old new; do
            expect '.peers[0] | .connected and .barred_until == null' "$node" peers
            expect .ok "$node" doctor --verify
        done
        erase_beside_release
    } >/dev/null
    echo "ok: this build and $release sync both ways"
}

# at NODE ARGUMENT...: runs the program that the node currently has.
at() { "$scratch/$1.program" --json --data "$scratch/$1" "${@:2}"; }
install_program() { ln -sfn "$(realpath "$2")" "$scratch/$1.program"; }

start() {
    "$scratch/$1.program" --data "$scratch/$1" up &
    daemons[$1]=$!
    expect .node at "$1" status
}

upgrade() {
    kill "${daemons[$1]}"
    wait "${daemons[$1]}"
    install_program "$1" "$FOLKLORE_PROGRAM"
    start "$1"
}

# Teaches until told to stop, also while the daemon is down, and logs the id of each acknowledged lesson.
keep_teaching() {
    local number=0 answer
    until [[ -e $scratch/stop ]]; do
        number=$((number + 1))
        if answer=$(printf '{"kind": "strategy", "title": "Start %s", "content": "Use port %d."}' "$1$number" $number |
            at "$1" teach 2>/dev/null); then
            jq .id <<<"$answer" >>"$scratch/$1.taught"
        fi
        sleep 0.2
    done
}

# Waits until every node has all lessons acknowledged so far, and is connected to both others without a ban.
expect_no_loss() {
    local taught node
    taught=$(cat "$scratch"/*.taught | jq -sc .)
    for node in a b c; do
        expect "$taught - [.lessons[].id] == []" at "$node" list --limit 1000
        expect '.peers | length == 2 and all(.connected and .barred_until == null)' at "$node" peers
    done
}

expect_progress() {
    local node
    for node in a b c; do expect ". >= $(wc -l <"$scratch/$node.taught") + 5" jq -s length "$scratch/$node.taught"; done
    expect_no_loss
}

# Upgrades three released nodes one at a time while all of them write. The bank's owner is a.
check_upgrade() {
    prepare
    local -A daemons
    local node writers=() b c
    {
        for node in a b c; do
            install_program "$node" "$FOLKLORE_RELEASED_PROGRAM"
            if [[ $node == a ]]; then at a init; else at "$node" init --join "$(at a bank invite | jq -r .ticket)"; fi
            start "$node"
            touch "$scratch/$node.taught"
            keep_teaching "$node" &
            writers+=($!)
        done
        b=$(at b status | jq -r .node) c=$(at c status | jq -r .node)
        expect_progress
        for node in b a c; do
            upgrade "$node"
            expect_progress
            [[ $node == a ]] || continue
            # The released node must take the upgraded owner's control records.
            at a bank invite --name later
            at a bank policy --close --readers "$b,$c"
            expect_progress
        done
        touch "$scratch/stop"
        wait "${writers[@]}"
        expect_no_loss
        for node in a b c; do
            expect '.closed and .invitations[0].name == "later"' at "$node" bank members
            expect .ok at "$node" doctor --verify
        done
    } >/dev/null
    echo "ok: three nodes upgraded from $release with no ban; each has all $(cat "$scratch"/*.taught | wc -l) lessons"
}

check_rules() {
    prepare
    tests/run --setup
    FOLKLORE_RELEASED_PROGRAM=$(realpath "$FOLKLORE_RELEASED_PROGRAM") FOLKLORE_PROGRAM=$(realpath "$FOLKLORE_PROGRAM") \
        "$target/venv/bin/pytest" -q node/python/tests/release_rules.py
}

for name in sync upgrade rules; do
    [[ $part != all && $part != "$name" ]] || "check_$name"
done
