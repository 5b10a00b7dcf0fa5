"""Checks that no crate depends on what its job rules out, on every platform and with all features."""

import json
import re
import subprocess
import sys
from pathlib import Path

ASYNC_IO = "tokio|libp2p.*|reqwest"
# Every other crate of the daemon depends on one of these.
DAEMON = "stats|banks|script-engine|dashboard"
# The directories of workspace members, and what they must not reach: members by directory, other crates by name.
RULES = {
    "protocol/.*": f"{ASYNC_IO}|sled|(store|node|sim)/.*",
    "store/.*": f"{ASYNC_IO}|(node|sim)/.*",
    "sim/.*": f"{ASYNC_IO}|node/.*",
    # These run in a process of their own, and reach the daemon over HTTP.
    "node/(client|gateway|hooks)/": f"node/({DAEMON})/",
    "node/formats/": ASYNC_IO,
    "node/models/": "libp2p.*",
    "node/script-engine/": f"{ASYNC_IO}|(protocol|store)/.*",
    "node/net/": "axum|reqwest|store/",
}
# The simulator's tests must be deterministic too.
WITH_DEV_DEPENDENCIES = "sim/"


def main() -> int:
    command = ["cargo", "metadata", "--locked", "--all-features", "--format-version=1"]
    metadata = json.loads(subprocess.check_output(command))
    members = metadata["workspace_members"]
    edges = {node["id"]: node["deps"] for node in metadata["resolve"]["nodes"]}
    labels = {
        package["id"]: Path(package["manifest_path"]).parent.relative_to(metadata["workspace_root"]).as_posix() + "/"
        if package["id"] in members
        else package["name"]
        for package in metadata["packages"]
    }

    def reached(start: str, pattern: str) -> list[str]:
        seen, pending = {start}, [start]
        while pending:
            package = pending.pop()
            for edge in edges[package]:
                is_dev = all(kind["kind"] == "dev" for kind in edge["dep_kinds"])
                if edge["pkg"] not in seen and (not is_dev or labels[package] == WITH_DEV_DEPENDENCIES):
                    seen.add(edge["pkg"])
                    pending.append(edge["pkg"])
        return sorted({labels[it] for it in seen - {start} if re.fullmatch(pattern, labels[it])})

    status = 0
    for member in members:
        banned = "|".join(pattern for layer, pattern in RULES.items() if re.fullmatch(layer, labels[member]))
        if found := reached(member, banned):
            print(f"{labels[member]} must not depend on {', '.join(found)}")
            status = 1
        elif banned:
            print(f"{labels[member]} reaches none of {banned}")
    node = next(member for member in members if labels[member] == "node/")
    if len(reached(node, "tokio|libp2p|sled|reqwest|store/")) != 5:
        sys.exit("the check does not see the dependencies of node/, so it proves nothing")
    return status


if __name__ == "__main__":
    sys.exit(main())
