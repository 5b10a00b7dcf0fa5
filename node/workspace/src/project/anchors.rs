//! Anchors: the paths, scripts and identifiers that a lesson names, and that its author's checkout had.
//!
//! They are recorded in the evidence of the author's claim. A tag would make a lesson's id depend on the checkout, so
//! that a copy, a repeated import or a withdrawn lesson would no longer be recognised.
//!
//! Evidence cannot gain a field, so anchors are entries of [`Evidence::injected`], in which released nodes accept any 32
//! bytes. An entry is [`MARKER`] and up to eight fingerprints. A reader finds the names in the lesson's text again, and
//! keeps those with a recorded fingerprint.

pub(crate) mod extract;

use std::{
    collections::BTreeSet,
    fmt,
    path::{Component, Path},
};

use folklore_protocol::{Evidence, LessonDraft, LessonId, MAX_INJECTED};

pub(crate) use self::extract::named_in;

/// Stored in signed records, like [`HASH_CONTEXT`] and the prefixes of [`Kind`].
const MARKER: &[u8; 8] = b"anchors1";
const HASH_CONTEXT: &str = "folklore anchor 1";
const FINGERPRINT_BYTES: usize = 3;
const FINGERPRINTS_PER_ENTRY: usize = 8;
/// The anchors of one lesson.
const MAX_ANCHORS: usize = 32;
const MAX_NAME_BYTES: usize = 160;
pub(super) const ANY_DEPTH: &str = "**/";

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    /// A file or folder, relative to any folder of the checkout.
    Path,
    /// A script of npm, Composer or Deno.
    Script,
    MakeTarget,
    JustRecipe,
    /// A word in the source.
    Identifier,
    /// The file or folder that a lesson is limited to: from the root, or after [`ANY_DEPTH`] below any folder. It is
    /// never recorded, so only the checkout's history shows whether it has existed.
    Scope,
}

impl Kind {
    const ALL: [Self; 6] =
        [Self::Path, Self::Script, Self::MakeTarget, Self::JustRecipe, Self::Identifier, Self::Scope];

    fn prefix(self) -> &'static str {
        match self {
            Self::Path => "path:",
            Self::Script => "script:",
            Self::MakeTarget => "make:",
            Self::JustRecipe => "just:",
            Self::Identifier => "identifier:",
            Self::Scope => "scope:",
        }
    }
}

/// A name that a checkout may have. It is one line, and as a path it stays below the folder that it is joined to.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Anchor {
    pub(super) kind: Kind,
    pub(super) name: String,
}

impl Anchor {
    fn new(kind: Kind, name: &str) -> Option<Self> {
        let (checked, further) = match kind {
            Kind::Path => (name, ""),
            Kind::Scope => (name.strip_prefix(ANY_DEPTH).unwrap_or(name), " ()"),
            _ => (name, ":"),
        };
        let is_allowed = |c: char| is_path_char(c) || further.contains(c);
        let is_inside = |part| matches!(part, Component::Normal(name) if !name.eq_ignore_ascii_case(".git"));
        let is_valid = name.len() <= MAX_NAME_BYTES
            && name.contains(char::is_alphabetic)
            && checked.chars().all(is_allowed)
            && Path::new(name).components().all(is_inside);
        is_valid.then(|| Self { kind, name: name.to_owned() })
    }

    /// The anchor for the fixed start of a lesson's path pattern.
    pub fn scope(start: &str) -> Option<Self> {
        Self::new(Kind::Scope, start)
    }

    pub(crate) fn is_scope(&self) -> bool {
        self.kind == Kind::Scope
    }

    fn encoded(&self) -> String {
        format!("{}{}", self.kind.prefix(), self.name)
    }
}

impl fmt::Display for Anchor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let noun = match self.kind {
            Kind::Path | Kind::Identifier => "",
            Kind::Script => "the script ",
            Kind::MakeTarget => "the make target ",
            Kind::JustRecipe => "the recipe ",
            Kind::Scope => "the lesson's path ",
        };
        write!(f, "{noun}`{}`", self.name.trim_start_matches(ANY_DEPTH))
    }
}

fn is_path_char(c: char) -> bool {
    c.is_alphanumeric() || "_-./@+".contains(c)
}

/// Whether a name from a repository can stand in a line of Folklore's own, between backticks.
pub(super) fn is_plain(name: &str) -> bool {
    name.len() <= MAX_NAME_BYTES && name.chars().all(is_path_char)
}

/// Anchors as the HTTP API spells them, such as `path:scripts/seed.sh`.
pub fn encode(anchors: &[Anchor]) -> Vec<String> {
    anchors.iter().map(Anchor::encoded).collect()
}

/// The inverse of [`encode`]. Skips invalid names and unknown kinds.
pub fn decode(texts: &[String]) -> Vec<Anchor> {
    let decode_one =
        |text: &String| Kind::ALL.into_iter().find_map(|kind| Anchor::new(kind, text.strip_prefix(kind.prefix())?));
    texts.iter().filter_map(decode_one).collect()
}

/// Records in `evidence` that the checkout of the project with the tag `project` has these anchors of `lesson`.
pub fn record(lesson: &LessonDraft, project: &str, anchors: &[Anchor], evidence: &mut Evidence) {
    let key = key(lesson, project);
    let fingerprints: Vec<_> = anchors.iter().take(MAX_ANCHORS).map(|anchor| fingerprint(&key, anchor)).collect();
    let room = MAX_INJECTED.saturating_sub(evidence.injected.len());
    for group in fingerprints.chunks(FINGERPRINTS_PER_ENTRY).take(room) {
        let bytes = [MARKER.as_slice(), group.as_flattened()].concat();
        let mut entry = [0; 32];
        entry[..bytes.len()].copy_from_slice(&bytes);
        evidence.injected.push(LessonId(entry));
    }
    evidence.injected.sort();
    evidence.injected.dedup();
}

/// The anchors that any author of `lesson` recorded in a checkout of the project with the tags `projects`.
pub fn recorded(lesson: &LessonDraft, evidence: &[Evidence], projects: &[String]) -> Vec<Anchor> {
    let entries = evidence.iter().flat_map(|it| &it.injected).filter_map(|entry| entry.0.strip_prefix(MARKER));
    let fingerprints: BTreeSet<&[u8]> = entries.flat_map(|entry| entry.chunks(FINGERPRINT_BYTES)).collect();
    if fingerprints.is_empty() {
        return Vec::new();
    }
    let keys: Vec<_> = projects.iter().filter(|tag| lesson.tags.contains(tag)).map(|tag| key(lesson, tag)).collect();
    let mut anchors = named_in(&lesson.content);
    anchors.retain(|anchor| keys.iter().any(|key| fingerprints.contains(fingerprint(key, anchor).as_slice())));
    anchors.truncate(MAX_ANCHORS);
    anchors
}

/// Claims outlive an erased lesson. Without its content, their fingerprints reveal no name.
fn key(lesson: &LessonDraft, project: &str) -> [u8; 32] {
    blake3::derive_key(HASH_CONTEXT, format!("{project}\n{}", lesson.content).as_bytes())
}

fn fingerprint(key: &[u8; 32], anchor: &Anchor) -> [u8; FINGERPRINT_BYTES] {
    let hash = blake3::keyed_hash(key, anchor.encoded().as_bytes());
    hash.as_bytes().first_chunk().copied().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use folklore_protocol::LessonKind;

    use super::*;

    fn lesson(content: &str) -> LessonDraft {
        LessonDraft {
            kind: LessonKind::Strategy,
            title: "Seeds".into(),
            applies_when: String::new(),
            not_when: String::new(),
            content: content.into(),
            task: String::new(),
            domain: String::new(),
            tags: vec!["project:loom".into(), "project:shop".into()],
        }
    }

    #[test]
    fn only_recorded_names_are_read_back_and_only_for_their_project() {
        let lesson = lesson("Run scripts/seed.sh, which writes out/yarns.db.");
        let anchors = named_in("scripts/seed.sh");
        let mut evidence = [Evidence::told("agent")];
        record(&lesson, "project:loom", &anchors, &mut evidence[0]);
        assert_eq!(encode(&recorded(&lesson, &evidence, &["project:loom".into()])), ["path:scripts/seed.sh"]);
        assert_eq!(recorded(&lesson, &evidence, &["project:shop".into()]), []);
        assert_eq!(evidence[0].injected[0].0[..12], *b"anchors1\x47\x29\x52\0", "the stored form must not change");
    }

    #[test]
    fn evidence_stays_canonical_however_many_names_there_are() {
        let names: Vec<String> = (0..100).map(|n| format!("src/part{n}.rs")).collect();
        let lesson = lesson(&names.join(" "));
        for (given, expected) in [(0, MAX_ANCHORS), (31, FINGERPRINTS_PER_ENTRY), (32, 0)] {
            let injected = (0..given).map(|n| LessonId([8 * n; 32])).collect();
            let mut evidence = Evidence { injected, ..Evidence::told("agent") };
            record(&lesson, "project:loom", &named_in(&lesson.content), &mut evidence);
            assert_eq!(evidence, evidence.clone().normalised());
            assert_eq!(recorded(&lesson, &[evidence], &lesson.tags).len(), expected);
        }
    }

    #[test]
    fn names_that_leave_the_checkout_or_their_line_are_not_decoded() {
        let invalid = ["path:/a", "path:a/../../b", "path:C:/a", "path:.git/config", "path:", "make:a\nb", "new:a"];
        assert_eq!(decode(&invalid.map(String::from)), []);
    }
}
