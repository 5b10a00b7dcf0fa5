"""Makes a release's files from its wheel, so that the programs are compiled once: the archive for the wheel's target,
its checksum, and the install script.
"""

import argparse
import hashlib
import shutil
import tempfile
import zipfile
from pathlib import Path, PurePosixPath


def write_archive(wheel: Path, target: str, out: Path) -> None:
    name = f"folklore-{target}"
    with tempfile.TemporaryDirectory() as staging, zipfile.ZipFile(wheel) as contents:
        root = Path(staging, name)
        (root / "bin").mkdir(parents=True)
        for member in map(PurePosixPath, contents.namelist()):
            if member.match("*.data/scripts/*"):
                (root / "bin" / member.name).write_bytes(contents.read(str(member)))
                (root / "bin" / member.name).chmod(0o755)
            elif member.parts[1:2] == ("licenses",):
                (root / member.name).write_bytes(contents.read(str(member)))
        if missing := {"folklore", "folklore-sim", "LICENSE", "NOTICE"} - {path.stem for path in root.rglob("*")}:
            raise SystemExit(f"{wheel} lacks {', '.join(sorted(missing))}")
        kind = "zip" if "windows" in target else "gztar"
        archive = Path(shutil.make_archive(str(out / name), kind, staging, name))
    checksum = f"{hashlib.sha256(archive.read_bytes()).hexdigest()}  {archive.name}\n"
    Path(f"{archive}.sha256").write_bytes(checksum.encode())


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("wheel", type=Path)
    parser.add_argument("--target", required=True, help="the Rust target that the wheel was built for")
    parser.add_argument("--url", required=True, help="the address of the directory that the files will be served from")
    parser.add_argument("--out", required=True, type=Path)
    args = parser.parse_args()
    args.out.mkdir(parents=True, exist_ok=True)
    write_archive(args.wheel, args.target, args.out.resolve())
    script = Path(__file__).with_name("install.ps1" if "windows" in args.target else "install.sh")
    (args.out / script.name).write_bytes(script.read_bytes().replace(b"@URL@", args.url.encode()))


if __name__ == "__main__":
    main()
