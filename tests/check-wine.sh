#!/usr/bin/env bash
# Runs the Windows program under Wine beside a Linux node: check-wine.sh FOLKLORE.EXE FOLKLORE. See
# docs/reference/configuration.md#platforms.
set -euo pipefail
(($# == 2)) || { echo "usage: $0 FOLKLORE.EXE FOLKLORE" >&2; exit 2; }

scratch=$(mktemp -d)
export HF_HUB_OFFLINE=1 HOME=$scratch WINEPREFIX=$scratch/wine WINEDEBUG=-all WINEDLLOVERRIDES=mscoree,mshtml=
unset XDG_DATA_HOME
native=$(realpath "$2")
trap '"$native" --data "$scratch/linux" down >/dev/null; wineserver -k || true; wineserver -w; rm -rf "$scratch"' EXIT

program="$scratch/with space/folklore.exe"
mkdir "$scratch/with space" "$scratch/shop"
cp "$1" "$program"
# Rust's standard library imports this function, which Wine 8 lacks.
x86_64-w64-mingw32-gcc -shared -x c - -o "$scratch/with space/bcryptprimitives.dll" <<'C'
unsigned char SystemFunction036(void *, unsigned long);
__declspec(dllexport) int ProcessPrng(void *data, unsigned long long size) { return SystemFunction036(data, size); }
C
mkdir "$WINEPREFIX"
wineserver -p
wineboot --init >/dev/null 2>&1

windows() { wine "$program" "$@"; }
linux() { "$native" --data "$scratch/linux" "$@"; }
ok() { echo "ok: $*"; }

# expect FILTER NODE ARGUMENT...: waits until the command's answer satisfies the jq filter.
expect() {
    local deadline=$((SECONDS + 120)) answer
    until answer=$("$2" --json "${@:3}" 2>&1 || true) && [[ $(jq "$1" <<<"$answer" 2>&1) == true ]]; do
        ((SECONDS < deadline)) || { echo "FAILED: '${*:2}' does not satisfy '$1': $answer" >&2; exit 1; }
        sleep 0.2
    done
}

# hook NODE SESSION EVENT [FIELDS]: sends a Claude Code event, and prints the reply.
hook() {
    local cwd=$scratch/shop
    [[ $1 == linux ]] || cwd='C:\work\shop'
    jq -n --arg session "$2" --arg event "$3" --arg cwd "$cwd" --arg call "$RANDOM$RANDOM" \
        "{session_id: \$session, hook_event_name: \$event, cwd: \$cwd, tool_use_id: \$call} + ${4:-{\}}" |
        "$1" hook claude-code --bank team
}

error="ModuleNotFoundError: No module named 'yaml'"
call() { echo "{tool_name: \"Bash\", tool_input: {command: \"$1\"}, $2}"; }
fails() { hook "$1" "$2" PostToolUseFailure "$(call 'python report.py' "error: \"Exit code 1\r\n$error\r\n\"")"; }
succeeds() { hook "$1" "$2" PostToolUse "$(call "$3" 'tool_response: {stdout: "done\r\n"}')"; }

# is_warned NODE: waits until a new conversation gets the fix. A hook gives up on a daemon that is slow or starting.
is_warned() {
    local deadline=$((SECONDS + 120))
    until [[ $(fails "$1" "s$RANDOM$RANDOM") == *"pip install pyyaml"* ]]; do
        ((SECONDS < deadline)) || { echo "FAILED: the hook at $1 does not give the fix" >&2; exit 1; }
    done
}

for project in "$scratch/shop" "$WINEPREFIX/drive_c/work/shop"; do
    mkdir -p "$project/.git"
    printf '[remote "origin"]\r\nurl = https://example.com/acme/shop\r\n' >"$project/.git/config"
done

# The substitution would never end if the daemon kept this pipe open.
pid=$(windows --json up --detach | jq -e .pid)
ls "$WINEPREFIX"/drive_c/users/*/AppData/Local/folklore/identity.key >/dev/null
ok "the daemon starts in the background, with its home in LOCALAPPDATA"

{
    linux up --detach
    linux bank create team
    windows bank join "$(linux --json bank invite team | jq -r .ticket)"
    hook windows first UserPromptSubmit '{prompt: "Print the report"}'
    fails windows first
    succeeds windows first 'pip install pyyaml'
    succeeds windows first 'python report.py'
    hook windows first Stop '{last_assistant_message: "Done."}'
} >/dev/null
expect '.lessons | length == 1' windows list --bank team
is_warned windows
ok "it learns a fix through the hook"

is_warned linux
id=$(linux --json teach --bank team <<<'{"kind": "strategy", "title": "Rotate the logs", "content": "Send USR1."}' | jq -r .id)
expect '.lesson.content == "Send USR1."' windows show "$id"
ok "it syncs with a Linux node, both ways"

linux down >/dev/null
wine taskkill /F /PID "$pid" >/dev/null
is_warned windows
expect ".pid != $pid" windows status
expect '.lessons | length == 2' windows list --bank team
# Only the checks that miss the stopped peer may fail.
expect '[.checks[] | select(.ok | not) | .name[:4]] - ["peer", "sync"] == []' windows doctor --verify
ok "after a kill, a hook restarts it and both lessons are there"

is_stored() { grep -rqa "Send USR1" "$WINEPREFIX"/drive_c/users/*/AppData/Local/folklore/store/bank; }
is_stored
windows forget "$id" >/dev/null
expect '.lessons | length == 1' windows list --bank team
windows backup 'C:\home.backup' >/dev/null
expect .stopped windows down
! is_stored || { echo "FAILED: compaction left a forgotten text" >&2; exit 1; }
ok "it compacts the store and stops on request"

rm -r "$scratch/linux"
linux restore "$WINEPREFIX/drive_c/home.backup" >/dev/null
is_warned linux
ok "its backup is restored on Linux"
