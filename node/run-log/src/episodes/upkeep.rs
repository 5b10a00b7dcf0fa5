//! Keeps lessons true: ends temporary notes, and reports what errors cost.

use folklore_api::ApiResult;
use folklore_protocol::{BankId, Claim, Evidence, LessonId, Standing};
use folklore_recall::Candidate;

use super::{Episodes, StepContext};

impl Episodes {
    /// Ends the temporary notes about the commands that have now `passed`, given by their tags.
    pub(super) fn end_notes(&self, step_context: &StepContext<'_>, passed: &[String]) -> ApiResult<()> {
        for tag in passed.iter().filter(|tag| self.0.ingest.catalogue().has_tagged(&[tag])) {
            for Candidate { lesson, bank, .. } in
                self.0.teacher.eligibility(step_context.audience.clone()).in_project(tag)
            {
                self.write(step_context, move |episodes| episodes.end_note(&bank, lesson.id()))?;
            }
        }
        Ok(())
    }

    fn end_note(&self, bank: &BankId, id: LessonId) -> ApiResult<()> {
        let ingest = &self.0.ingest;
        if ingest.is_public(bank) || !ingest.catalogue().teaches(bank, &id) {
            return Ok(());
        }
        Ok(ingest.claim(bank, vec![Claim::ending(id)])?)
    }

    /// Tells the team that the error of this node's lesson has now cost `conversations`, so that all rank it alike.
    pub(super) fn report_cost(
        &self,
        step_context: &StepContext<'_>,
        error_tag: &str,
        conversations: u32,
    ) -> ApiResult<()> {
        let me = self.0.ingest.author();
        let outdated = move |standing: Standing| {
            let (_, own) = standing.authors.into_iter().zip(standing.evidence).find(|(author, _)| *author == me)?;
            // Every record is replicated forever, so the count must have doubled.
            (conversations >= own.attempts.max(2).saturating_mul(2)).then_some(own)
        };
        for Candidate { lesson, bank, standing } in
            self.0.teacher.eligibility(step_context.audience.clone()).in_project(error_tag)
        {
            if outdated(standing).is_none() {
                continue;
            }
            self.write(step_context, move |Self(inner)| {
                // Another step may have reported or withdrawn it meanwhile.
                let standing = inner.ingest.catalogue().standing(&lesson.id(), Some(&bank));
                let Some(own) = standing.and_then(|(.., standing)| outdated(standing)) else { return Ok(()) };
                Ok(inner.ingest.report_again(&bank, &lesson, Evidence { attempts: conversations, ..own })?)
            })?;
        }
        Ok(())
    }
}
