"""Reads and writes a mailbox's files on the host, to stage what would take members months."""

from collections.abc import Iterable, Mapping

import blake3
import zstandard

from .servers import GitServer

HEADER = b"folklore bundle 1\n"
CHECKSUM_BYTES = 32


def entries(bundle: bytes) -> list[bytes]:
    """The bank's id, then each record and its lesson, then an empty entry."""
    data = zstandard.ZstdDecompressor().decompressobj().decompress(bundle[len(HEADER) : -CHECKSUM_BYTES])
    found, start = [], 0
    while start < len(data):
        end = start + 4 + int.from_bytes(data[start : start + 4], "little")
        found.append(data[start + 4 : end])
        start = end
    return found


def encode(parts: Iterable[bytes], header: bytes = HEADER) -> bytes:
    data = header + zstandard.compress(b"".join(len(part).to_bytes(4, "little") + part for part in parts), 1)
    return data + blake3.blake3(data).digest()


def split(bundle: bytes) -> list[bytes]:
    """A bundle for each record that has a lesson, as if each had been pushed alone."""
    bank, *rest = entries(bundle)[:-1]
    pairs = zip(rest[::2], rest[1::2], strict=True)
    return [encode([bank, record, lesson, b""]) for record, lesson in pairs if lesson]


def path_of(bundle: bytes) -> str:
    name = blake3.blake3(bundle).hexdigest()
    return f"records/{name[0]}/{name[1]}/{name[2:32]}"


class Mailbox:
    """One ref in a repository of the server."""

    def __init__(self, server: GitServer, repository: str, ref: str) -> None:
        self.server = server
        self.repository = repository
        self.ref = ref

    def git(self, *args: str, stdin: bytes = b"") -> bytes:
        return self.server.git(self.repository, *args, stdin=stdin)

    def paths(self) -> list[str]:
        return self.git("ls-tree", "-r", "--name-only", self.ref, "records").decode().split()

    def commits(self) -> int:
        return int(self.git("rev-list", "--count", self.ref))

    def commit(self, changes: Iterable[Mapping[str, bytes]]) -> None:
        """Add one commit for each set of files."""
        stream: list[bytes] = []
        for files in changes:
            parent = "" if stream else f"from {self.ref}^0\n"
            stream.append(f"commit {self.ref}\ncommitter t <t@example.com> 0 +0000\ndata 0\n{parent}".encode())
            for path, data in files.items():
                stream.append(f"M 100644 inline {path}\ndata {len(data)}\n".encode() + data + b"\n")
        self.git("fast-import", stdin=b"".join(stream))

    def push_each(self, bundles: Iterable[bytes]) -> None:
        self.commit({path_of(bundle): bundle} for bundle in bundles)
