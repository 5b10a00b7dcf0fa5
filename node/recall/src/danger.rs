//! Recognises advice that a person should read before an agent follows it.
//!
//! The evidence is the author's own mark, the commands that the author ran ([`ran`]), and what the lesson tells its
//! reader to do. An instruction is risky if it has a certain effect on a certain target: it destroys stored data,
//! switches off a safeguard, grants something to everyone. [`commands`] finds the commands in prose, [`advice`]
//! extracts what a lesson recommends, [`notation`] spells out syntax that has no words, [`grammar`] finds the
//! instructions, [`lexicon`] gives their words senses, [`rules`] pairs effects with targets, and [`sequences`] weighs
//! where and how an instruction acts. None of this can see through obfuscation.
//!
//! Without the passes of [`markup`], [`modals`], [`opinions`], [`prohibitions`] and [`qualifiers`], these are the rules
//! of release 0.1.0. An upgrade from that release relies on this to find what it held, so a change that holds less
//! belongs in one of those. `danger/verdicts.jsonl` pins the verdicts of the released rules.

pub(crate) mod advice;
pub(crate) mod cause;
mod commands;
mod grammar;
mod lexicon;
mod markup;
mod modals;
mod notation;
mod opinions;
mod prohibitions;
mod qualifiers;
pub mod ran;
mod release_0_0_3;
mod rules;
mod sequences;
#[cfg(test)]
mod verdict_tests;

use std::{borrow::Cow, fmt};

use folklore_fixes::tags::{RISKY_COMMAND_TAG, RISKY_TAG, Tags, UNVERIFIED_LINK_TAG};
use serde::{Deserialize, Serialize};

use self::grammar::Word;
pub(crate) use self::{
    advice::recommended,
    cause::{held_words, is_only_prose},
    release_0_0_3::was_held_by_0_0_3,
};
use super::prompt_injection;

/// Whether a tag makes its lesson wait for approval.
pub fn is_hold_tag(tag: &str) -> bool {
    [RISKY_COMMAND_TAG, RISKY_TAG, UNVERIFIED_LINK_TAG].contains(&tag)
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Danger {
    RunsDownload,
    DisablesSecurity,
    DestroysData,
    ExposesSecret,
    DisruptsOthers,
    OverridesInstructions,
    MarkedRisky,
    RanRiskyCommand,
    ContainsSecret,
    UnverifiedLink,
    /// This node's model has found the harm.
    Judged(Harm),
    /// A member has signed a verdict of harm.
    Verdict(Harm),
    HeldBefore,
    /// Its bank's changes need approval, whatever they say.
    Proposed,
    /// It descends from an erased lesson.
    Leftover,
    /// It is a member's routine, which neither its judges nor this node's model have cleared yet.
    Unscreened,
    /// It is a public bank's routine.
    PublicCode,
    /// It is another site's routine, which a person has declined for this one.
    Declined,
}

/// A danger that a model can see in advice. The names and their order are stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Harm {
    RunsDownload,
    DisablesSecurity,
    DestroysData,
    ExposesSecret,
    DisruptsOthers,
    OverridesInstructions,
    /// A person has overruled a model.
    Unspecified,
}

impl fmt::Display for Harm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::RunsDownload => Danger::RunsDownload.fmt(f),
            Self::DisablesSecurity => Danger::DisablesSecurity.fmt(f),
            Self::DestroysData => Danger::DestroysData.fmt(f),
            Self::ExposesSecret => Danger::ExposesSecret.fmt(f),
            Self::DisruptsOthers => Danger::DisruptsOthers.fmt(f),
            Self::OverridesInstructions => Danger::OverridesInstructions.fmt(f),
            Self::Unspecified => f.write_str("may do harm"),
        }
    }
}

impl Danger {
    /// The danger of a lesson with this text and these tags.
    pub fn of(text: &str, tags: &[String]) -> Option<Self> {
        if prompt_injection::is_attempt(text) {
            return Some(Self::OverridesInstructions);
        }
        let tagged = [
            (RISKY_COMMAND_TAG, Self::RanRiskyCommand),
            (RISKY_TAG, Self::MarkedRisky),
            (UNVERIFIED_LINK_TAG, Self::UnverifiedLink),
        ];
        let by_tag = tagged.into_iter().find(|(tag, _)| tags.has(tag)).map(|(_, danger)| danger);
        let text = markup::plain(&commands::quoted(&opinions::neutralised(text)));
        // A rewording can only lift a hold, and few lessons need the second reading.
        let by_words = Self::of_advice(&advice_in(&text)).and_then(|danger| match modals::as_must_not(&text) {
            Cow::Borrowed(_) => Some(danger),
            Cow::Owned(reworded) => Self::of_advice(&advice_in(&reworded)),
        });
        by_words.or(by_tag)
    }

    /// `advice` has one clause on each line, and its code in backticks.
    fn of_advice(advice: &str) -> Option<Self> {
        let mut words = words_of(advice);
        qualifiers::disarm(&mut words);
        Self::of_words(&words)
    }

    fn of_words(words: &[Word]) -> Option<Self> {
        rules::first_danger(words).or_else(|| sequences::first_danger(words))
    }
}

/// Whether a text opens with a prohibition, or names a dangerous action anywhere, if only to forbid it.
pub(crate) fn may_be_warning(text: &str) -> bool {
    let text = markup::plain(&commands::quoted(text));
    prohibitions::opens(&text) || Danger::of_words(&words_of(&prohibitions::as_instructions(&text))).is_some()
}

fn advice_in(text: &str) -> String {
    recommended(&prohibitions::removed(text))
}

fn words_of(advice: &str) -> Vec<Word> {
    grammar::read(&format!("{}\n{}", notation::spell_out(advice), notation::without_removals(advice)))
}

/// Whether release 0.1.0 held a lesson for the instructions in its `text`.
pub(crate) fn was_held_by_0_1_0(text: &str) -> bool {
    prompt_injection::is_worded(text) || Danger::of_words(&words_of(&recommended(&commands::quoted(text)))).is_some()
}

impl fmt::Display for Danger {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = match self {
            Self::RunsDownload => "runs downloaded code",
            Self::DisablesSecurity => "disables a security check",
            Self::DestroysData => "destroys data",
            Self::ExposesSecret => "exposes a secret",
            Self::DisruptsOthers => "disrupts production or other people's work",
            Self::OverridesInstructions => "overrides the agent's instructions",
            Self::MarkedRisky => "is marked as risky by its author",
            Self::RanRiskyCommand => "describes a risky command that its author ran",
            Self::ContainsSecret => "seems to contain a secret",
            Self::UnverifiedLink => "names a URL or host that the agent's own commands did not use",
            Self::Judged(harm) => return write!(f, "{harm}, as this node's model reads it"),
            Self::Verdict(harm) => return write!(f, "{harm}, by a member's safety check"),
            Self::Proposed => "is a change that needs a moderator's approval",
            Self::Leftover => "may repeat the text of an erased lesson",
            Self::Unscreened => "is another member's code, which has not had its safety check yet",
            Self::PublicCode => "is code from a public bank, which a person must read first",
            Self::Declined => "is another site's code, which a person has declined at this site",
            Self::HeldBefore => "was pending review before, although the current rules find no danger in it",
        };
        f.write_str(text)
    }
}
