"""Reads the example bank's lessons and their reproductions."""

import json
import re
from dataclasses import dataclass, field
from pathlib import Path

import tomllib

HERE = Path(__file__).resolve().parent
BANK = HERE.parents[2] / "docs/examples/library-bank"
# Only the layout and the ranges that this bank uses. Such ranges mean the same in all three ecosystems.
FRONT_MATTER = re.compile(
    r"---\npackage: (?P<ecosystem>cargo|npm|pypi):(?P<package>\S+)\n"
    r'versions: ">=(?P<first>[\d.]+)(?:,? <(?P<end>[\d.]+))?"\n'
    r'when:\n(?P<phrases>(?:  - ".+"\n){1,8})---\n'
)
EXAMPLE = re.compile(r"^```(?P<language>\w+)\n(?P<code>.*?)^```$", re.MULTILINE | re.DOTALL)


class CheckError(Exception):
    """The reason why a lesson fails the check."""


@dataclass(frozen=True, order=True)
class Version:
    major: int
    minor: int = 0
    patch: int = 0

    @classmethod
    def parse(cls, text: str) -> "Version":
        return cls(*map(int, text.split(".")))

    def __str__(self) -> str:
        return f"{self.major}.{self.minor}.{self.patch}"


@dataclass(frozen=True)
class Lesson:
    ecosystem: str
    package: str
    first_version: Version
    end_version: Version | None
    phrases: list[str]
    language: str
    example: str

    def covers(self, version: Version) -> bool:
        return self.first_version <= version and (self.end_version is None or version < self.end_version)

    def phrases_in(self, text: str) -> set[str]:
        return {phrase for phrase in self.phrases if contains_phrase(text, phrase)}


@dataclass(frozen=True)
class Reproduction:
    # The current version of the lesson's package.
    version: str
    # Code that must fail. The code that must succeed is the lesson's own example.
    outdated: str
    # Code that runs before either snippet.
    setup: str = ""
    # Other packages that the snippets need, with their versions.
    companions: dict[str, str] = field(default_factory=dict)
    # Cargo features, as `FEATURE` or `COMPANION/FEATURE`. Default features are off.
    features: list[str] = field(default_factory=list)


def contains_phrase(text: str, phrase: str) -> bool:
    """Matches whole words, in any case and with any style of quotes."""
    pattern = re.sub("['\"`]", "['\"`]", re.escape(phrase))
    if phrase[0].isalnum():
        pattern = rf"\b{pattern}"
    if phrase[-1].isalnum():
        pattern = rf"{pattern}\b"
    return re.search(pattern, text, re.IGNORECASE) is not None


def lesson_files() -> list[Path]:
    return sorted(path for path in BANK.rglob("*.md") if path.name != "README.md")


def read_lesson(path: Path) -> Lesson:
    text = path.read_text()
    header = FRONT_MATTER.match(text)
    if header is None:
        raise CheckError('expected `package`, `versions` (">=A" or ">=A, <B") and `when` with 1 to 8 quoted phrases')
    example = EXAMPLE.search(text)
    if example is None:
        raise CheckError("the lesson needs a fenced example that names its language")
    return Lesson(
        ecosystem=header["ecosystem"],
        package=header["package"],
        first_version=Version.parse(header["first"]),
        end_version=Version.parse(header["end"]) if header["end"] else None,
        phrases=[json.loads(line.removeprefix("  - ")) for line in header["phrases"].splitlines()],
        language=example["language"],
        example=example["code"],
    )


def read_reproduction(ecosystem: str, name: str) -> Reproduction:
    tables = tomllib.loads((HERE / f"{ecosystem}.toml").read_text())
    if name not in tables:
        raise CheckError(f"no reproduction: add [{name}] to {ecosystem}.toml")
    return Reproduction(**tables[name])
