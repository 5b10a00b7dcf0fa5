//! The ways in which a test case is answered, and which of them are compared.

use serde::Serialize;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Arm {
    /// The model by itself.
    None,
    Rules,
    Precedents,
    /// The model with rules and precedents, as at a default site.
    Both,
    /// No model: the commonest answer of the older cases.
    Commonest,
    /// No model: the likeliest answer of the first precedent, or else the commonest answer.
    FirstPrecedent,
}

impl Arm {
    pub const WITH_MODEL: [Self; 4] = [Self::None, Self::Rules, Self::Precedents, Self::Both];
    /// Each arm with its baseline. The verdict is about the first pair that has been run.
    pub const COMPARED: [(Self, Self); 5] = [
        (Self::Both, Self::None),
        (Self::Rules, Self::None),
        (Self::Precedents, Self::None),
        (Self::Both, Self::Rules),
        (Self::FirstPrecedent, Self::Commonest),
    ];

    pub(super) fn of_model(has_rules: bool, has_precedents: bool) -> Self {
        match (has_rules, has_precedents) {
            (false, false) => Self::None,
            (true, false) => Self::Rules,
            (false, true) => Self::Precedents,
            (true, true) => Self::Both,
        }
    }

    pub fn has_rules(self) -> bool {
        matches!(self, Self::Rules | Self::Both)
    }

    pub fn has_precedents(self) -> bool {
        matches!(self, Self::Precedents | Self::Both | Self::FirstPrecedent)
    }

    pub fn label(self) -> &'static str {
        match self {
            Self::None => "no memory",
            Self::Rules => "rules",
            Self::Precedents => "precedents",
            Self::Both => "both",
            Self::Commonest => "commonest answer",
            Self::FirstPrecedent => "first precedent",
        }
    }
}
