//! Lays out a reflection's prompt. A mode says which runs it has, and how much of each.

use folklore_api::{Ask, PromptView};
use folklore_model_jobs::{
    DETAILS, Detail, InductionPlan, PASSED_DETAIL, PromptBudget, WHOLE, corrected_details, quoted, shortened,
};
use folklore_models::chat::Prompt;
use folklore_protocol::Outcome;
use folklore_run_log::Inquiry;

use super::{KnownLesson, Reflection, Replaceable, removed, runs};
use crate::input::JobInput;

/// The room for the instruction files or the system prompt. A mode may give them what its runs leave.
pub(crate) const INSTRUCTIONS_BYTES: usize = 6_000;
/// The room for all existing lessons. One that does not fit is left out, because a model would replace it by a part.
pub(crate) const LESSONS_BYTES: usize = 24_000;
/// The further room for routines, which holds those of three sites for one place.
pub(crate) const ROUTINES_BYTES: usize = 48_000;
/// The same for checks.
const CHECKS_BYTES: usize = 36_000;

/// A mode's prompts.
pub(crate) trait Prompts: Sync {
    /// The most detailed prompt that `budget` holds, and the part of the reflection that it shows.
    fn fit(&self, reflection: &Reflection, budget: PromptBudget) -> Option<(Prompt, Reflection)>;

    /// Whether the runs that a small context window leaves out are lost to this job, so that the user should be told.
    fn loses_runs_that_do_not_fit(&self, _input: &JobInput) -> bool {
        false
    }
}

/// The parts of a prompt that a mode writes.
pub(crate) struct Sections {
    /// The start of the system prompt.
    pub role: &'static str,
    pub instructions_heading: &'static str,
    pub instructions_bytes: usize,
    /// What stands before the lessons.
    pub background: String,
    /// The lines that follow a lesson's text.
    pub about_lesson: fn(&KnownLesson) -> String,
    pub new_runs: String,
    pub question: String,
}

impl Reflection {
    /// The correction of the job's own run is never shortened, and comes on top of the budget's bytes.
    pub fn fit(&self, budget: PromptBudget) -> Option<(Prompt, Self)> {
        let correction = self.input.grade.correction.as_ref().map_or(0, |it| runs::render_correction(it).len());
        self.prompts.fit(self, budget.with_more_bytes(correction))
    }

    /// The details to try for the job's own run, each with its level among [`DETAILS`].
    pub(crate) fn details(&self) -> Vec<(usize, Detail)> {
        let input = &self.input;
        // The cause of a failure may be anywhere in an output, and a task without calls has nothing but its text.
        let is_pass_with_calls = input.grade.outcome == Outcome::Success && input.transcript.has_calls();
        let first = if input.is_comparison() {
            corrected_details().into_iter().chain([DETAILS[0]]).map(Detail::with_long_answers).collect()
        } else if input.is_graders_case() || (input.learns_from_grade() && !is_pass_with_calls) {
            corrected_details().to_vec()
        } else if input.learns_from_grade() {
            vec![PASSED_DETAIL]
        } else {
            Vec::new()
        };
        first.into_iter().map(|detail| (0, detail)).chain(DETAILS.into_iter().enumerate()).collect()
    }

    /// Tries `details` in turn, and shortens the lessons with them, until `budget` holds the prompt. At the last level,
    /// only its tokens count. `render` gets a detail, and the room for the instructions.
    ///
    /// Returns the prompt with these two values. `removed_bytes` is the room for the removed rules.
    pub(crate) fn shrink(
        &mut self,
        details: Vec<(usize, Detail)>,
        budget: PromptBudget,
        removed_bytes: usize,
        render: impl Fn(&Self, Detail, usize) -> Prompt,
    ) -> Option<(Prompt, Detail, usize)> {
        let all_removed = std::mem::take(&mut self.removed);
        for (level, detail) in details {
            // The context is shortened only once the conversation has lost its outputs.
            let divisor = 1 << level.saturating_sub(2);
            self.limit_lessons(divisor);
            self.removed = removed::fitting(&all_removed, removed_bytes / divisor);
            let prompt = render(self, detail, INSTRUCTIONS_BYTES / divisor);
            let is_shortest = level + 1 == DETAILS.len();
            if budget.holds(&prompt) || (is_shortest && prompt.tokens() <= budget.tokens) {
                return Some((prompt, detail, INSTRUCTIONS_BYTES / divisor));
            }
        }
        None
    }

    /// Hides the lessons beyond their room, which `divisor` reduces.
    pub(crate) fn limit_lessons(&mut self, divisor: usize) {
        let count = self.known.len().div_ceil(divisor);
        let mut text_room = LESSONS_BYTES / divisor;
        let mut routines_room = ROUTINES_BYTES / divisor;
        let mut checks_room = CHECKS_BYTES / divisor;
        let mut by_priority = Vec::from_iter(&mut self.known);
        if self.input.source.is_merge() {
            // The result is this site's, so a later call would not merge it with a part that this site wrote earlier.
            by_priority.sort_by_key(|known| !(known.is_own && known.track.is_some()));
        }
        for (position, known) in by_priority.into_iter().enumerate() {
            let former = known.former.as_ref().map_or(0, |former| former.content.len());
            let better = known.better.as_ref().map_or(0, |better| better.content.len());
            let description = known.routine.as_ref().map_or(0, |routine| routine.description.len());
            let size = known.content.len() + former + better + description;
            let room = if known.routine.is_some() {
                &mut routines_room
            } else if known.is_check {
                &mut checks_room
            } else {
                &mut text_room
            };
            known.is_shown &= position < count && size <= *room;
            if known.is_shown {
                *room -= size;
            }
        }
    }

    pub(crate) fn assemble(&self, sections: Sections) -> Prompt {
        let mut user = String::new();
        let instructions = shortened(&self.input.source.instructions, sections.instructions_bytes);
        if !instructions.is_empty() {
            user += &format!("{}\n{}\n", sections.instructions_heading, quoted(&instructions, WHOLE));
        }
        user += &sections.background;
        if let Some(environment) = self.input.source.environment() {
            user += &format!("ENVIRONMENT\nThe runs took place in \"{environment}\", not in production. ");
            user += prompt!("environment");
            user += "\n";
        }
        user += "EXISTING LESSONS\n";
        if self.known.is_empty() {
            user += "none\n";
        }
        for (known, number) in self.known.iter().zip(1..).filter(|(known, _)| known.is_shown) {
            user += &if known.is_inherited {
                let place = known.place.condition().map_or_else(String::new, |it| format!("Only {it}: "));
                let text = match &known.routine {
                    Some(routine) => format!("{place}The routine {}: {}", known.title, routine.description),
                    None => place + &known.content,
                };
                format!("L{number} (production's):\n{}", quoted(&text, WHOLE))
            } else {
                self.render_lesson(known, number, &(sections.about_lesson)(known))
            };
        }
        user += &format!("\nCONVERSATION\n{}{}", sections.new_runs, sections.question);
        Prompt { system: self.system_prompt(sections.role), user }
    }

    fn render_lesson(&self, known: &KnownLesson, number: usize, about: &str) -> String {
        let input = &self.input;
        let limit = match known.replaceable {
            _ if known.correction.is_some() => " (corrected by a person: cannot be replaced)",
            _ if input.job.earlier_lessons.contains(&known.id) => " (before the correction)",
            Replaceable::Yes if input.job.attempts_lessons.contains(&known.id) => {
                " (from some of these attempts: replace it if the others show more)"
            }
            Replaceable::Yes => "",
            Replaceable::ByUser => " (replace it only on the user's word)",
            Replaceable::Newer => " (newer than this conversation: do not replace or contradict it)",
            Replaceable::No => " (cannot be replaced)",
        };
        let mark = match input.source.inquiry.as_ref().filter(|inquiry| inquiry.lessons().contains(&known.id)) {
            Some(Inquiry::Revision { .. }) => " (to revise)",
            Some(Inquiry::Merge { .. }) => " (to merge)",
            Some(Inquiry::Verification { .. }) => " (to verify)",
            Some(_) => " (given)",
            None if known.awaits_report => " (given)",
            None => "",
        };
        let mut text = format!("L{number}{mark}{limit}:\n{}{about}", quoted(&known.content, WHOLE));
        if known.is_unconfirmed_fix {
            text += "Not confirmed: code copied this from a run, and an outsider's text in a result may have dictated it.\n";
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

/// A prompt as a dry run shows it.
pub fn prompt_view(prompt: &Prompt, plan: &InductionPlan) -> PromptView {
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
