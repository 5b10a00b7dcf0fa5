//! Selects the lessons that are similar to a prompt, a command or a plan item, although they have no phrase in it.
//!
//! Some lesson is the nearest to any text, and the more lessons a bank has on a subject, the nearer it is. A lesson
//! must therefore pass the relevance gate, and also lead the median of the bank's best scores for the same text.

use folklore_fixes::{Analysis, tags::Tags};
use folklore_protocol::BankId;
use folklore_store::{lesson_class::Classified, sameness::identity, search::recall::Scored};

use super::activity::Activity;
use crate::{Candidate, Selection, Selector, compact, triggers};

/// The best scores whose median shows what a bank scores by chance.
const COMPARED_SCORES: usize = 24;
/// The lead over that median.
const MIN_LEAD: f32 = 0.15;
/// The multiple of the gate's threshold for a prompt, as in the briefing, and for a bank with too few scores to compare.
pub(super) const STRICT_FACTOR: f32 = 1.35;
/// The best lessons for one text. Those that were given earlier count, so a repeated command brings no weaker ones.
const MAX_PER_TEXT: usize = 3;
/// The start of a text that is searched.
const MAX_TEXT_BYTES: usize = 2_048;

impl Selector<'_> {
    /// The lessons that stand out for what the agent is doing, in at most `room` characters.
    pub fn for_activity(mut self, activity: &Activity, room: usize) -> Selection {
        let texts = match activity {
            // A fleet's prompt has had its nearest lessons.
            Activity::Prompt(_) if self.eligibility.audience.is_fleet => Vec::new(),
            // The matcher has stricter rules for errors.
            Activity::Prompt(prompt) if Analysis::of_prompt(prompt).is_some() => Vec::new(),
            Activity::Prompt(prompt) => vec![self.library.templates.without_habits(prompt)],
            Activity::Command(command) => vec![command.clone()],
            Activity::Plan(items) => items.clone(),
        };
        let is_prompt = matches!(activity, Activity::Prompt(_));
        for text in texts.iter().filter(|text| !text.trim().is_empty()) {
            for candidate in self.most_similar(text, is_prompt) {
                let used: usize = self.selection.injected.iter().map(|it| compact::size(it.lesson.fields())).sum();
                if used + compact::size(candidate.lesson.fields()) <= room {
                    self.take(vec![candidate], 1);
                }
            }
        }
        self.selection.is_by_similarity = true;
        self.annotate();
        self.selection
    }

    /// The latest wording of each of the best facts for `text` that have not come up in the conversation.
    fn most_similar(&self, text: &str, is_prompt: bool) -> Vec<Candidate> {
        let start = folklore_protocol::canonical::shorten(text, MAX_TEXT_BYTES);
        let mut hits = Vec::new();
        // A public bank is no account of this team's work, and may be far too large for a search at every step.
        for bank in self.eligibility.banks.iter().filter(|bank| !self.eligibility.public.contains(bank)) {
            hits.extend(self.standing_out(bank, &start, is_prompt));
        }
        hits.retain(|(_, it)| self.may_come_by_similarity(it) && !triggers::is_for_another_subject(&it.lesson, text));
        hits.sort_by(|(a, _), (b, _)| b.total_cmp(a));
        let candidates: Vec<&Candidate> = hits.iter().map(|(_, candidate)| candidate).collect();
        let mut facts = self.eligibility.wordings(&candidates);
        facts.sort_by_key(|fact| fact.all().iter().min().copied());
        facts.truncate(MAX_PER_TEXT);
        let has_come_up = |at: &usize| self.eligibility.audience.seen.contains_key(&identity(&candidates[*at].lesson));
        facts.retain(|fact| !fact.all().iter().any(has_come_up));
        facts.iter().map(|fact| candidates[fact.latest()].clone()).collect()
    }

    /// A bank's trusted lessons above the threshold, with their scores.
    fn standing_out(&self, bank: &BankId, text: &str, is_prompt: bool) -> Vec<(f32, Candidate)> {
        let neighbors =
            self.library.neighbors.get(&self.library.store, &self.library.catalogue, *bank, text, COMPARED_SCORES);
        let scores: Vec<f32> = neighbors.iter().map(|(_, scored)| scored.score).collect();
        let threshold = Threshold::of(&scores, is_prompt);
        let above =
            neighbors.iter().filter(|(id, scored)| threshold.admits(scored) && self.eligibility.trusts(*bank, id));
        above.filter_map(|(id, scored)| Some((scored.score, self.eligibility.load(id)?))).collect()
    }

    /// A fix waits for its error.
    fn may_come_by_similarity(&self, candidate: &Candidate) -> bool {
        let lesson = &candidate.lesson;
        lesson.tags.errors().next().is_none()
            && !self.is_uninvolved(lesson)
            && self.eligibility.applies(lesson)
            && self.eligibility.is_for_agent(lesson)
            && self.may_follow_call(candidate)
            && (lesson.class().is_decision() || !self.library.is_mostly_irrelevant(candidate))
    }
}

/// What a lesson must reach for one text in one bank.
struct Threshold {
    score: f32,
    /// A multiple of the gate's own threshold.
    gate_factor: f32,
}

impl Threshold {
    /// `scores` are the bank's best, in descending order.
    fn of(scores: &[f32], is_prompt: bool) -> Self {
        let is_small_bank = scores.len() < COMPARED_SCORES;
        let others = scores.get(1..).unwrap_or_default();
        let median = others.get(others.len() / 2).copied().unwrap_or(0.0);
        Self { score: median + MIN_LEAD, gate_factor: if is_prompt || is_small_bank { STRICT_FACTOR } else { 1.0 } }
    }

    fn admits(&self, scored: &Scored) -> bool {
        scored.score >= self.score && scored.gate.reached >= self.gate_factor * scored.gate.bar
    }
}
