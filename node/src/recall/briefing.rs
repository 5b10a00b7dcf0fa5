//! The briefing: what an agent is told about a project before it meets any error.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use folklore_fixes::{
    lesson_text::leading_code,
    tags::{ALL_PROJECTS, CORRECTION, DECISION, FACT, RECOVERY, Tags},
};
use folklore_protocol::{Lesson, LessonKind};

use super::{Candidate, Place, Selector, compact, folding::Wordings, support, tag_cache::CANDIDATES};
use crate::stats::errors::ErrorHistory;

/// The size of a briefing's lessons in characters. With its frame, that is about 400 tokens.
const BRIEFING_CHARS: usize = 1_450;
/// The part of that size which is reserved for pitfalls, if there are any.
const PITFALL_CHARS: usize = BRIEFING_CHARS / 2;
/// The room for rules of all projects, on top of a project's briefing.
const GENERAL_RULE_CHARS: usize = 1_000;
/// A lesson's rank is halved after this many briefings in a row that did not use it.
const HALVING_BRIEFINGS: u64 = 8;
/// A fact that only its author reported leaves the briefing after this many unused briefings. Its phrases and search
/// still find it.
const PROBATION_BRIEFINGS: u32 = 12;

impl Selector<'_> {
    /// Selects the project's pins, its rules, the lessons for the task, and what was confirmed most often. The lessons
    /// for the task are those that have a phrase in it, or else its best `matches`.
    ///
    /// Matches that do not belong to the project, and the rules of all projects, come on top of the briefing's size.
    pub(super) fn brief(&mut self, task: &str, mut matches: Vec<Candidate>, history: &ErrorHistory) {
        matches.retain(|it| self.has_tool_of(&it.lesson));
        let (mut rules, pitfalls): (Vec<_>, Vec<_>) =
            self.of_project(history).into_iter().partition(|it| it.lesson.tags.has(CORRECTION));
        let reserved = pitfalls.iter().map(|it| compact::size(it.lesson.fields())).sum::<usize>().min(PITFALL_CHARS);
        let mut used = self.take_pinned();
        used += self.fill(&mut rules, (BRIEFING_CHARS - reserved).saturating_sub(used));
        let before = self.selection.injected.len();
        if !self.take_triggered(task, Place::Prompt) {
            self.take(matches, self.audience.matches);
        }
        let known = self.selection.injected[before..].iter().filter(|it| self.is_of_project(&it.lesson));
        used += known.map(|it| compact::size(it.lesson.fields())).sum::<usize>();
        let notes =
            self.projects.iter().flat_map(|it| self.tagged(&[it, crate::workspace::notes::STANDING], &[])).collect();
        for mut candidates in [pitfalls, rules, notes] {
            used += self.fill(&mut candidates, BRIEFING_CHARS.saturating_sub(used));
        }
        self.take_general_rules();
    }

    /// Adds the rules that hold in every project. A public bank cannot set any.
    fn take_general_rules(&mut self) {
        let mut rules = self.tagged(&[ALL_PROJECTS, CORRECTION], &[]);
        rules.retain(|rule| !self.public.contains(&rule.bank));
        let mut room = GENERAL_RULE_CHARS;
        for rule in rules {
            let size = compact::size(rule.lesson.fields());
            if size <= room {
                room -= size * self.take(vec![rule], 1);
            }
        }
    }

    /// Selects all pinned lessons, and returns their size. If the pins cannot be read, the briefing goes on without them.
    fn take_pinned(&mut self) -> usize {
        let pinned: Vec<_> = self.readable_pins().iter().filter_map(|pin| self.load(&pin.lesson)).collect();
        let count = pinned.len();
        // A person has asked for these, so they are not folded.
        let is_explicit = std::mem::replace(&mut self.audience.is_explicit, true);
        self.take(pinned, count);
        self.audience.is_explicit = is_explicit;
        self.selection.injected.iter().map(|it| compact::size(it.lesson.fields())).sum()
    }

    /// Selects the candidates that fit `room`, one for each error, and returns their size. Those that do not fit stay.
    fn fill(&mut self, candidates: &mut Vec<Candidate>, room: usize) -> usize {
        let mut used = 0;
        for candidate in std::mem::take(candidates) {
            let size = compact::size(candidate.lesson.fields());
            if used + size > room {
                candidates.push(candidate);
            } else if !self.selection.covers(&candidate.lesson) {
                used += size * self.take(vec![candidate], 1);
            }
        }
        used
    }

    /// The project's rules, facts and pitfalls, in the order of their rank.
    fn of_project(&self, history: &ErrorHistory) -> Vec<Candidate> {
        let mut known = Vec::new();
        let mut sightings = BTreeMap::new();
        let mut conversations = BTreeMap::new();
        for project in &self.projects {
            let errors = history.ranking(project);
            let seen = [history.bound_in(project), self.library.sightings.most_seen(project)].concat();
            known.extend(errors.iter().flat_map(|(tag, _)| self.tagged(&[tag, project], &[])).take(2 * CANDIDATES));
            known.extend(self.tagged(&[project, CORRECTION], &[]));
            known.extend(self.tagged(&[project, FACT], &[]));
            known.extend(self.tagged(&[project], &[LessonKind::Pitfall]));
            known.extend(seen.iter().filter_map(|(id, _)| self.load(id)).take(2 * CANDIDATES));
            sightings.extend(seen);
            for (tag, count) in errors {
                *conversations.entry(tag).or_default() += count;
            }
        }
        let mut ids = BTreeSet::new();
        known.retain(|it| ids.insert(it.lesson.id()) && !it.lesson.tags.has(DECISION));
        known.retain(|it| !repeats_client_tool(&it.lesson) && self.has_tool_of(&it.lesson));
        // Authors report how many conversations met the error at their sites, and this node counts its own.
        let cost = |Candidate { lesson, standing, .. }: &Candidate| {
            let here = lesson.tags.errors().filter_map(|tag| conversations.get(tag)).chain(sightings.get(&lesson.id()));
            let counted =
                u64::from(here.copied().max().unwrap_or(0u32)) + u64::from(standing.taught_by.saturating_sub(1));
            support(standing).max(counted + u64::from(standing.helped))
        };
        // Each further wording of a fact is another report of it.
        let mut groups = self.wordings(&Vec::from_iter(&known));
        groups.sort_by_key(Wordings::latest);
        let mut ranked = Vec::new();
        for group in groups {
            let reports = group.all().iter().map(|at| cost(&known[*at])).sum();
            let further = group.further().iter().map(|at| (false, &known[*at]));
            for (is_latest, candidate) in [(true, &known[group.latest()])].into_iter().chain(further) {
                if let Some(rank) = self.rank(candidate, reports) {
                    ranked.push((is_latest, rank, candidate));
                }
            }
        }
        ranked.sort_by_cached_key(|(is_latest, rank, it)| {
            Reverse((!self.counts(it).is_blocked, *is_latest, *rank, it.lesson.tags.is_by_model()))
        });
        ranked.into_iter().map(|(.., candidate)| candidate.clone()).collect()
    }

    /// The `reports` of a lesson and its uses here, discounted by the briefings that did not use it. `None` if it has
    /// sunk out of the briefing.
    fn rank(&self, candidate: &Candidate, reports: u64) -> Option<u64> {
        let counts = self.counts(candidate);
        let evidence = reports.max(u64::from(counts.confirmations) + 1) + u64::from(counts.uses);
        // Following a user's rule seldom leaves a trace.
        let unused = if candidate.lesson.tags.has(CORRECTION) { 0 } else { counts.unused_briefings };
        if evidence == 1 && unused >= PROBATION_BRIEFINGS && candidate.lesson.tags.has(FACT) {
            return None;
        }
        Some(evidence.saturating_mul(1_000 * HALVING_BRIEFINGS) / (HALVING_BRIEFINGS + u64::from(unused)))
    }

    /// False for a lesson about the failure of a tool or program that the agent cannot call.
    fn has_tool_of(&self, lesson: &Lesson) -> bool {
        let tools = self.audience.tools;
        if tools.is_empty() || !lesson.tags.has(RECOVERY) {
            return true;
        }
        let program = leading_code(&lesson.applies_when).and_then(|command| command.split(' ').next());
        program.is_none_or(|program| tools.iter().any(|tool| tool == program))
    }
}

/// Earlier releases learned from the messages of a client's own file tools, which every agent gets anyway.
fn repeats_client_tool(lesson: &Lesson) -> bool {
    const TOOLS: [&str; 9] =
        ["Read", "Edit", "MultiEdit", "Write", "Grep", "Glob", "read_file", "replace", "apply_patch"];
    !lesson.tags.is_by_model() && leading_code(&lesson.applies_when).is_some_and(|tool| TOOLS.contains(&tool))
}
