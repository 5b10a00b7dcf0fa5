//! Tells the operator what has become of the shared rules beneath a site's [exceptions](crate::site_exceptions).

use std::collections::BTreeSet;

use folklore_api::short_id;
use folklore_fixes::tags::Tags;
use folklore_protocol::{BankId, History, Lesson, LessonId};
use folklore_scope::personal::bank_tag;
use folklore_store::{example::agent::may_be_same, lesson_class::LessonMark};

use super::Review;
use crate::{Candidate, rules::written_ms, triggers};

/// What is in the shared bank now, in place of the rules that an exception names.
pub(super) enum SharedRule {
    /// These current versions have a text that the exception's author has named.
    Unchanged(Vec<LessonId>),
    /// These current versions have another text.
    Changed(Vec<LessonId>),
    /// No version is current. These later rules share a phrase with the exception, so one may be the rule learned
    /// again. Only a person can decide that.
    Gone(Vec<LessonId>),
}

impl SharedRule {
    fn needs_review(&self) -> bool {
        matches!(self, Self::Changed(ids) | Self::Gone(ids) if !ids.is_empty())
    }

    pub fn reason(&self) -> String {
        match self {
            Self::Unchanged(ids) => format!("this site's agents get it in place of the shared rule {}", listed(ids)),
            Self::Changed(ids) => {
                format!("this site's agents get it in place of a shared rule that has since changed to {}", listed(ids))
            }
            Self::Gone(ids) if ids.is_empty() => "the shared rule that it replaced is gone".to_owned(),
            Self::Gone(ids) => format!(
                "the shared rule that it replaced is gone, and agents also get {}, which may be on its subject",
                listed(ids)
            ),
        }
    }

    /// What a person can do, with commands in backticks.
    pub fn remedy(&self, exception: &LessonId) -> String {
        let (Self::Unchanged(ids) | Self::Changed(ids) | Self::Gone(ids)) = self;
        let exception = listed(&[*exception]);
        let rules = listed(ids);
        format!(
            "To keep the exception, run `folklore teach --personal --supersedes {exception},{rules} TEXT` with its \
             text or a new one. To follow the shared rule, run `folklore remove {exception}`."
        )
    }
}

impl Review {
    /// The exceptions in `bank` that need a person's decision.
    pub(super) fn outdated_exceptions(&self, bank: &BankId) -> Vec<(LessonId, SharedRule)> {
        let exceptions = self.library.site_exceptions();
        let in_bank = exceptions.ids().filter_map(|id| self.library.current(bank, id));
        let states = in_bank.map(|it| (it.lesson.id(), self.shared_rule(&it)));
        states.filter(|(_, shared)| shared.needs_review()).collect()
    }

    /// The notes that `show` adds to an exception, or to a shared rule that has one.
    pub fn exception_notes(&self, bank: &BankId, id: &LessonId) -> Vec<String> {
        let exceptions = self.library.site_exceptions();
        let replacing = exceptions.replacing(id);
        if !replacing.is_empty() {
            let ids = listed(replacing);
            return vec![format!(
                "This site's agents get its exception {ids}, and its learning model leaves this rule alone."
            )];
        }
        let Some(exception) = self.library.current(bank, id).filter(|_| exceptions.contains(id)) else {
            return Vec::new();
        };
        let shared = self.shared_rule(&exception);
        let mut notes = vec![format!("It is an exception: {}.", shared.reason())];
        if shared.needs_review() {
            notes.push(shared.remedy(id));
        }
        notes
    }

    fn shared_rule(&self, exception: &Candidate) -> SharedRule {
        let catalogue = &self.banks.catalogue;
        let mut named_texts = BTreeSet::new();
        let mut current = Vec::new();
        for (bank, id) in self.library.site_exceptions().replaced_by(&exception.lesson.id()) {
            if exception.lesson.tags.has(&History::tag(id)) {
                named_texts.extend(catalogue.lesson(id).ok().flatten().map(|it| it.content.clone()));
            }
            if catalogue.teaches(bank, id) && !self.library.is_proposed(bank, id) {
                current.extend(self.library.current(bank, id));
            }
        }
        let ids = Vec::from_iter(current.iter().map(|it| it.lesson.id()));
        if current.is_empty() {
            SharedRule::Gone(self.later_rules_like(exception))
        } else if current.iter().all(|it| named_texts.contains(&it.lesson.content)) {
            SharedRule::Unchanged(ids)
        } else {
            SharedRule::Changed(ids)
        }
    }

    fn later_rules_like(&self, exception: &Candidate) -> Vec<LessonId> {
        let catalogue = &self.banks.catalogue;
        let tags = &exception.lesson.tags;
        let written = |it: &Candidate| written_ms(&catalogue.claims(&it.bank, &it.lesson.id()).ok()?);
        let lookup = Vec::from_iter(tags.projects().take(1).map(String::as_str).chain([LessonMark::Rule.tag()]));
        let ids = catalogue.tagged_ids(&lookup);
        let mut rules = Vec::new();
        for bank in self.banks.all().iter().filter(|bank| tags.has(&bank_tag(&bank.id))) {
            rules.extend(ids.iter().filter_map(|id| self.library.rule(&bank.id, id)));
        }
        rules.retain(|rule| {
            share_phrase(&rule.lesson, &exception.lesson)
                && may_be_same(tags, &rule.lesson.tags)
                && !self.library.is_proposed(&rule.bank, &rule.lesson.id())
                && !self.library.has_exception_to(&rule.lesson.id())
                && written(rule) > written(exception)
        });
        rules.iter().map(|rule| rule.lesson.id()).collect()
    }
}

fn share_phrase(one: &Lesson, other: &Lesson) -> bool {
    let has_phrase_of = |text: &Lesson, lesson: &Lesson| triggers::has_phrase_in(lesson, &text.text());
    has_phrase_of(one, other) || has_phrase_of(other, one)
}

/// Short ids, as `--supersedes` takes them.
fn listed(ids: &[LessonId]) -> String {
    Vec::from_iter(ids.iter().map(|id| short_id(&id.to_string()).to_owned())).join(",")
}
