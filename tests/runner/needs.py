"""What a test can need from the machine."""

import functools
import os
import sys
from collections.abc import Callable
from pathlib import Path

from .process import ROOT, succeeds

MANUAL = "manual tests run only by name"
DATA_SET = "needs the shared data set"


def can_unshare(kinds: str, script: str) -> bool:
    return any(succeeds("unshare", kinds + as_root, "sh", "-c", script) for as_root in ("", "r"))


def reaches_hub() -> bool:
    endpoint = os.environ.get("HF_ENDPOINT", "https://huggingface.co")
    url = f"{endpoint}/ibm-granite/granite-embedding-30m-english/resolve/main/config.json"
    return succeeds("curl", "-fsLI", "--max-time", "60", url)


# The reasons in `#[ignore = "..."]`, each with its check. A test with any other reason is run.
NEEDS: dict[str, Callable[[], bool]] = {
    MANUAL: lambda: False,
    DATA_SET: lambda: (ROOT / os.environ.get("FOLKLORE_SHARED_DATA", "../shared/data")).is_dir(),
    "needs Hugging Face": reaches_hub,
    "needs strace": lambda: succeeds("strace", "-f", "-o", os.devnull, "true"),
    "needs permission to mount": lambda: succeeds("unshare", "-m", "mount", "-t", "tmpfs", "tmpfs", "/mnt"),
    "needs permission to create namespaces": lambda: can_unshare("-mn", "mount -t tmpfs x /mnt && ip link set lo up"),
    "needs mount and pid namespaces": lambda: can_unshare("-mpf", "mount -t proc -o subset=pid proc /proc"),
    "needs /proc": lambda: Path("/proc/self").exists(),
    "needs Unix": lambda: os.name == "posix",
    "needs Linux": lambda: sys.platform == "linux",
    "needs Windows": lambda: os.name == "nt",
}
ALLOWED_WHEN_STRICT = (MANUAL, "needs Windows")


@functools.cache
def is_met(need: str) -> bool:
    return need not in NEEDS or NEEDS[need]()
