# shellcheck shell=bash
# Starts the two sites of docs/how-it-works.md, and defines that page's commands. Source it in the repository's root.
#
# It needs the loopback ports 17878 to 17880 and 17885. `finish` stops everything, and deletes the sites' data.

export OPENAI_API_KEY=unused HF_HUB_OFFLINE=1
TOUR_MODEL=http://127.0.0.1:17879
declare -A TOUR_PORT=([A]=17878 [B]=17880)
declare -A TOUR_DATA=([A]=$(mktemp -d) [B]=$(mktemp -d))
TOUR_PIDS=()

# Makes the following commands, and the agent, use site A or site B.
at_site() {
    export FOLKLORE_DATA=${TOUR_DATA[$1]} OPENAI_BASE_URL=http://127.0.0.1:${TOUR_PORT[$1]}/v1
}

agent() {
    python3 docs/examples/tour_agent.py "$@"
}

# The same agent with the model's own address as its base URL, and without the script tool.
plain_agent() {
    OPENAI_BASE_URL=$TOUR_MODEL/v1 agent --no-script "$@"
}

# An agent without tools, which picks the account for a refund.
booking_agent() {
    agent --no-tools "$@"
}

# Prints the latest run's prompt, as the model received it.
last_prompt() {
    curl -fsS "$TOUR_MODEL/prompt"
}

# wait_for PATTERN COMMAND...: repeats the command until its output has the pattern.
wait_for() {
    local pattern=$1
    shift
    for _ in {1..600}; do
        if "$@" 2> /dev/null | grep -E "$pattern" > /dev/null; then
            return 0
        fi
        sleep 0.2
    done
    echo "'$*' never printed '$pattern'" >&2
    return 1
}

# Waits until this site has so many lessons, and none of them is pending review.
wait_for_lessons() {
    wait_for "^$1 of $1 " folklore list
    wait_for '^0$' count_pending
}

count_pending() {
    folklore list --held | grep -c bafk || true
}

restart_site_b() {
    folklore --data "${TOUR_DATA[B]}" down
    folklore --data "${TOUR_DATA[B]}" up --detach "$@"
}

# Site B gets a network key that site A lacks, so both keep running and neither can reach the other.
cut_link() {
    local key=${TOUR_DATA[B]}/other-network.key
    (umask 077 && printf '/key/swarm/psk/1.0.0/\n/base16/\n%064d\n' 1 > "$key")
    restart_site_b --psk "$key" &> /dev/null
}

heal_link() {
    restart_site_b &> /dev/null
    folklore --data "${TOUR_DATA[B]}" sync --wait --timeout 120 &> /dev/null
}

finish() {
    kill "${TOUR_PIDS[@]}"
    wait "${TOUR_PIDS[@]}" || true
    for data in "${TOUR_DATA[@]}"; do
        folklore --data "$data" down &> /dev/null
        rm -r "$data"
    done
    unset FOLKLORE_DATA OPENAI_BASE_URL OPENAI_API_KEY HF_HUB_OFFLINE
}

start_sites() {
    local options=(--upstream "$TOUR_MODEL" --model scripted) ticket site
    python3 docs/examples/tour_model.py 17879 &
    TOUR_PIDS+=($!)
    wait_for scripted curl -fs "$TOUR_MODEL/v1/models"
    at_site A
    ticket=$(folklore fleet init "${options[@]}" --gateway-port "${TOUR_PORT[A]}" --address 127.0.0.1:17885 \
        --customer-data identifiers --trials off --pool-cases off 2> /dev/null)
    at_site B
    folklore fleet join "$ticket" "${options[@]}" --gateway-port "${TOUR_PORT[B]}" --pool-cases off &> /dev/null
    for site in B A; do
        at_site "$site"
        # A run ends after a second of silence, and waits longer for its lessons, in case the machine is busy.
        folklore gateway --idle-seconds 1 --wait-ms 10000 &> /dev/null &
        TOUR_PIDS+=($!)
        wait_for scripted curl -fs "$OPENAI_BASE_URL/models"
    done
}

start_sites
