"""Counts the real notes that lose a word or are held: `python3 -m tests.evaluations.privacy.notes PROGRAM FOLDER`.

FOLDER has instruction files of public repositories, which keep their licences and are not part of this one. Each
damaged or held lesson is printed to stderr, because only a reader can tell whether that had a cause.
"""

import json
import sys

from .measure import report, started

TEXT_FIELDS = ("title", "applies_when", "content")


def main(program: str, folder: str) -> None:
    with started(program) as node:
        node.json("import", folder, "--bank", "team")
        lessons = [json.loads(line) for line in node.run("export", "--bank", "team").stdout.splitlines()]
        texts = [[lesson.get(field, "") for field in TEXT_FIELDS] for lesson in lessons]
        damaged = [json.dumps(text, ensure_ascii=False) for text in texts if "[REDACTED:" in "".join(text)]
        report("notes that lost a word", damaged, len(lessons))
        held = [json.dumps([it["reason"], it["text"]], ensure_ascii=False) for it in node.json("approve")["lessons"]]
        report("notes that are held", held, len(lessons))


if __name__ == "__main__":
    main(*sys.argv[1:])
