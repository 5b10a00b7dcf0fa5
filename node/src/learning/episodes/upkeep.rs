//! Keeps lessons true: ends temporary notes, notes which rule a user stated last, and reports what errors cost.

use folklore_fixes::tags::{CORRECTION, Tags};
use folklore_protocol::{BankId, Claim, Evidence, Lesson, LessonId, Standing, Verdict};
use folklore_store::sameness::Profile;

use super::{Episodes, Scene};
use crate::{
    api::{Answer, OtherBanks},
    privacy::personal::is_personal,
    recall::{Audience, Candidate},
};

impl Episodes {
    pub fn rate(&self, bank: &BankId, lesson_id: LessonId, verdict: Verdict) -> Answer<()> {
        Ok(self.0.ingest.claim(bank, vec![Claim::Rated { lesson_id, verdict, run: None }])?)
    }

    /// Ends the temporary notes about the commands that have now `passed`, given by their tags.
    pub(super) fn end_notes(&self, scene: &Scene<'_>, passed: &[String]) -> Answer<()> {
        for tag in passed.iter().filter(|tag| self.0.ingest.catalogue().has_tagged(&[tag])) {
            for Candidate { lesson, bank, .. } in self.eligibility(scene.audience.clone()).in_project(tag) {
                self.write(scene, move |episodes| episodes.end_note(&bank, lesson.id()))?;
            }
        }
        Ok(())
    }

    fn end_note(&self, bank: &BankId, id: LessonId) -> Answer<()> {
        let ingest = &self.0.ingest;
        if ingest.is_public(bank) || !ingest.catalogue().teaches(bank, &id) {
            return Ok(());
        }
        Ok(ingest.claim(bank, vec![Claim::ending(id)])?)
    }

    /// Notes that the user has just stated `rule`. If they had reversed it in between, it is their latest word again.
    pub fn enact(&self, bank: &BankId, audience: &Audience<'_>, rule: &str) -> Answer<()> {
        let catalogue = self.0.ingest.catalogue();
        let Some(project) = audience.projects.first() else { return Ok(()) };
        let mut stated = catalogue.tagged_ids(&[project, CORRECTION]).into_iter().filter_map(|id| {
            let lesson = catalogue.lesson(&id).ok()?.filter(|lesson| lesson.task == rule)?;
            // A rule from a prompt is in the local bank, whichever bank its conversation has.
            let only = if is_personal(&lesson) { None } else { Some(bank) };
            catalogue.standing(&id, only).map(|(bank, ..)| (bank, lesson))
        });
        stated.next().map_or(Ok(()), |(bank, lesson)| self.restate(&bank, audience, &lesson))
    }

    /// Applies [`Self::enact`] to a lesson that was just taught, if it is a rule.
    pub fn enact_taught(&self, bank: &BankId, id: &LessonId) -> Answer<()> {
        let lesson = self.0.ingest.catalogue().lesson(id)?;
        let is_given = || self.is_usable(id, bank) && !self.0.ingest.library().is_proposed(bank, id);
        let Some(rule) = lesson.filter(|it| it.tags.has(CORRECTION) && is_given()) else { return Ok(()) };
        let projects = rule.tags.projects().cloned().collect();
        self.restate(bank, &Audience { projects, ..Audience::new(Some(*bank), OtherBanks::None) }, &rule)
    }

    /// Teaches a rule again, if its reversal has taken its place.
    fn restate(&self, bank: &BankId, audience: &Audience<'_>, rule: &Lesson) -> Answer<()> {
        let ingest = &self.0.ingest;
        let bank = &ingest.shard_of(bank, &rule.id());
        let eligibility = self.eligibility(audience.clone());
        // Releases up to 0.1.0 withdrew a rule that was reversed.
        let was_withdrawn_for_reversal = || {
            let reverses = |other: &Candidate| Profile::of(rule).is_reversal(&Profile::of(&other.lesson));
            !ingest.catalogue().teaches(bank, &rule.id()) && eligibility.in_project(CORRECTION).iter().any(reverses)
        };
        if eligibility.folded_under(rule).is_some() || was_withdrawn_for_reversal() {
            ingest.report_again(
                bank,
                rule,
                Evidence { judged_by: "the user".into(), ..Evidence::told("extractive") },
            )?;
        }
        Ok(())
    }

    /// Tells the team that the error of this node's lesson has now cost `conversations`, so that all rank it alike.
    pub(super) fn report_cost(&self, scene: &Scene<'_>, error_tag: &str, conversations: u32) -> Answer<()> {
        let me = self.0.ingest.author();
        let outdated = move |standing: Standing| {
            let (_, own) = standing.authors.into_iter().zip(standing.evidence).find(|(author, _)| *author == me)?;
            // Every record is replicated forever, so the count must have doubled.
            (conversations >= own.attempts.max(2).saturating_mul(2)).then_some(own)
        };
        for Candidate { lesson, bank, standing } in self.eligibility(scene.audience.clone()).in_project(error_tag) {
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
