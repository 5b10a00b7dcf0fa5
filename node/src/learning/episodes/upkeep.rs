//! Keeps lessons true: retires those that were replaced or have run out, and reports what their errors cost.

use folklore_fixes::{
    contradicts,
    lesson_text::superseded_by,
    tags::{CORRECTION, PROJECT_PREFIX},
};
use folklore_protocol::{BankId, Claim, Evidence, LessonId, Standing, State, Verdict};

use super::{Episodes, Scene};
use crate::{
    api::{Answer, OtherBanks, SupersedeEffect},
    recall::{Audience, Candidate},
};

impl Episodes {
    /// Withdraws this node's claim on a lesson, and rates it `hurt` if others teach it too.
    pub(super) fn retire(&self, bank: &BankId, old: LessonId, successor: Option<LessonId>) -> Answer<SupersedeEffect> {
        let ingest = &self.0.ingest;
        let standing = ingest.catalogue().standing(&old, Some(bank)).map(|(.., standing)| standing);
        let is_public = ingest.store().banks().iter().any(|info| info.id == *bank && info.is_public());
        let Some(standing) = standing else { return Ok(SupersedeEffect::Unchanged) };
        if standing.withdrawn || successor == Some(old) || is_public {
            return Ok(SupersedeEffect::Unchanged);
        }
        if standing.authors.contains(&ingest.author()) {
            let reason = successor.map_or("its command passes again".to_owned(), superseded_by);
            ingest.claim(bank, vec![Claim::Withdrawn { lesson_id: old, reason }])?;
        }
        if standing.authors == [ingest.author()] {
            return Ok(SupersedeEffect::Withdrawn);
        }
        self.rate(bank, old, Verdict::Hurt).map(|()| SupersedeEffect::RatedHurt)
    }

    pub fn rate(&self, bank: &BankId, lesson_id: LessonId, verdict: Verdict) -> Answer<()> {
        Ok(self.0.ingest.claim(bank, vec![Claim::Rated { lesson_id, verdict, run: None }])?)
    }

    /// Retires the temporary notes about the commands that have now `passed`, given by their tags.
    pub(super) fn end_notes(&self, scene: &Scene<'_>, passed: &[String]) -> Answer<()> {
        for tag in passed.iter().filter(|tag| self.0.ingest.catalogue().has_tagged(&[tag])) {
            for Candidate { lesson, bank, .. } in self.selector(scene.audience.clone()).in_project(tag) {
                self.write(scene, move |episodes| episodes.retire(&bank, lesson.id(), None).map(drop))?;
            }
        }
        Ok(())
    }

    /// Makes a rule that the user has just stated replace the project's rules that it contradicts.
    pub fn enact(&self, bank: &BankId, audience: &Audience<'_>, rule: &str) -> Answer<()> {
        let ingest = &self.0.ingest;
        let catalogue = ingest.catalogue();
        let Some(project) = audience.projects.first() else { return Ok(()) };
        let mut outdated = self.selector(audience.clone()).in_project(CORRECTION);
        outdated.retain(|old| contradicts(rule, &old.lesson.task));
        if outdated.is_empty() {
            return Ok(());
        }
        let stated = catalogue.tagged_ids(&[project, CORRECTION]).into_iter().find_map(|id| {
            let lesson = catalogue.lesson(&id).ok()?.filter(|lesson| lesson.task == rule)?;
            let (_, state, _) = catalogue.standing(&id, Some(bank))?;
            Some((lesson, state))
        });
        let Some((new, state)) = stated else { return Ok(()) };
        // The user has returned to a rule that was replaced.
        if state == State::Withdrawn {
            ingest.report_again(
                bank,
                &new,
                Evidence { judged_by: "the user".into(), ..Evidence::told("extractive") },
            )?;
        } else if state == State::Disputed {
            self.rate(bank, new.id(), Verdict::Helped)?;
        }
        outdated.iter().try_for_each(|old| self.retire(&old.bank, old.lesson.id(), Some(new.id())).map(drop))
    }

    /// Applies [`Self::enact`] to a lesson that a model has taught, if it is a project's rule.
    pub fn enact_taught(&self, bank: &BankId, id: &LessonId) -> Answer<()> {
        let lesson = self.0.ingest.catalogue().lesson(id)?;
        let Some(rule) = lesson.filter(|it| it.tags.iter().any(|tag| tag == CORRECTION) && self.is_usable(id, bank))
        else {
            return Ok(());
        };
        let projects = rule.tags.iter().filter(|tag| tag.starts_with(PROJECT_PREFIX)).cloned().collect();
        self.enact(bank, &Audience { projects, ..Audience::new(Some(*bank), OtherBanks::None) }, &rule.task)
    }

    /// Tells the team that the error of this node's lesson has now cost `conversations`, so that all rank it alike.
    pub(super) fn report_cost(&self, scene: &Scene<'_>, error_tag: &str, conversations: u32) -> Answer<()> {
        let me = self.0.ingest.author();
        let outdated = move |standing: Standing| {
            let (_, own) = standing.authors.into_iter().zip(standing.evidence).find(|(author, _)| *author == me)?;
            // Every record is replicated forever, so the count must have doubled.
            (conversations >= own.attempts.max(2).saturating_mul(2)).then_some(own)
        };
        for Candidate { lesson, bank, standing } in self.selector(scene.audience.clone()).in_project(error_tag) {
            if outdated(standing).is_none() {
                continue;
            }
            self.write(scene, move |Self(inner)| {
                // Another step may have reported or withdrawn it meanwhile.
                let standing = inner.ingest.catalogue().standing(&lesson.id(), Some(&bank));
                let Some(own) = standing.and_then(|(.., standing)| outdated(standing)) else { return Ok(()) };
                Ok(inner.ingest.report_again(&bank, &lesson, Evidence { attempts: conversations, ..own })?)
            })?;
        }
        Ok(())
    }
}
