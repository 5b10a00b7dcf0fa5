//! The briefing: what an agent is told about a project before it meets any error.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use folklore_api::ReportCounts;
use folklore_fixes::{
    Analysis,
    lesson_text::leading_code,
    tags::{ALL_PROJECTS, Tags},
};
use folklore_protocol::Lesson;
use folklore_scope::{PATHS_TAG, TEAM_TAG};
use folklore_store::lesson_class::Classified;

use super::{
    Candidate, Selector, compact,
    eligibility::CandidateStatus,
    folding::Wordings,
    ranked::Ranked,
    ranking::Section,
    relevance::{UNIT, briefing_score, is_mostly_irrelevant},
    support,
    tag_cache::CANDIDATES,
    triggers,
};

/// The size of a briefing's lessons in characters. With its frame and remarks, that is about 470 tokens.
const BRIEFING_CHARS: usize = 1_450;
/// The part of that size which is reserved for pitfalls, if there are any.
const PITFALL_CHARS: usize = BRIEFING_CHARS / 2;
/// The part for unconfirmed lessons with phrases, in a project with many lessons: about one of the usual length.
const UNCONFIRMED_CHARS: usize = 400;
/// The part that a fleet's nearest lessons leave to those that hold for any task, if there are any.
const STANDING_CHARS: usize = 400;
/// In a fleet, routine lessons that are not near the task only fill a briefing up to this many lessons.
const FILLED_LESSONS: usize = 3;
/// The room for rules of all projects, on top of a project's briefing.
const GENERAL_RULE_CHARS: usize = 1_000;
/// The rules that are examined for a list of those that do not fit.
const MAX_LISTED_RULES: usize = 100;

impl Selector<'_> {
    /// The characters for the lessons of one task.
    pub(crate) fn room(&self) -> usize {
        BRIEFING_CHARS + if self.eligibility.audience.is_fleet { self.library.extra_room } else { 0 }
    }

    /// Selects the project's pins, its rules, the lessons for the task, and what has mattered most often. The lessons
    /// for the task are those that have a phrase in it, or else its best `matches`. A fleet's task gets its nearest.
    ///
    /// Matches that do not belong to the project, and the rules of all projects, come on top of the briefing's size.
    pub(crate) fn brief(&mut self, task: &str, mut matches: Vec<Candidate>) {
        matches.retain(|it| self.eligibility.has_tool_of(&it.lesson));
        let rules = self.in_order(&self.of_project(Section::Rules, CANDIDATES), |it| support(&it.standing));
        let mut rules: Vec<Candidate> = rules.into_iter().map(|(_, rule)| rule).collect();
        let mut pitfalls = self.facts();
        let reserved = pitfalls.iter().map(|it| compact::size(it.lesson.fields())).sum::<usize>().min(PITFALL_CHARS);
        let mut used = self.take_pinned();
        let pinned = self.selection.injected.len();
        used += self.fill(&mut rules, (BRIEFING_CHARS - reserved).saturating_sub(used));
        // If some of the users' rules are left over, ratings have decided which.
        let settled = if rules.is_empty() { self.selection.injected.len() } else { pinned };
        let fixed_rules = if self.eligibility.audience.has_fixed_part { Some(self.fix_rules(settled)) } else { None };
        let before = self.selection.injected.len();
        if self.eligibility.audience.is_fleet {
            self.brief_fleet(task, &mut pitfalls, self.room().saturating_sub(used));
        } else if !self.take_triggered_by_task(task) {
            self.take(matches, self.eligibility.audience.matches);
        }
        let known = self.selection.injected[before..].iter().filter(|it| self.eligibility.is_of_project(&it.lesson));
        used += known.map(|it| compact::size(it.lesson.fields())).sum::<usize>();
        let notes = self.of_project(Section::Notes, CANDIDATES).into_iter().map(|it| it.candidate).collect();
        for mut candidates in [pitfalls, rules, notes] {
            used += self.fill(&mut candidates, self.room().saturating_sub(used));
        }
        match fixed_rules {
            Some(rules) => self.take_fixed_rules(rules),
            None => self.take_remaining_rules(),
        }
        self.take_general_rules();
    }

    /// Selects the nearest lessons, and leaves in `facts` those that may follow them. A fleet's model writes hundreds
    /// of ordinary lessons, and few of them apply to any one task.
    fn brief_fleet(&mut self, task: &str, facts: &mut Vec<Candidate>, room: usize) {
        let standing = facts.iter().filter(|it| !it.is_ordinary()).map(|it| compact::size(it.lesson.fields()));
        self.take_nearest(task, room.saturating_sub(standing.sum::<usize>().min(STANDING_CHARS)));
        let (mut ordinary, others): (Vec<_>, Vec<_>) =
            std::mem::take(facts).into_iter().partition(Candidate::is_ordinary);
        // A stopped or held lesson takes no place, but the selection still notes it.
        let mut places = FILLED_LESSONS.saturating_sub(self.selection.injected.len());
        ordinary.retain(|it| {
            let has_place = places > 0;
            if has_place && self.is_new(&it.lesson) && self.eligibility.status(it) == CandidateStatus::Eligible {
                places -= 1;
            }
            has_place
        });
        *facts = [others, ordinary].concat();
    }

    /// False if the briefing for `task` cannot have a lesson that belongs to a project. This needs no search.
    pub fn may_find_project_lessons(&self, task: &str) -> bool {
        let has_own = self.eligibility.projects.iter().any(|tag| self.library.catalogue.has_tagged(&[tag]));
        // A pin, or an error that the task quotes, also brings another project's lesson.
        let may_have_foreign = || !self.readable_pins().is_empty() || Analysis::of_prompt(task).is_some();
        has_own || self.library.may_lack_lessons() || may_have_foreign()
    }

    /// The rules that a briefing has no room for, even without a task.
    pub fn rules_left_out(mut self) -> Vec<Candidate> {
        self.brief("", Vec::new());
        let rules = self.of_project(Section::Rules, MAX_LISTED_RULES).into_iter().map(|it| it.candidate);
        let is_left_out = |Candidate { lesson, .. }: &Candidate| {
            self.is_new(lesson) && !self.selection.covers(lesson) && !self.eligibility.is_held(lesson)
        };
        rules.chain(self.general_rules(MAX_LISTED_RULES)).filter(is_left_out).collect()
    }

    /// The best rules that hold in every project. A public bank cannot set any.
    fn general_rules(&self, count: usize) -> Vec<Candidate> {
        let is_wanted =
            |rule: &Candidate| !self.eligibility.public.contains(&rule.bank) && self.eligibility.is_valid(&rule.lesson);
        self.top_ranked(ALL_PROJECTS, Section::Rules, count, is_wanted).into_iter().map(|it| it.candidate).collect()
    }

    fn take_general_rules(&mut self) {
        let mut room = GENERAL_RULE_CHARS;
        for rule in self.general_rules(CANDIDATES) {
            let size = compact::size(rule.lesson.fields());
            if size <= room {
                room -= size * self.take(vec![rule], 1);
            }
        }
    }

    /// Selects all pinned lessons, and returns their size. If the pins cannot be read, the briefing goes on without them.
    fn take_pinned(&mut self) -> usize {
        let pinned: Vec<_> = self.readable_pins().iter().filter_map(|pin| self.eligibility.load(&pin.lesson)).collect();
        let count = pinned.len();
        // A person has asked for these, so they are not folded.
        let is_explicit = std::mem::replace(&mut self.eligibility.audience.is_explicit, true);
        self.take(pinned, count);
        self.eligibility.audience.is_explicit = is_explicit;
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

    /// The project's best candidates for a section: `count` for each of its names and banks.
    fn of_project(&self, section: Section, count: usize) -> Vec<Ranked> {
        // Every project has the team's tag, so it must not let another bank's lessons in.
        let is_teams =
            |it: &Candidate| !self.eligibility.public.contains(&it.bank) && self.eligibility.is_of_project(&it.lesson);
        let ranked = self.eligibility.projects.iter().flat_map(|tag| {
            self.top_ranked(tag, section, count, |it| (tag != TEAM_TAG || is_teams(it)) && self.may_brief(it))
        });
        let mut ids = BTreeSet::new();
        ranked.filter(|it| ids.insert(it.candidate.lesson.id())).collect()
    }

    fn may_brief(&self, candidate: &Candidate) -> bool {
        let lesson = &candidate.lesson;
        !repeats_client_tool(lesson)
            && self.eligibility.is_for_agent(lesson)
            && self.eligibility.is_valid(lesson)
            && !self.eligibility.waits_for_error(candidate)
    }

    /// The project's best facts and pitfalls, and the lessons for the errors that this node meets most often.
    fn facts(&self) -> Vec<Candidate> {
        let catalogue = &self.library.catalogue;
        let mut for_errors = Vec::new();
        let mut sightings = BTreeMap::new();
        let mut conversations = BTreeMap::new();
        for project in &self.eligibility.projects {
            let errors = self.history.ranking(project);
            let mut seen = [self.history.bound_in(project), self.library.sightings.most_seen(project)].concat();
            // What this node has counted for a lesson speaks for its successor.
            for (id, _) in &mut seen {
                let mut banks = self.eligibility.banks.iter();
                *id = banks.find_map(|bank| catalogue.current_versions(bank, id).pop()).unwrap_or(*id);
            }
            let tagged = errors.iter().flat_map(|(tag, _)| self.eligibility.tagged(&[tag, project]));
            for_errors.extend(tagged.take(2 * CANDIDATES));
            for_errors.extend(seen.iter().filter_map(|(id, _)| self.eligibility.load(id)).take(2 * CANDIDATES));
            for (id, count) in seen {
                let most: &mut u32 = sightings.entry(id).or_default();
                *most = count.max(*most);
            }
            for (tag, count) in errors {
                *conversations.entry(tag).or_default() += count;
            }
        }
        let mut known = self.of_project(Section::Facts, CANDIDATES);
        let has_many = known.len() + self.unsent_count() >= CANDIDATES;
        let mut ids: BTreeSet<_> = known.iter().map(|it| it.candidate.lesson.id()).collect();
        for_errors.retain(|it| ids.insert(it.lesson.id()) && !it.lesson.class().is_users_word() && self.may_brief(it));
        for candidate in for_errors {
            let reports = self.library.report_counts(&candidate);
            if !is_mostly_irrelevant(reports) && !candidate.lesson.tags.has(PATHS_TAG) {
                known.push(Ranked { candidate, reports });
            }
        }
        // Authors report how many conversations met the error at their sites, and this node counts its own.
        let cost = |Candidate { lesson, standing, .. }: &Candidate| {
            let here = lesson.tags.errors().filter_map(|tag| conversations.get(tag)).chain(sightings.get(&lesson.id()));
            let counted =
                u64::from(here.copied().max().unwrap_or(0u32)) + u64::from(standing.taught_by.saturating_sub(1));
            support(standing).max(counted + u64::from(standing.helped))
        };
        let mut facts = self.in_order(&known, cost);
        if has_many {
            self.limit_unconfirmed(&mut facts);
        }
        facts.into_iter().map(|(_, fact)| fact).collect()
    }

    /// Among many lessons, being the latest says little about being needed. Those that nothing else speaks for are left
    /// to their phrases and to search, apart from the first that fit [`UNCONFIRMED_CHARS`].
    fn limit_unconfirmed(&self, facts: &mut Vec<(u64, Candidate)>) {
        let mut room = UNCONFIRMED_CHARS;
        facts.retain(|(score, Candidate { lesson, .. })| {
            let can_wait = triggers::phrases(lesson).next().is_some() && lesson.tags.errors().next().is_none();
            if *score > UNIT || !can_wait || self.eligibility.is_held(lesson) {
                return true;
            }
            let size = compact::size(lesson.fields());
            let fits = size <= room;
            if fits {
                room -= size;
            }
            fits
        });
    }

    /// Merges candidates into one order, each with its score. `evidence` says how often one was taught, confirmed or
    /// needed for its error.
    fn in_order(&self, known: &[Ranked], evidence: impl Fn(&Candidate) -> u64) -> Vec<(u64, Candidate)> {
        let mut groups = self.eligibility.wordings(&Vec::from_iter(known.iter().map(|it| &it.candidate)));
        groups.sort_by_key(Wordings::latest);
        let mut ranked = Vec::new();
        for group in groups {
            // What speaks for one wording of a fact speaks for all of them.
            let wordings = || group.all().iter().map(|at| &known[*at]);
            let reports = wordings().map(|it| it.reports).fold(ReportCounts::default(), ReportCounts::plus);
            let latest = &known[group.latest()].candidate.lesson;
            let rank = briefing_score(latest, wordings().map(|it| evidence(&it.candidate)).sum(), reports);
            ranked.push((true, rank, group.latest()));
            ranked.extend(group.further().iter().map(|at| (false, rank, *at)));
        }
        ranked.sort_by_cached_key(|(is_latest, rank, at)| {
            let candidate = &known[*at].candidate;
            Reverse((!self.counts(candidate).is_blocked, *is_latest, *rank, candidate.lesson.class().is_by_model()))
        });
        ranked.into_iter().map(|(_, rank, at)| (rank, known[at].candidate.clone())).collect()
    }
}

/// Earlier releases learned from the messages of a client's own file tools, which every agent gets anyway.
fn repeats_client_tool(lesson: &Lesson) -> bool {
    const TOOLS: [&str; 9] =
        ["Read", "Edit", "MultiEdit", "Write", "Grep", "Glob", "read_file", "replace", "apply_patch"];
    !lesson.class().is_by_model() && leading_code(&lesson.applies_when).is_some_and(|tool| TOOLS.contains(&tool))
}
