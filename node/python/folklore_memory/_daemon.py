"""Finds and starts the daemon of a local home."""

import json
import logging
import os
import re
import shutil
import subprocess
import sys
from contextlib import suppress
from dataclasses import dataclass, field
from importlib import metadata
from ipaddress import ip_address
from pathlib import Path
from urllib.parse import urlsplit

from ._errors import UnavailableError

logger = logging.getLogger("folklore_memory")

if sys.platform == "win32":
    _PROGRAM, _CREATION_FLAGS = "folklore.exe", subprocess.CREATE_NO_WINDOW
else:
    _PROGRAM, _CREATION_FLAGS = "folklore", 0


@dataclass(frozen=True)
class Endpoint:
    url: str
    token: str = field(repr=False)

    def advice(self) -> str | None:
        """Why this daemon might not know a route or field, and what to do."""
        return f"the daemon at {self.url} may be older than this package: if so, upgrade and restart it"


@dataclass(frozen=True)
class LocalEndpoint(Endpoint):
    version: str

    def advice(self) -> str | None:
        return _advice.get(self)


# The local daemons whose version this process has checked. The value is a warning if one is still outdated.
_advice: dict[LocalEndpoint, str | None] = {}


@dataclass(frozen=True)
class LocalDaemon:
    home: Path
    autostart: bool

    def find(self) -> LocalEndpoint | None:
        """The address and token, which change at every start."""
        with suppress(OSError, ValueError, KeyError, TypeError):
            notice = json.loads((self.home / "daemon.json").read_bytes())
            url = f"http://{notice['http']}"
            # A copy of a live home contains the address and token of the original's daemon.
            if notice.get("directory") not in (None, _identity(self.home)):
                return None
            # This token grants full control, so it must not leave the machine whatever the file says.
            if ip_address(urlsplit(url).hostname or "").is_loopback:
                return LocalEndpoint(url, str(notice["token"]), str(notice.get("version", "")))
        return None

    def find_current(self, timeout: float) -> Endpoint | None:
        """Like `find`, but a daemon that this process has not met yet is first restarted if it is outdated."""
        found = self.find()
        if not found or found in _advice:
            return found
        _advice[found] = None
        warning = self._restart_outdated(timeout) if self.autostart else None
        if (current := self.find()) == found and (warning := warning or _compare_with_package(found)):
            _advice[found] = warning
            logger.warning("%s", warning)
        return current

    def _restart_outdated(self, timeout: float) -> str | None:
        """Leaves the decision to the program, which knows its own commit. Returns its reason for not restarting."""
        with suppress(UnavailableError, OSError, subprocess.TimeoutExpired):
            command = [find_program(), "--data", str(self.home), "restart-outdated"]
            # Not killed after the timeout, when it may have stopped one daemon and not yet started the next.
            process = subprocess.Popen(
                command,
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                stderr=subprocess.PIPE,
                creationflags=_CREATION_FLAGS,
            )
            _, error = process.communicate(timeout=timeout)
            if process.returncode == 1:
                return error.decode(errors="replace").strip().removeprefix("folklore: ")
        return None

    def start(self, timeout: float) -> Endpoint:
        """Start the daemon if that is allowed and none runs. It outlives this process."""
        if self.autostart:
            command = [find_program(), "--data", str(self.home), "up", "--detach"]
            env = {name: value for name, value in os.environ.items() if name != "FOLKLORE_URL"}
            try:
                subprocess.run(
                    command,
                    input=b"",
                    env=env,
                    capture_output=True,
                    timeout=timeout,
                    check=True,
                    creationflags=_CREATION_FLAGS,
                )
            except subprocess.CalledProcessError as error:
                reason = error.stderr.decode(errors="replace").strip()
                raise UnavailableError(f"cannot start the daemon: {reason}") from error
            except (OSError, subprocess.TimeoutExpired) as error:
                raise UnavailableError(f"cannot start the daemon: {error}") from error
        if endpoint := self.find():
            return endpoint
        raise UnavailableError(f"no daemon runs for {self.home}: start one with `folklore up --detach`")


def _compare_with_package(daemon: LocalEndpoint) -> str | None:
    """A warning if the daemon is older, or states no version."""
    own = "0"
    with suppress(metadata.PackageNotFoundError):
        own = metadata.version("folklore-memory")
    theirs, ours = ([int(number) for number in re.findall(r"\d+", text)[:3]] for text in (daemon.version, own))
    if theirs >= ours:
        return None
    return "the daemon is older than this package: stop it with `folklore down` and start it with the new program"


def _identity(directory: Path) -> str:
    """As the daemon writes it. On Windows, Python 3.12 and later report wider numbers than the daemon uses."""
    stat = directory.stat()
    if sys.platform == "win32":
        return f"{stat.st_dev % 2**32}:{stat.st_ino % 2**64}"
    return f"{stat.st_dev}:{stat.st_ino}"


def user_directory(variable: str, default: str) -> Path:
    """The XDG directory in `variable`, else %LOCALAPPDATA% on Windows and `default` elsewhere."""
    local = os.environ.get("LOCALAPPDATA") if sys.platform == "win32" else None
    return Path(os.environ.get(variable) or local or os.path.expanduser(default))


def default_home() -> Path:
    return Path(os.environ.get("FOLKLORE_DATA") or user_directory("XDG_DATA_HOME", "~/.local/share") / "folklore")


def find_program() -> str:
    """$FOLKLORE_PROGRAM, else the binary installed with this package, else the one on the PATH."""
    if program := os.environ.get("FOLKLORE_PROGRAM"):
        return program
    with suppress(metadata.PackageNotFoundError):
        for file in metadata.files("folklore-memory") or []:
            if file.name == _PROGRAM and os.path.isfile(file.locate()):
                return str(file.locate())
    if program := shutil.which("folklore"):
        return program
    raise UnavailableError("the folklore program was not found: put it on the PATH or set FOLKLORE_PROGRAM")
