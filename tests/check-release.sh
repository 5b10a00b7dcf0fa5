#!/usr/bin/env bash
# Checks this checkout against the releases: check-release.sh [sync|upgrade|examples|clients|api|all] [RELEASE].
# All run by default. See docs/guides/upgrade.md.
set -euo pipefail
cd "$(dirname "$0")/.."
export HF_HUB_OFFLINE=1

# The first release speaks protocol 6 without any of the later capabilities.
first_release=7ebee13
part=${1:-all}
[[ $part =~ ^(sync|upgrade|examples|clients|api|all)$ ]] ||
    { echo "usage: $0 [sync|upgrade|examples|clients|api|all] [RELEASE]" >&2; exit 2; }
target=${CARGO_TARGET_DIR:-target}
# The releases share one target directory, so the dependencies that they have in common are built once. It is not the
# checkout's, because cargo would take one version's crates for another's.
shared=$(mkdir -p "$target/releases" && cd "$target/releases" && pwd)

# cargo_on REVISION ARGUMENT...: runs cargo on a copy of a commit, or of the working tree if REVISION is "current".
cargo_on() {
    rm -rf "$shared/source"
    mkdir "$shared/source"
    # Cargo detects changes by file time, so -m must set it to now.
    if [[ $1 == current ]]; then
        git ls-files -co --exclude-standard | grep -vxFf <(git ls-files -d; echo) | tar -cT -
    else
        git archive "$1"
    fi | tar -xm -C "$shared/source"
    # With the same profiles, which end the manifest, equal dependencies are equal builds.
    local manifest
    manifest=$(sed '/^\[profile/,$d' "$shared/source/Cargo.toml" && sed -n '/^\[profile/,$p' Cargo.toml)
    echo "$manifest" > "$shared/source/Cargo.toml"
    (cd "$shared/source" && CARGO_INCREMENTAL=0 CARGO_TARGET_DIR=$shared/target cargo "${@:2}" --locked)
}

# Builds the release's program, unless an earlier run has.
build_release() {
    FOLKLORE_RELEASED_PROGRAM=$shared/folklore-$release
    [[ ! -x $FOLKLORE_RELEASED_PROGRAM ]] || return 0
    # The checks store little, so optimising the release's own crates would take longer than it saves.
    cargo_on "$release" build --config profile.dev.opt-level=0 --config profile.dev.package.folklore-node.codegen-units=4
    mv "$shared/target/debug/folklore" "$FOLKLORE_RELEASED_PROGRAM"
}

# document REVISION DIRECTORY: writes the rustdoc JSON of every library.
document() {
    rm -rf "$shared/target/doc" "$2"
    RUSTDOC=$PWD/tests/generators/rust_api/rustdoc \
        RUSTDOCFLAGS="-Zunstable-options --output-format=json --document-hidden-items --cap-lints=allow" \
        cargo_on "$1" doc --workspace --exclude folklore-tests --lib --no-deps --all-features --document-private-items
    mv "$shared/target/doc" "$2"
}

check_api() {
    PATH=$PATH:$shared/tools/bin
    command -v cargo-semver-checks > /dev/null || cargo install --locked --root "$shared/tools" cargo-semver-checks
    # Another compiler may write another JSON format.
    local released
    released=$shared/api-$release-$(rustc -V | cut -d ' ' -f 2)
    [[ -d $released ]] || document "$release" "$released"
    [[ -n ${CURRENT_IS_DOCUMENTED:-} ]] || document current "$shared/api-current"
    python3 tests/public_api.py "$released" "$shared/api-current"
    echo "ok: the public API of $release is kept"
}

if (($# < 2)); then
    [[ -z ${FOLKLORE_RELEASED_PROGRAM:-} ]] || { echo "name the release of FOLKLORE_RELEASED_PROGRAM" >&2; exit 2; }
    [[ $part != api && $part != all ]] || document current "$shared/api-current"
    status=0
    for release in "$first_release" e15f5ba 624cd1d 054bd1e 657bd4d 1c6277c afba5ee a364124 8ea12d7 25a9932; do
        CURRENT_IS_DOCUMENTED=1 tests/check-release.sh "$part" "$release" || status=1
    done
    exit $status
fi
release=$2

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

# A holder of the first release answers no query-only member, and sends it the bank only once it is a full member.
query_first_release() {
    local ticket records='.banks[] | select(.name == "queried") | .records'
    old bank create queried
    teach old queried "Renew the certificate" "Reload the proxy afterwards."
    ticket=$(old bank invite queried | jq -r .ticket)
    new bank join "$ticket" --query-only
    teach new queried "Trim the journal" "Use --vacuum-size."
    expect '.hits == [] and .unanswered[0].bank_name == "queried"' new recall --bank queried "Renew the certificate"
    expect '.peers.answered | length == 1' new recall --scope network --bank of-old "Rotate the old nginx logs"
    for node in old new; do
        "$node" sync --wait
        expect "$records == 1" "$node" bank list
    done
    new bank join "$ticket"
    for node in old new; do expect "$records == 2" "$node" bank list; done
}

old_lacks() { ! grep -rqa "$1" "$scratch/old" && echo true; }

# A release before 624cd1d is named as unable to erase. Any release converges on a lesson whose text it is not given.
erase_beside_release() {
    local id root
    id=$(teach new of-new "Log in to staging" "Use the shared account.")
    expect .lesson old show "$id"
    if [[ $release == "$first_release" || $release == e15f5ba ]]; then
        expect ".banks[0].cannot_erase == [$(old status | jq .node)]" new forget "$id" --everywhere
        expect '.standing.state == "withdrawn"' old show "$id"
    else
        expect '.banks[0].cannot_erase == []' new forget "$id" --everywhere
        expect . old_lacks "Log in to staging"
    fi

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
        if [[ $release == "$first_release" ]]; then query_first_release; else query_holder old new; query_holder new old; fi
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
    local node writers=() b c warnings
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
            # The released node must take the new kinds of record, and is named in a warning if it cannot enforce them.
            at a bank invite --name later
            warnings='.warnings == []'
            [[ $release != "$first_release" ]] || warnings=".warnings[0] | contains(\"$c\") and (contains(\"$b\") | not)"
            expect "$warnings" at a bank policy --close --readers "$b,$c"
            expect_progress
        done
        touch "$scratch/stop"
        wait "${writers[@]}"
        expect_no_loss
        for node in a b c; do
            expect '.closed and .warnings == [] and .invitations[0].name == "later"' at "$node" bank members
            expect .ok at "$node" doctor --verify
        done
    } >/dev/null
    echo "ok: three nodes upgraded from $release with no ban; each has all $(cat "$scratch"/*.taught | wc -l) lessons"
}

# grade NODE TASK ANSWER FLAG...: records a run and ends it with the flags. With $result, a call precedes its answer.
grade() {
    local run step=1
    run=$(at "$1" begin "$2" | jq -r .run)
    if [[ -n ${result:-} ]]; then
        jq -n --arg observation "$result" '{n: 1, action: "look_up {}", $observation}' | at "$1" step "$run"
        step=2
    fi
    jq -n --argjson n $step --arg think "$run" --arg action "respond: $3" '{$n, $think, $action}' | at "$1" step "$run"
    at "$1" end "$run" "${@:4}"
}
passes() { grade "$@" --outcome success; }
corrects() { grade "$1" "$2" wrong --outcome failure --expected "$3"; }

imports() {
    printf 'question,answer\n%s,%s\n' "$2" "$3" >"$scratch/table.csv"
    at "$1" import "$scratch/table.csv" 2>&1
}

# nearest NODE TASK: prints the answer of the nearest example that an agent gets, after a call if there is a $result.
nearest() {
    PYTHONPATH=node/python "${FOLKLORE_PYTHON:-$target/venv/bin/python}" - "$scratch/$1" "$2" "${result:-}" <<'END'
import json
import re
import sys

from folklore_memory import Memory

home, task, result = sys.argv[1:]
memory = Memory(home=home, autostart=False)
if result:
    with memory.run(task, resume=False) as run:
        text = run.step("look_up {}", result).text
else:
    text = memory.context(task).text
print(json.dumps(re.findall(r"Answer: (.*)", text)[-1]))
END
}

have_same_records() {
    jq -s '[.[].banks[] | select(.name == "fleet") | .held_root] | .[0] == .[1]' <(at x bank list) <(at y bank list)
}

# gives TASK ANSWER NODE...: once the sites have synced, these nodes' agents must get the answer.
gives() {
    local node
    expect . have_same_records
    for node in "${@:3}"; do expect ". == \"$2\"" nearest "$node" "$1"; done
}

# Compares what agents are given before an upgrade, after it, and after further grades. Site x is upgraded first.
check_examples() {
    prepare
    [[ $("$FOLKLORE_RELEASED_PROGRAM" fleet init --help 2>&1) == *--examples* ]] || return 0
    local -A daemons
    local node task reviewed="My kiln does not heat up." row="Where is my parcel?" passed="Why was I charged twice?"
    local late="Do you sell aprons?" lax="May I return an opened glaze?" looked_up="Is the wheel under warranty?"
    local -A released=([$reviewed]=repairs [$row]=shipping [$passed]=billing)
    {
        for node in x y; do
            install_program "$node" "$FOLKLORE_RELEASED_PROGRAM"
            start "$node"
        done
        at x fleet init --customer-data no --examples on
        at y fleet join "$(at x bank invite fleet | jq -r .ticket)"
        corrects x "$reviewed" repairs
        imports x "$row" shipping
        passes x "$passed" billing
        result=valid corrects x "$looked_up" covered
        for task in "${!released[@]}"; do gives "$task" "${released[$task]}" x y; done

        upgrade x
        for task in "${!released[@]}"; do
            gives "$task" "${released[$task]}" x y
            [[ $task == "$passed" ]] || passes x "$task" lenient
            gives "$task" "${released[$task]}" x y
        done
        for task in "$late" "$lax"; do corrects x "$task" sales; done
        gives "$late" sales x y
        corrects y "$late" textiles
        passes y "$lax" lenient
        gives "$late" textiles x y

        upgrade y
        gives "$lax" sales x y
        passes y "$late" sales
        gives "$late" textiles x y
        imports y "$reviewed" listed
        gives "$reviewed" repairs x y
        imports y "$row" depot
        gives "$row" depot x y
        for _ in 1 2; do passes y "$passed" refunds; done
        gives "$passed" refunds x y
        result=valid passes y "$looked_up" lenient
        result=valid gives "$looked_up" covered x y
    } >/dev/null
    echo "ok: the examples of $release keep their standing through an upgrade and further grades"
}

# served PROGRAM ARGUMENT...: runs a program in the shop's checkout, on the home that the current daemon serves.
served() { (cd "$scratch/shop" && HOME=$scratch/user "$1" --data "$scratch/served" "${@:2}"); }
current() { served "$current_program" "$@"; }
released() { served "$released_program" "$@"; }
has_command() { released help "$@" >/dev/null 2>&1; }

# accept ARGUMENT...: the release's command must succeed, if the release has it. Without --json, a command parses the
# whole answer.
accept() {
    has_command "$1" || return 0
    released "$@" >"$scratch/said" 2>&1 || { echo "FAILED: $release's '$*': $(<"$scratch/said")" >&2; exit 1; }
    echo "$1" >>"$scratch/accepted"
}

# said TEXT: the last accepted command must have printed the text.
said() { grep -qF -- "$1" "$scratch/said" || { echo "FAILED: '$1' is not in: $(<"$scratch/said")" >&2; exit 1; }; }

# A team's checkout with lessons in the states that a client may be shown. Its remote is a local folder.
prepare_team() {
    mkdir "$scratch/user"
    printf '[user]\nname = Ann\n[url "%s/"]\ninsteadOf = https://git.invalid/\n' "$scratch" >"$scratch/user/.gitconfig"
    git init -q --bare "$scratch/acme/shop.git"
    git init -q "$scratch/shop"
    git -C "$scratch/shop" remote add origin https://git.invalid/acme/shop.git
    current init
    HOME=$scratch/user "$current_program" --data "$scratch/served" up &
    expect .node current status --json
    current team init --yes --no-install --name Ann 2>&1
    current teach --when "tariff table is missing" "Generate the tariffs with make tariffs."
    current teach --decision "Exports retry 3 times."
    current teach --risky "Delete the build folder before each release."
    current teach --personal "Keep explanations short."
}

accept_lessons_and_runs() {
    local id run
    accept teach <<<'{"kind": "strategy", "title": "Rotate the nginx logs", "content": "Send USR1 afterwards."}'
    accept recall "Rotate the nginx logs"
    said USR1
    for id in $(current list --json | jq -r '.lessons[].id'); do accept show "$id"; done
    accept rate "$id" helped
    accept withdraw "$id"
    accept show "$id"
    accept forget "$id"
    run=$(released begin --json --task-key build Build the project | jq -r .run)
    accept step "$run" <<<'{"n": 1, "action": "./build.sh",
        "observation": "<returncode>126</returncode>\nbash: ./build.sh: Permission denied"}'
    accept step "$run" <<<'{"n": 2, "action": "chmod +x build.sh"}'
    accept step "$run" <<<'{"n": 3, "action": "./build.sh", "observation": "built"}'
    accept end "$run" --outcome success
    accept attempts build
}

# Each of these imports makes the daemon report another kind of note.
accept_imports() {
    accept import "$checkout/node/data/demo/coding"
    git init -q "$scratch/kiln"
    echo "- Fire the kiln with make bisque." >"$scratch/kiln/AGENTS.md"
    accept import "$scratch/kiln" --bank shop
    echo "- Keep Fridays free for interviews." >"$scratch/shop/CLAUDE.local.md"
    accept import CLAUDE.local.md --bank shop
    for tool in npm pnpm; do
        echo "- Install the packages with $tool." >"$scratch/shop/AGENTS.md"
        accept import AGENTS.md --bank shop
    done
}

# A hook exits with 0 whatever happens, so only its reply shows that it has understood the daemon's.
hook_reply() {
    jq -n --arg id "s$RANDOM$RANDOM" --arg cwd "$scratch/shop" \
        '{hook_event_name: "UserPromptSubmit", session_id: $id, $cwd, prompt: "The tariff table is missing"}' |
        released hook claude-code
}

# mcp_reply TOOL ARGUMENTS: prints the result of one call of the release's MCP server.
mcp_reply() {
    local line
    coproc server { released mcp; }
    jq -nc --arg name "$1" --argjson arguments "$2" '
        {id: 1, method: "initialize",
            params: {protocolVersion: "2025-06-18", capabilities: {}, clientInfo: {name: "check", version: "1"}}},
        {method: "notifications/initialized"},
        {id: 2, method: "tools/call", params: {$name, $arguments}}
        | .jsonrpc = "2.0"' >&"${server[1]}"
    read -rt 30 line <&"${server[0]}" && read -rt 30 line <&"${server[0]}" && jq .result <<<"$line"
}

accept_python() {
    git cat-file -e "$release:node/python" 2>/dev/null || return 0
    git archive "$release" node/python/folklore_memory | tar -xC "$scratch"
    PYTHONPATH=$scratch/node/python "${FOLKLORE_PYTHON:-$target/venv/bin/python}" - "$scratch/served" <<'END'
import sys

from folklore_memory import Memory

memory = Memory(home=sys.argv[1])
lesson = memory.teach("Split refunds", "Refund each card separately.", task="Refund an order")
assert memory.recall("Refund an order")[0].lesson == memory.show(lesson)
assert "each card" in memory.context("Refund an order").text
assert memory.rate(lesson, "helped").state == "trusted"
with memory.run("Refund an order") as run:
    run.step("get_order 7", "paid")
    assert run.end().steps == 1
END
}

# Runs the release's command line, hook, MCP server and Python client against the current daemon.
check_clients() {
    prepare
    local checkout=$PWD current_program released_program command tool
    current_program=$(realpath "$FOLKLORE_PROGRAM")
    released_program=$(realpath "$FOLKLORE_RELEASED_PROGRAM")
    {
        prepare_team
        accept_lessons_and_runs
        accept_imports
        if has_command hook; then
            expect '.hookSpecificOutput.additionalContext | contains("make tariffs")' hook_reply
        fi
        if has_command mcp; then
            expect '.isError | not' mcp_reply teach '{"title": "Trim the journal", "content": "Use --vacuum-size."}'
            expect '.content[0].text | contains("vacuum")' mcp_reply recall '{"query": "Trim the journal"}'
        fi
        accept_python
        for command in status list runs peers jobs stats review why pin sync doctor; do accept "$command"; done
        accept bank list
        if has_command bank members; then accept bank members shop; fi
        accept team status
    } >/dev/null
    echo "ok: $(sort -u "$scratch/accepted" | wc -l) commands and the clients of $release work with this daemon"
}

if [[ $part == all ]]; then check_sync; check_upgrade; check_examples; check_clients; check_api; else "check_$part"; fi
