//! Tool calls around one error, and lessons about it, for unit tests.

use folklore_fixes::Analysis;
use folklore_protocol::{LessonDraft, LessonKind};

/// An action and its observation.
pub(super) type Call = (&'static str, &'static str);

pub(super) const FAIL: Call =
    ("python3 app.py", "<returncode>1</returncode>\nModuleNotFoundError: No module named 'yaml'");
pub(super) const PASS: Call = ("python3 app.py", "done");
pub(super) const FIX: Call = ("pip install pyyaml", "Successfully installed pyyaml-6.0");
pub(super) const BLOCKED_FIX: Call =
    ("pip install pyyaml", "<returncode>127</returncode>\nbash: pip: command not found");
pub(super) const OTHER_FIX: Call = ("apt-get install -y python3-yaml", "done");
pub(super) const EDIT: Call = ("sed -i 's/old/new/' app.py", "");

/// A lesson without an error tag.
pub(super) fn prose_lesson(content: &str) -> LessonDraft {
    LessonDraft {
        kind: LessonKind::Pitfall,
        title: "Set up the project".into(),
        applies_when: String::new(),
        not_when: String::new(),
        content: content.into(),
        task: String::new(),
        domain: String::new(),
        tags: Vec::new(),
    }
}

/// A lesson that recommends [`FIX`] for the error of [`FAIL`].
pub(super) fn tagged_lesson() -> LessonDraft {
    let tag = Analysis::of(FAIL.0, FAIL.1).causes[0].exact_tag.clone();
    LessonDraft { tags: vec![tag], ..prose_lesson("Run `pip install pyyaml` first.") }
}
