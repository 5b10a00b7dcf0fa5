//! Finds an agent's rules, their former versions, and those that may be merged.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use folklore_banks::Shards;
use folklore_fixes::tags::Tags;
use folklore_protocol::{BankId, LessonId, duties::MIN_FAN_IN};
use folklore_recall::{Candidate, Recipients, are_both_restored, is_removal, may_be_persons_word, were_compared};
use folklore_run_log::{CaseSource, Inquiry};
use folklore_scope::PLACED_TAG;
use folklore_store::{
    lesson_class::{Classified, LessonMark},
    phrases::Haystack,
};

use super::KnownLessons;
use crate::{
    input::JobInput,
    rewrites::is_same_rule,
    terms::{Frequencies, Terms},
};

/// The latest replaced rules of a project among which this node's own are looked for.
const MAX_VERSIONS: usize = 256;

/// The rules on the subjects of a job's new runs.
#[derive(Default)]
pub(super) struct RulesOfRuns {
    /// Those that a run was given or has a phrase of: the best one for each run, then the second best, and so on.
    pub matching: Vec<Candidate>,
    /// For each run, the rule that is most like it in its words.
    pub similar: Vec<Candidate>,
}

impl KnownLessons {
    /// The current rules with these tags that are not held as dangerous. Stopped ones are included, and proposals
    /// stand in for their approved versions.
    pub fn rules(&self, bank: &BankId, tags: &[&str]) -> Vec<Candidate> {
        let ids = self.ingest.catalogue().tagged_ids(&[tags, &[LessonMark::Rule.tag()]].concat());
        if ids.is_empty() {
            return Vec::new();
        }
        let outdated = BTreeSet::from_iter(self.proposals(bank).into_iter().flat_map(|(_, replaces)| replaces));
        let rules =
            ids.iter().filter(|id| !outdated.contains(id)).filter_map(|id| self.ingest.library().rule(bank, id));
        rules.filter(|rule| self.teacher.approvals().holds_for_danger(&rule.lesson).is_none()).collect()
    }

    /// The proposals on which a writer builds, the latest first, each with the approved versions that it replaces.
    pub(super) fn proposals(&self, bank: &BankId) -> Vec<(Candidate, Vec<LessonId>)> {
        let proposals = self.teacher.fallbacks().proposals(bank).into_iter().filter(|it| !it.is_removal);
        let stored = proposals.filter_map(|it| Some((self.ingest.library().current(bank, &it.id)?, it.replaces)));
        stored.filter(|(it, _)| self.teacher.approvals().holds_for_danger(&it.lesson).is_none()).collect()
    }

    /// The agent's rules, and the parts of its tools and its runs' hosts. The most like the new runs first. A search would leave out a rule that another one covers.
    pub fn rules_of_agent(&self, input: &JobInput) -> Vec<Candidate> {
        let source = &input.source;
        let project = source.projects.first().map(String::as_str);
        let mut rules = self.rules(&source.bank, project.as_slice());
        rules.retain(|it| !it.lesson.tags.has(PLACED_TAG));
        let places = self.places(input);
        for tag in places.tags() {
            let mut placed = self.rules(&source.bank, &[&tag]);
            // A part about two tools has the tags of both.
            placed.retain(|part| rules.iter().all(|it| it.lesson.id() != part.lesson.id()));
            rules.extend(placed);
        }
        rules.retain(|it| places.has(&it.lesson.tags));
        rules.retain(|it| !it.lesson.class().is_routine() || (input.job.keeps_routines && !self.is_unscreened(it)));
        if let Some(Inquiry::Merge { lessons }) = &source.inquiry {
            self.keep_merged_group(&mut rules, lessons);
        }
        let new = input.transcripts().take(input.new_grades().len().max(2));
        let wanted = Terms::of(new.map(|it| it.task.as_str()));
        let frequencies = Frequencies::of([]);
        rules
            .sort_by_cached_key(|it| Reverse(frequencies.similarity(&wanted, &Terms::of([it.lesson.text().as_str()]))));
        rules
    }

    /// Leaves out the versions that other sites merge side by side with the `asked` ones. What all have in common stays.
    fn keep_merged_group(&self, rules: &mut Vec<Candidate>, asked: &[LessonId]) {
        if BTreeSet::from_iter(rules.iter().filter_map(|it| it.standing.authors.first())).len() <= MIN_FAN_IN {
            return;
        }
        let asked = Vec::from_iter(rules.iter().filter(|it| asked.contains(&it.lesson.id())).cloned());
        let mut authors = BTreeSet::from_iter(asked.iter().filter_map(|it| it.standing.authors.first().copied()));
        authors.insert(self.ingest.author());
        let is_common = |rule: &Candidate| {
            asked.iter().any(|it| were_compared(it, rule))
                && self.ingest.catalogue().rivals(&rule.bank, &rule.lesson.id()).is_empty()
        };
        rules.retain(|it| it.standing.authors.iter().any(|author| authors.contains(author)) || is_common(it));
    }

    /// Compares each new run by itself with `rules`, so that no run of a shared call goes without its own rule.
    pub(super) fn rules_of_new_runs(&self, input: &JobInput, rules: &[Candidate]) -> RulesOfRuns {
        if rules.is_empty() {
            return RulesOfRuns::default();
        }
        let mut given = input.job.given_lessons.clone();
        for id in &input.job.given_lessons {
            // A rule may have been rewritten while the run was waiting.
            given.extend(self.ingest.catalogue().current_versions(&self.ingest.shard_of(&input.source.bank, id), id));
        }
        let is_given = Vec::from_iter(rules.iter().map(|it| given.contains(&it.lesson.id())));
        let terms = Vec::from_iter(rules.iter().map(|it| Terms::of([it.lesson.text().as_str()])));
        let frequencies = Frequencies::of(&terms);
        let own = input.has_run().then_some(&input.transcript);
        let further = input.new_runs().map(|run| &run.transcript);
        let mut best_ranks = BTreeMap::<usize, (usize, usize)>::new();
        let mut similar = Vec::new();
        for (run, transcript) in own.into_iter().chain(further).enumerate() {
            let texts = Vec::from_iter(transcript.texts().into_iter().map(|(_, text)| text));
            let whole = texts.join("\n");
            let haystack = Haystack::new(&whole);
            let wanted = Terms::of(texts);
            let similarities = Vec::from_iter(terms.iter().map(|it| frequencies.similarity(&wanted, it)));
            let has_phrase = Vec::from_iter(rules.iter().map(|it| !haystack.phrases_of(&it.lesson).is_empty()));
            let mut matching = Vec::from_iter((0..rules.len()).filter(|at| has_phrase[*at] || is_given[*at]));
            matching.sort_by_key(|at| Reverse((has_phrase[*at], similarities[*at])));
            for (rank, at) in matching.into_iter().enumerate() {
                let best = best_ranks.entry(at).or_insert((rank, run));
                *best = (*best).min((rank, run));
            }
            let closest = (0..rules.len()).filter(|at| similarities[*at] > 0).max_by_key(|at| similarities[*at]);
            similar.extend(closest.filter(|at| !similar.contains(at)));
        }
        let mut matching = Vec::from_iter(best_ranks.keys().copied());
        matching.sort_by_key(|at| best_ranks[at]);
        let at_positions = |positions: Vec<usize>| Vec::from_iter(positions.into_iter().map(|at| rules[at].clone()));
        RulesOfRuns { matching: at_positions(matching), similar: at_positions(similar) }
    }

    /// Whether a lesson is not pinned, gone, or replaced by an exception. Each may happen while the model is answering.
    pub fn is_open_to_change(&self, bank: &BankId, id: &LessonId) -> bool {
        let shard = self.ingest.shard_of(bank, id);
        self.ingest.catalogue().standing(id, Some(&shard)).is_none_or(|(.., standing)| !standing.withdrawn)
            && !self.ingest.library().is_pinned(&shard, id, Recipients::ThisNode)
            && !self.ingest.library().has_exception_to(id)
    }

    /// Whether a stored lesson is neither pinned nor a person's word.
    pub fn is_writers_lesson(&self, bank: &BankId, id: &LessonId) -> bool {
        let stored = self.ingest.library().current(bank, id);
        stored.is_some_and(|it| !may_be_persons_word(&it.lesson, &it.standing)) && self.is_open_to_change(bank, id)
    }

    /// Whether a rule may be merged with others.
    pub fn is_mergeable(&self, rule: &Candidate) -> bool {
        let library = self.ingest.library();
        let id = rule.lesson.id();
        library.is_plain_rule(rule) && (!self.is_disputed(rule) || library.may_now_agree(&rule.bank, &id))
    }

    fn is_disputed(&self, rule: &Candidate) -> bool {
        self.ingest.library().is_in_disagreement(&rule.bank, &rule.lesson.id())
    }

    /// Whether two rules are rivals, or else no writer has seen both. A merge that a person has split stays so, and
    /// a disputed rule is compared only with its rivals.
    pub fn is_open_pair(&self, one: &Candidate, other: &Candidate) -> bool {
        if are_both_restored(one, other) {
            return false;
        }
        !(were_compared(one, other) || self.is_disputed(one) || self.is_disputed(other))
            || self.ingest.catalogue().rivals(&one.bank, &one.lesson.id()).contains(&other.lesson.id())
    }

    /// False if another site has dealt with the rules of a merge while its job was waiting.
    pub fn has_open_pair(&self, source: &CaseSource) -> bool {
        let mergeable = |id| self.ingest.library().rule(&source.bank, id).filter(|rule| self.is_mergeable(rule));
        let (pairs, _) = source.inquiry.as_ref().map_or(&[][..], Inquiry::lessons).as_chunks();
        pairs
            .iter()
            .any(|[one, other]| mergeable(one).zip(mergeable(other)).is_some_and(|(a, b)| self.is_open_pair(&a, &b)))
    }

    /// The current versions of some rules, as far as other sites have written them and they are open to change.
    pub fn latest_of_others(&self, bank: &BankId, rules: &[LessonId]) -> Vec<LessonId> {
        let later =
            rules.iter().flat_map(|id| self.ingest.catalogue().current_versions(&self.ingest.shard_of(bank, id), id));
        let current = later.chain(rules.iter().copied()).filter_map(|id| self.ingest.library().rule(bank, &id));
        let open = current.filter(|it| self.is_mergeable(it) && !self.is_disputed(it));
        open.filter(|it| !it.standing.authors.contains(&self.ingest.author())).map(|rule| rule.lesson.id()).collect()
    }

    /// Whether a text differs only in its counts from a rule that a person has removed.
    pub fn repeats_removed(&self, source: &CaseSource, text: &str) -> bool {
        let catalogue = self.ingest.catalogue();
        let tags =
            Vec::from_iter(source.projects.first().map(String::as_str).into_iter().chain([LessonMark::Rule.tag()]));
        Shards::of(self.ingest.store(), &source.bank).ids().iter().any(|shard| {
            let gone = catalogue.withdrawn_tagged_ids(shard, &tags).into_iter().rev().take(MAX_VERSIONS);
            let was_removed =
                |id| catalogue.claims(shard, &id).is_ok_and(|all| all.iter().any(|it| is_removal(it.claim())));
            gone.filter_map(|id| catalogue.lesson(&id).ok().flatten())
                .filter(|rule| source.shares_environment(&rule.tags))
                .any(|rule| is_same_rule(&rule.content, text) && was_removed(rule.id()))
        })
    }

    /// For each of a project's current lessons, the latest of this node's rules that it has replaced.
    pub fn former_versions(&self, bank: &BankId, project: Option<&String>) -> BTreeMap<LessonId, LessonId> {
        let catalogue = self.ingest.catalogue();
        let me = self.ingest.author();
        let tags = Vec::from_iter(project.map(String::as_str).into_iter().chain([LessonMark::Rule.tag()]));
        let mut former = BTreeMap::new();
        for shard in Shards::of(self.ingest.store(), bank).ids() {
            let is_own = |id: &LessonId| {
                catalogue
                    .claims(shard, id)
                    .unwrap_or_default()
                    .iter()
                    .any(|it| it.author() == me && it.claim().body().is_some())
            };
            let replaced = catalogue.withdrawn_tagged_ids(shard, &tags).into_iter().rev();
            for own in replaced.filter(|id| catalogue.has_spoken(shard, id, &me)).take(MAX_VERSIONS).filter(is_own) {
                for current in catalogue.current_versions(shard, &own) {
                    former.entry(current).or_insert(own);
                }
            }
        }
        // A person's going back is no disagreement between sites, and the writer must not be shown what it has undone.
        former.retain(|_, own| {
            catalogue.rule_status(&self.ingest.shard_of(bank, own), own).is_none_or(|it| !it.refuses_writers())
        });
        former
    }
}
