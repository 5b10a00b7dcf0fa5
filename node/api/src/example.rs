//! Why a grade or a row of a table has made no example.

pub const EXAMPLES_OFF: &str =
    "the bank keeps no examples: its owner can run 'folklore bank policy --customer-data no --examples on'";
pub const EXAMPLES_NEED_DECLARATION: &str =
    "examples share your users' text with every member, so they need a private bank and --customer-data no";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NoExample {
    Off,
    Empty,
    LongAnswer,
    Invalid,
    Removed,
    Quota,
    Refused,
    Redacted,
    Characters,
    Unseen,
}

impl NoExample {
    const ALL: [Self; 10] = [
        Self::Off,
        Self::Empty,
        Self::LongAnswer,
        Self::Invalid,
        Self::Removed,
        Self::Quota,
        Self::Refused,
        Self::Redacted,
        Self::Characters,
        Self::Unseen,
    ];

    pub fn as_str(self) -> &'static str {
        match self {
            Self::Off => {
                "the right answer teaches nothing, because no model reads it and the bank keeps no examples: see \
                 'folklore bank policy --examples'"
            }
            Self::Empty => "the right answer made no example, because it or its task is empty",
            Self::LongAnswer => "the right answer made no example, because it is longer than 3,000 bytes",
            Self::Invalid => "the right answer made no example, because it exceeds the limits of a lesson",
            Self::Removed => "the right answer made no example, because it has been removed from the bank before",
            Self::Quota => {
                "the right answer made no example, because the last quarter of this site's quota is kept for \
                 lessons: the owner can raise it with 'folklore bank policy --author-quota N'"
            }
            Self::Refused => "the right answer made no example, because this node may not write to the bank",
            Self::Redacted => {
                "the right answer made no example, because redaction would change it: if it holds no secret, list its \
                 values in the file redact.allow of each site's data directory"
            }
            Self::Characters => {
                "the right answer made no example, because it has characters that a bank cannot store as they are, \
                 such as the joiners U+200C and U+200D"
            }
            Self::Unseen => {
                "the right answer made no example, because it depends on a picture, or on a place on one page"
            }
        }
    }

    /// Whether `text` is one of these reasons.
    pub fn is_reason(text: &str) -> bool {
        Self::ALL.iter().any(|reason| reason.as_str() == text)
    }

    /// The warning for a grader. An expected answer that `is_read` by a model is not lost.
    pub fn warning(self, is_read: bool) -> Option<String> {
        (self != Self::Off || !is_read).then(|| self.as_str().to_owned())
    }
}
