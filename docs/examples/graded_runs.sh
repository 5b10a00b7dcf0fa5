#!/bin/sh
# Records graded runs until a lesson is disabled, for docs/guides/control-group.md.
#
# The shop has dropped its reserve account, so a run fails exactly if it gets the lesson that names it.
set -eu

task="Refund a damaged parcel."
for _ in $(seq 200); do
    run=$(folklore begin "$task" 2> /dev/null)
    lessons=$(folklore recall --run "$run" --format compact "$task" 2> /dev/null)
    case $lessons in
        *"reserve account"*) outcome=failure ;;
        *) outcome=success ;;
    esac
    folklore end "$run" --outcome "$outcome" > /dev/null
    if folklore list --json | grep -E '"stopped": ?true' > /dev/null; then
        exit 0
    fi
done
echo "No lesson was disabled. Are A/B tests on?" >&2
exit 1
