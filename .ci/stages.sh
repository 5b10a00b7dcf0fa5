# shellcheck shell=bash
# For the scripts in this folder.

# stage NAME COMMAND...: runs the command under a heading, and prints its time. Under `set -e`, a failure ends the script.
# If STAGE_TIMES names a file, the time is also appended to it.
stage() {
    local name=$1 began=$SECONDS
    shift
    printf '\n== %s\n' "$name"
    "$@"
    printf '%7d s  %s\n' $((SECONDS - began)) "$name" | tee -a "${STAGE_TIMES:-/dev/null}"
}
