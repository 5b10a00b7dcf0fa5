//! Fits a reflection's runs and lessons into one prompt.
//!
//! The job's own run and the attempts at its task come first. Further new runs are added whole or wait for the next
//! call. Earlier runs share the rest, and are shortened before they are left out.

use folklore_protocol::Outcome;

use super::{KnownLesson, Reflection, Replaceable, instructions, removed, runs};
use crate::{
    api::PromptView,
    learning::{
        induction::{
            Ask, Plan,
            render::{WHOLE, quoted},
        },
        reflections::{
            job_context::{MAX_ATTEMPTS, ShownRun},
            source::Inquiry,
            transcript::{DETAILS, Detail, PASSED_DETAIL, Transcript, corrected_details, shortened},
        },
    },
    service::chat::{Prompt, estimate_tokens},
};

/// A writer of rules gets more of the agent's system prompt where there is room.
const INSTRUCTIONS_BYTES: usize = 6_000;
/// The room for all existing lessons. One that does not fit is left out, because a model would replace it by a part.
const LESSONS_BYTES: usize = 24_000;
/// What an estimate adds for the instruction files and the existing lessons.
const CONTEXT_TOKENS: u64 = 1_000;
/// Earlier runs are shortened until so many fit. Shortening them further could cost the facts that decided them.
const WANTED_EARLIER_RUNS: usize = 16;
/// A tool's result of ordinary length is cut only if fewer would fit otherwise.
const MIN_EARLIER_RUNS: usize = 4;

/// How much of each part a prompt shows.
#[derive(Clone, Copy)]
struct Layout {
    new: Detail,
    earlier: Detail,
    instructions_bytes: usize,
}

impl Reflection {
    /// The most detailed prompt within `bytes` of material and `tokens` in all, and the part of the reflection that it
    /// shows. The correction of the job's own run is never shortened, and comes on top of `bytes`.
    pub fn fit(&self, bytes: usize, tokens: u64) -> Option<(Prompt, Self)> {
        let digest = &self.digest;
        let bytes =
            bytes.saturating_add(digest.grade.correction.as_ref().map_or(0, |it| runs::render_correction(it).len()));
        let mut shown = self.clone();
        let attempts = digest.job.others.iter().take(MAX_ATTEMPTS - 1).take_while(|run| digest.is_attempt(run)).count();
        // The first new run stands in for a run of the job's own, so that each call makes progress.
        let attempts = if digest.source.is_read_in_parts() { digest.job.others.len().min(1) } else { attempts };
        let is_history = digest.source.is_history();
        let optional = shown.digest.job.others.split_off(attempts);
        // Its plan has given all of `bytes` to the cases.
        let context_bytes = LESSONS_BYTES + INSTRUCTIONS_BYTES + removed::MAX_BYTES;
        let max_bare_bytes = if is_history { bytes.saturating_add(context_bytes) } else { bytes };
        for (level, detail) in self.details() {
            // The context is shortened only once the conversation has lost its outputs.
            let divisor = 1 << level.saturating_sub(2);
            shown.limit_lessons(divisor);
            shown.removed = removed::fitting(&self.removed, removed::MAX_BYTES.min(bytes / 4) / divisor);
            let mut layout = Layout { new: detail, earlier: detail, instructions_bytes: INSTRUCTIONS_BYTES / divisor };
            let mut prompt = shown.render(&layout);
            let is_shortest = level + 1 == DETAILS.len();
            if prompt.tokens() <= tokens && (is_shortest || prompt.user.len() <= max_bare_bytes) {
                if !is_history {
                    // A quarter of the room is first offered to the other runs.
                    prompt = shown.with_more_instructions(prompt, &mut layout, bytes / 4 * 3, tokens / 4 * 3);
                }
                let (prompt, shown) = shown.filled(optional, &mut layout, prompt, bytes, tokens);
                let max_bytes = if is_history { bytes.saturating_add(INSTRUCTIONS_BYTES) } else { bytes };
                return Some((shown.with_more_instructions(prompt, &mut layout, max_bytes, tokens), shown));
            }
        }
        None
    }

    /// Gives the agent's system prompt the room that `prompt` leaves, and notes that in `layout`.
    fn with_more_instructions(&self, prompt: Prompt, layout: &mut Layout, bytes: usize, tokens: u64) -> Prompt {
        if !self.digest.job.writes_rules {
            return prompt;
        }
        let missing = self.digest.source.instructions.len().saturating_sub(layout.instructions_bytes);
        let mut extra = missing.min(bytes.saturating_sub(prompt.user.len()));
        while extra > 0 && prompt.tokens() < tokens {
            let wider = Layout { instructions_bytes: layout.instructions_bytes + extra, ..*layout };
            let longer = self.render(&wider);
            if longer.user.len() <= bytes && longer.tokens() <= tokens {
                *layout = wider;
                return longer;
            }
            extra = extra / 8 * 7;
        }
        prompt
    }

    /// The details to try, each with its level among [`DETAILS`].
    fn details(&self) -> Vec<(usize, Detail)> {
        let digest = &self.digest;
        // The cause of a failure may be anywhere in an output, and a task without calls has nothing but its text.
        let is_pass_with_calls = digest.grade.outcome == Outcome::Success && digest.transcript.has_calls();
        let first = if digest.is_comparison() {
            corrected_details().into_iter().chain([DETAILS[0]]).map(Detail::with_long_answers).collect()
        } else if digest.is_graders_case() || (digest.learns_from_grade() && !is_pass_with_calls) {
            corrected_details().to_vec()
        } else if digest.learns_from_grade() {
            vec![PASSED_DETAIL]
        } else {
            Vec::new()
        };
        let details =
            Vec::from_iter(first.into_iter().map(|detail| (0, detail)).chain(DETAILS.into_iter().enumerate()));
        if !digest.job.writes_rules {
            return details;
        }
        // A rule turns on the facts in the tools' results, so the prose goes before them.
        let rest = details[1..].iter().map(|(level, detail)| (*level, detail.with_least_prose()));
        details[0].1.losing_prose().into_iter().map(|detail| (0, detail)).chain(rest).collect()
    }

    fn limit_lessons(&mut self, divisor: usize) {
        let count = self.known.len().div_ceil(divisor);
        let mut room = LESSONS_BYTES / divisor;
        for (position, known) in self.known.iter_mut().enumerate() {
            let former = known.former.as_ref().map_or(0, |former| former.content.len());
            let better = known.better.as_ref().map_or(0, |better| better.content.len());
            let size = known.content.len() + former + better;
            known.is_shown &= position < count && size <= room;
            if known.is_shown {
                room -= size;
            }
        }
    }

    /// Adds as many of the `optional` runs as fit. `bare` is the prompt without any.
    fn filled(
        self,
        mut optional: Vec<ShownRun>,
        layout: &mut Layout,
        bare: Prompt,
        bytes: usize,
        tokens: u64,
    ) -> (Prompt, Self) {
        if self.digest.source.relearning().is_some() {
            keep_order(&mut optional, layout);
        }
        let mut room = bytes.saturating_sub(bare.user.len());
        let is_history = self.digest.source.is_history();
        if is_history {
            let new = optional.iter().filter(|run| !run.place.is_earlier);
            room = room.max(new.map(|run| runs::size(run, &layout.new)).sum());
        }
        loop {
            let chosen = choose(&optional, room, if is_history { 0 } else { room / 3 }, layout);
            if chosen.is_empty() {
                return (bare, self);
            }
            let mut filled = self.clone();
            filled.digest.job.others.extend(chosen);
            let prompt = filled.render(layout);
            if prompt.tokens() <= tokens && (is_history || prompt.user.len() <= bytes) {
                return (prompt, filled);
            }
            room = room.min(prompt.user.len()) / 8 * 7;
        }
    }

    fn render(&self, layout: &Layout) -> Prompt {
        let digest = &self.digest;
        let mut user = String::new();
        let instructions = shortened(&digest.source.instructions, layout.instructions_bytes);
        if !instructions.is_empty() {
            let heading = if digest.job.writes_rules { "THE AGENT'S SYSTEM PROMPT" } else { "INSTRUCTION FILES" };
            user += &format!("{heading}\n{}\n", quoted(&instructions, WHOLE));
        }
        let mut new = digest.runs();
        user += &removed::render(&self.removed, &new);
        new.sort_by_key(|run| run.place.number);
        let earlier: Vec<_> = new.extract_if(.., |run| run.place.is_earlier && !digest.is_attempt(run)).collect();
        if !earlier.is_empty() {
            user += &format!("EARLIER RUNS\n{}", runs::render_several(&earlier, &layout.earlier));
        }
        user += "EXISTING LESSONS\n";
        if self.known.is_empty() {
            user += "none\n";
        }
        for (known, number) in self.known.iter().zip(1..).filter(|(known, _)| known.is_shown) {
            user += &self.render_lesson(known, number);
        }
        user += &format!("\nCONVERSATION\n{}{}", self.render_new(new, &layout.new), self.question());
        Prompt { system: self.system_prompt(), user }
    }

    fn render_new(&self, mut new: Vec<ShownRun>, detail: &Detail) -> String {
        let digest = &self.digest;
        match &new[..] {
            [] => "There is no new run.\n\n".into(),
            [only] if digest.job.others.is_empty() => runs::render_one(only, detail, digest.shown_reason().is_some()),
            _ if !digest.job.writes_rules => runs::render_attempts(new, detail, false),
            _ => {
                let attempts: Vec<_> = new.extract_if(.., |run| digest.is_attempt(run)).collect();
                let mut text = String::new();
                if !attempts.is_empty() {
                    text += &format!(
                        "The attempts at one task, best first:\n{}",
                        runs::render_attempts(attempts, detail, true)
                    );
                }
                if !new.is_empty() {
                    if let Some(Inquiry::History { total, .. }) = digest.source.inquiry {
                        text += &format!("This call has {} of the {total} imported cases. ", new.len());
                    }
                    text += &format!("The new runs:\n{}", runs::render_several(&new, detail));
                }
                text
            }
        }
    }

    fn render_lesson(&self, known: &KnownLesson, number: usize) -> String {
        let digest = &self.digest;
        let limit = match known.replaceable {
            _ if digest.job.earlier_lessons.contains(&known.id) => " (before the correction)",
            Replaceable::Yes if digest.job.attempts_lessons.contains(&known.id) => {
                " (from some of these attempts: replace it if the others show more)"
            }
            Replaceable::Yes => "",
            Replaceable::ByUser => " (replace it only on the user's word)",
            Replaceable::Newer => " (newer than this conversation: do not replace or contradict it)",
            Replaceable::No => " (cannot be replaced)",
        };
        let mark = match digest.source.inquiry.as_ref().filter(|inquiry| inquiry.lessons().contains(&known.id)) {
            Some(Inquiry::Revision { .. }) => " (to revise)",
            Some(Inquiry::Merge { .. }) => " (to merge)",
            Some(Inquiry::Verification { .. }) => " (to verify)",
            Some(_) => " (given)",
            None if known.awaits_report => " (given)",
            None => "",
        };
        let mut text = format!("L{number}{mark}{limit}:\n{}", quoted(&known.content, WHOLE));
        if digest.job.writes_rules && known.replaceable == Replaceable::Yes {
            let site = if known.is_own { "this" } else { "another" };
            text += &format!("Written at {site} site. Supporting runs: {} or more.\n", known.support);
            if known.has_rivals {
                text += "It shares an earlier version with another lesson.\n";
            }
            if known.is_disputed {
                text += "It is in dispute.\n";
            }
            if known.is_kept_by_person {
                text += "A person has refused to retire it.\n";
            }
        }
        if let Some(record) = &known.record {
            text += &format!("Record: {record}\n");
        }
        if let Some(better) = &known.better {
            text += &format!("An earlier version did better: {}.\n{}", better.rates, quoted(&better.content, WHOLE));
        }
        if let Some(former) = &known.former {
            text += &format!("This site's version, which it replaced:\n{}", quoted(&former.content, WHOLE));
        }
        text
    }
}

/// The runs that fit `room`, of which new ones leave up to `max_reserved` to the earlier ones. Sets the detail of those.
fn choose(runs: &[ShownRun], room: usize, max_reserved: usize, layout: &mut Layout) -> Vec<ShownRun> {
    let (earlier, new): (Vec<_>, Vec<_>) = runs.iter().partition(|run| run.place.is_earlier);
    let whole = corrected_details()[0];
    let reserved = earlier.iter().map(|run| runs::size(run, &whole)).sum::<usize>().min(max_reserved);
    let new: Vec<_> = new.into_iter().filter(|run| runs::size(run, &layout.new) == runs::size(run, &whole)).collect();
    let (new, used) = fitting(&new, &whole, room - reserved);
    let mut chosen = Vec::new();
    for (detail, wanted) in earlier_details() {
        if chosen.len() >= earlier.len().min(wanted) {
            break;
        }
        let (fitted, _) = fitting(&earlier, &detail, room - used);
        if fitted.len() > chosen.len() {
            layout.earlier = detail;
            chosen = fitted;
        }
    }
    new.into_iter().chain(chosen).cloned().collect()
}

/// Leaves out the new runs from the first that would be shortened, so that none is read before an older one.
fn keep_order(runs: &mut Vec<ShownRun>, layout: &Layout) {
    let whole = corrected_details()[0];
    let mut has_gap = false;
    runs.retain(|run| {
        has_gap |= !run.place.is_earlier && runs::size(run, &layout.new) != runs::size(run, &whole);
        run.place.is_earlier || !has_gap
    });
}

/// The details to try for earlier runs, each with the number of runs that makes it unnecessary.
fn earlier_details() -> Vec<(Detail, usize)> {
    let [whole, shorter @ .., shortest] = corrected_details();
    let terse = [DETAILS[0], DETAILS[1]].map(Detail::with_least_prose);
    let mut with_facts = whole.losing_prose().to_vec();
    with_facts.extend(shorter.into_iter().chain([shortest]).map(Detail::with_least_prose));
    with_facts.extend(terse.map(|detail| detail.with_outputs_of(shortest)));
    let with_facts = with_facts.into_iter().map(|detail| (detail, WANTED_EARLIER_RUNS));
    with_facts.chain(terse.map(|detail| (detail, MIN_EARLIER_RUNS))).collect()
}

/// The first runs that fit `room`, and their size.
fn fitting<'r>(runs: &[&'r ShownRun], detail: &Detail, room: usize) -> (Vec<&'r ShownRun>, usize) {
    let mut chosen = Vec::new();
    let mut used = 0;
    for run in runs {
        let mut size = runs::size(run, detail);
        // Attempts at a task share most of their text, and a new one that is left out needs a further call.
        if run.place.task.is_some() && !run.place.is_earlier {
            size -= runs::shared_size(run, &chosen, detail);
        }
        if used + size <= room {
            used += size;
            chosen.push(*run);
        }
    }
    (chosen, used)
}

/// A prompt as a dry run shows it.
pub(crate) fn prompt_view(prompt: &Prompt, plan: &Plan) -> PromptView {
    let prompt = prompt.outgoing();
    PromptView {
        ask: Ask::Lessons,
        runs: Vec::new(),
        estimated_tokens: prompt.tokens(),
        system: prompt.system,
        user: prompt.user,
        service: Some(plan.target.describe()),
    }
}

impl Transcript {
    /// Roughly the tokens of its prompt.
    pub fn estimated_tokens(&self, bytes: usize) -> u64 {
        let fitting = DETAILS.iter().map(|detail| self.render(detail)).find(|text| text.len() <= bytes);
        let conversation = fitting.map_or(bytes as u64 / 3, |text| estimate_tokens(&text));
        estimate_tokens(instructions::CONVERSATION) + CONTEXT_TOKENS + conversation
    }
}
