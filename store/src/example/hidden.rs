//! What may have decided an answer, and stays at its node. An example has only hashes of it.

const TAG_PREFIX: &str = "unseen:";
/// A recorded prompt ends with this, the hash of its attachments and `]`.
const ATTACHMENT_START: &str = "[attachment ";

/// Hashes, each of which is zero if there was nothing to hash.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Hidden {
    /// The images, recordings and files of all prompts so far.
    pub attachments: u32,
    /// The values that are masked in the situation's texts.
    pub values: u32,
    /// The result of the latest action, if that was a call.
    pub result: u32,
}

impl Hidden {
    /// The hash of some words, whatever their case. It is stored, so it must never change.
    pub fn hash<'a>(words: impl IntoIterator<Item = &'a str>) -> u32 {
        let text = Vec::from_iter(words).join(" ").to_lowercase();
        if text.is_empty() { 0 } else { (hash(&text) as u32).max(1) }
    }

    /// `prompt` as it is recorded if it came with attachments that have this hash.
    pub fn with_attachments(prompt: &str, hash: u32) -> String {
        format!("{prompt}\n{ATTACHMENT_START}{hash:08x}]")
    }

    /// Takes the hash of the attachments from a recorded prompt, and returns the rest.
    pub(super) fn take_attachments<'p>(&mut self, prompt: &'p str) -> &'p str {
        let Some((text, hex)) = prompt.strip_suffix(']').and_then(|it| it.rsplit_once(ATTACHMENT_START)) else {
            return prompt;
        };
        if hex.len() != 8 || u32::from_str_radix(hex, 16).is_err() {
            return prompt;
        }
        self.attachments = Self::hash([&self.attachments.to_string(), hex]);
        text.trim_end()
    }

    /// A masked word is left out, because the hash must not confirm a guess of it.
    pub(super) fn note_result(&mut self, output: &str) {
        let words = output.split(|it: char| it.is_whitespace() || matches!(it, '"' | ','));
        let is_plain = |word: &&str| !word.is_empty() && !word.contains("redacted") && !word.contains("REDACTED");
        self.result = Self::hash(words.filter(is_plain).chain(["result"]));
    }

    pub(super) fn tag(self) -> Option<String> {
        let Self { attachments, values, result } = self;
        (self != Self::default()).then(|| format!("{TAG_PREFIX}{attachments:x}:{values:x}:{result:x}"))
    }

    pub(super) fn in_tags(tags: &[String]) -> Self {
        let listed = tags.iter().find_map(|tag| tag.strip_prefix(TAG_PREFIX)).unwrap_or_default();
        let at = |index| listed.split(':').nth(index).and_then(|hex| u32::from_str_radix(hex, 16).ok()).unwrap_or(0);
        Self { attachments: at(0), values: at(1), result: at(2) }
    }
}

pub(super) fn hash(text: &str) -> u64 {
    u64::from_le_bytes(blake3::hash(text.as_bytes()).as_bytes().first_chunk().copied().unwrap_or_default())
}
