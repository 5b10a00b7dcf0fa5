//! What code can tell about a complaint: which words of its run came before it, and whether a line repeats it.

use std::collections::HashSet;

use folklore_fixes::is_rejected_call;
use folklore_ingest::{
    SourceId,
    lines::{has_phrase, words},
};
use folklore_model_jobs::Voice;

use super::{
    Backing, Finding,
    runs::{RunRef, runs_of},
};
use crate::reflection::Reflection;

/// The letters and digits without which evidence proves nothing.
const MIN_EVIDENCE_CHARS: usize = 6;
/// A long complaint may have lost its middle, so it is found by this many of its first words.
const OPENING_WORDS: usize = 8;
/// A line with so many of a complaint's words in a row may have taken its rule from there.
const PHRASE_WORDS: usize = 3;

/// Whether `evidence` is in a request or a result that came before the run's first complaint.
///
/// A call or an answer shows only what the agent did. That it was wrong can follow only from what the agent was told.
pub(super) fn is_borne_out(run: &RunRef<'_>, evidence: &str) -> bool {
    let pieces = evidence.replace("...", "…");
    let pieces = Vec::from_iter(pieces.split('…').filter(|piece| !words(piece).is_empty()));
    let is_long = |piece: &&str| piece.chars().filter(|c| c.is_alphanumeric()).count() >= MIN_EVIDENCE_CHARS;
    let has_evidence = |text: &str| pieces.iter().all(|piece| has_phrase(&unescaped(text), &unescaped(piece)));
    pieces.iter().any(is_long)
        && before_complaint(run)
            .iter()
            .any(|(voice, text)| matches!(voice, Voice::User | Voice::Output) && has_evidence(text))
}

fn unescaped(text: &str) -> String {
    text.replace("\\n", " ")
}

/// All texts of a run without complaints. If one cannot be found among them, only the first request surely came before it.
fn before_complaint<'a>(run: &RunRef<'a>) -> Vec<(Voice, &'a str)> {
    let mut texts = run.transcript.texts();
    let mut end = texts.len();
    for complaint in &run.grade.complaints {
        let opening = Vec::from_iter(words(&complaint.words).into_iter().take(OPENING_WORDS)).join(" ");
        let position = |wanted: Voice, phrase: &str| {
            texts.iter().position(|(voice, text)| *voice == wanted && has_phrase(text, phrase))
        };
        let found = match &complaint.rejected_call {
            Some(call) => position(Voice::Call, call).or_else(|| position(Voice::Output, &opening)),
            None => position(Voice::User, &opening).or_else(|| position(Voice::Output, &opening)),
        };
        end = end.min(found.unwrap_or(1));
    }
    texts.truncate(end);
    texts
}

/// The phrases of a prompt's complaints that nothing more trustworthy in it has.
pub(super) struct ComplaintPhrases(Vec<(SourceId, HashSet<Vec<String>>)>);

impl ComplaintPhrases {
    pub fn of(shown: &Reflection) -> Self {
        let runs = runs_of(&shown.input);
        let mut by_run = Vec::new();
        for run in runs.iter().filter(|run| !run.grade.complaints.is_empty()) {
            let mut phrases = HashSet::new();
            for complaint in &run.grade.complaints {
                phrases.extend(words(&complaint.words).windows(PHRASE_WORDS).map(<[String]>::to_vec));
            }
            by_run.push((run.id, phrases));
        }
        if by_run.is_empty() {
            return Self(by_run);
        }
        for text in trusted_texts(shown, &runs) {
            for phrase in words(text).windows(PHRASE_WORDS) {
                for (_, phrases) in &mut by_run {
                    phrases.remove(phrase);
                }
            }
        }
        Self(by_run)
    }

    /// The run whose complaint `line` repeats. A passage that goes on from two words of some `evidence` is about what
    /// the user had asked for before, as "asked for store credit" is after "as store credit, please".
    pub fn repeated_in(&self, line: &str, evidence: &[&str]) -> Option<SourceId> {
        let line = words(line);
        let is_about_evidence = |passage: &[String]| {
            passage.windows(2).any(|pair| evidence.iter().any(|text| has_phrase(text, &pair.join(" "))))
        };
        for (run, phrases) in &self.0 {
            let shared = line.windows(PHRASE_WORDS).enumerate().filter(|(_, phrase)| phrases.contains(*phrase));
            let starts = Vec::from_iter(shared.map(|(start, _)| start));
            for passage in starts.chunk_by(|one, next| one + 1 == *next) {
                if !is_about_evidence(&line[passage[0]..passage[0] + passage.len() - 1 + PHRASE_WORDS]) {
                    return Some(*run);
                }
            }
        }
        None
    }
}

impl Reflection {
    /// Whether a text that the writer has made for a finding repeats a complaint.
    pub(crate) fn repeats_complaint(&self, text: &str, finding: &Finding) -> bool {
        let evidence = match &finding.backing {
            Backing::Evidence(words) => vec![words.as_str()],
            Backing::Team | Backing::ComplaintOnly => Vec::new(),
        };
        ComplaintPhrases::of(self).repeated_in(text, &evidence).is_some()
    }
}

/// What the team has written, and the calls and results that no complaint has influenced. A rejected call is left
/// out, because it may have done just what the user demands.
fn trusted_texts<'a>(shown: &'a Reflection, runs: &[RunRef<'a>]) -> Vec<&'a str> {
    let source = &shown.input.source;
    let mut texts = vec![source.instructions.as_str()];
    texts.extend(source.tools.values().map(String::as_str));
    texts.extend(shown.known.iter().map(|known| known.content.as_str()));
    for run in runs {
        texts.push(&run.grade.reason);
        texts.extend(run.grade.correction.iter().flat_map(|correction| correction.texts()));
        let work = before_complaint(run).into_iter().filter(|(voice, _)| matches!(voice, Voice::Call | Voice::Output));
        let rejected = run.transcript.steps.iter().filter(|step| is_rejected_call(&step.observation));
        let rejected = Vec::from_iter(rejected.map(|step| step.action.as_str()));
        texts.extend(work.map(|(_, text)| text).filter(|text| !rejected.contains(text)));
    }
    texts
}
