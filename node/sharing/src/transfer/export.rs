//! Streams lessons as JSON Lines, oldest first.

use std::io::{self, Write};

use folklore_api::{ApiError, ApiResult, ExportLine, ExportRequest, LessonLine, LineEvidence, OtherBanks};
use folklore_banks::local_bank;
use folklore_fixes::{step::message_words, tags::Tags};
use folklore_ingest::Ingest;
use folklore_privacy::{LessonSource, Readers, Redactions, redacted};
use folklore_protocol::{BankId, Lesson, LessonId, Standing, State};
use folklore_recall::{Approvals, Audience, Eligibility, LessonAuthor};
use folklore_scope::environment::environment_of;
use folklore_store::{
    example::{Example, Hidden},
    lesson_class::Classified,
    storage::bank::BankInfo,
};
use folklore_workspace::project;

use super::cannot;

pub struct Export<'a> {
    pub ingest: &'a Ingest,
    pub approvals: &'a Approvals,
    pub request: &'a ExportRequest,
    /// All tags of the request's project, if it has one.
    pub project: Option<Vec<String>>,
    /// The banks to export.
    pub banks: Vec<BankInfo>,
    /// The bank whose members agents trust.
    pub trusted: BankId,
}

impl Export<'_> {
    pub fn write(&self, out: &mut dyn Write) -> ApiResult<()> {
        if self.request.examples {
            for id in self.banks.iter().flat_map(|bank| self.ingest.catalogue().example_ids(&bank.id)) {
                if let Some(line) = self.example_line(id)? {
                    write_line(&line, out)?;
                }
            }
            return Ok(());
        }
        if self.request.answer.is_some() {
            return Err(ApiError::bad_request("only examples have an answer: set `examples` too"));
        }
        for id in self.ingest.store().lesson_ids() {
            if let Some(line) = self.line(id)? {
                write_line(&line, out)?;
            }
        }
        Ok(())
    }

    /// Holds back an example that would be imported as the answer to another situation, or as another answer.
    fn example_line(&self, id: LessonId) -> ApiResult<Option<ExportLine>> {
        let Some(lesson) = self.ingest.store().lesson(&id)? else { return Ok(None) };
        let Some(example) = Example::of(&lesson) else { return Ok(None) };
        let answer = example.answer_text();
        let has_answer = self.request.answer.as_deref().is_none_or(|wanted| wanted.trim() == answer.trim());
        if !has_answer || !self.is_wanted(&lesson) || self.ingest.catalogue().kept_back_by(&id).is_some() {
            return Ok(None);
        }
        let situation = &example.situation;
        let project = project::main_name(&lesson.tags);
        let is_row = situation.actions.is_empty()
            && situation.hidden == Hidden::default()
            && message_words(&example.answer).is_some();
        if !is_row
            || [situation.prompt.as_str(), answer, project.as_str()].into_iter().any(|text| redacted(text) != text)
        {
            return Ok(Some(ExportLine::Held { held: id.to_string() }));
        }
        Ok(Some(ExportLine::Example { input: situation.prompt.clone(), answer: answer.to_owned(), project }))
    }

    /// `None` for a lesson that `list` would not show, or that the request excludes.
    fn line(&self, id: LessonId) -> ApiResult<Option<ExportLine>> {
        let catalogue = self.ingest.catalogue();
        let mut visible = None;
        for bank in &self.banks {
            match catalogue.standing(&id, Some(&bank.id)) {
                Some((_, State::Withdrawn | State::Quarantined, _)) => {}
                Some((_, state, standing)) => {
                    visible = Some((bank, state, standing));
                    break;
                }
                // The bank has no record of the lesson, unless reading one fails.
                None => drop(catalogue.claims(&bank.id, &id)?),
            }
        }
        let Some((bank, state, standing)) = visible.filter(|_| catalogue.kept_back_by(&id).is_none()) else {
            return Ok(None);
        };
        let Some(lesson) =
            self.ingest.store().lesson(&id)?.filter(|lesson| !lesson.class().is_case() && self.is_wanted(lesson))
        else {
            return Ok(None);
        };
        if !self.request.for_agents && self.would_be_released(bank, &lesson, &standing) {
            return Ok(Some(ExportLine::Held { held: id.to_string() }));
        }
        // Files for agents get committed. Naming the bank asks for its private lessons too.
        if self.request.for_agents && self.request.bank.is_none() {
            let stored_for = if local_bank::is_local(bank) { Readers::ThisNode } else { Readers::Members };
            if Readers::Members.admit(&LessonSource::of_stored(&lesson, &stored_for)).is_err() {
                return Ok(Some(ExportLine::Held { held: id.to_string() }));
            }
        }
        // A peer's lesson may hold identity data. Redacting it gives a lesson with another id.
        let shown = Redactions::default().lesson(lesson.fields().clone()).ok();
        let Some(shown) = shown.filter(|_| !self.request.for_agents || self.is_injectable(id)) else {
            return Ok(Some(ExportLine::Held { held: id.to_string() }));
        };
        let evidence = standing.evidence.first().map(|evidence| LineEvidence {
            outcome: Some(evidence.outcome),
            reward_milli: evidence.reward_milli,
            attempts: Some(evidence.attempts),
            agent: redacted(&evidence.agent),
            agent_name: self.ingest.library().agents.name_of(&lesson.tags),
            judged_by: redacted(&evidence.judged_by),
            writer: Some(LessonAuthor::of(evidence, &lesson.tags).kind()),
        });
        Ok(Some(ExportLine::Lesson(Box::new(LessonLine {
            id: Some(shown.id().to_string()),
            fields: shown.fields().clone(),
            evidence,
            bank: Some(bank.name.clone()),
            state: Some(state.as_str().into()),
        }))))
    }

    /// Whether a lesson is kept from agents because of its source. An import of the file would make it this site's own.
    /// Naming a public bank asks for all of its texts, but never for code.
    fn would_be_released(&self, bank: &BankInfo, lesson: &Lesson, standing: &Standing) -> bool {
        if self.approvals.is_foreign_code(lesson) && self.approvals.holds(lesson).is_some() {
            return true;
        }
        let is_strangers = bank.is_public() && !standing.authors.contains(&self.ingest.author());
        let is_backed = || self.ingest.catalogue().assess(&bank.id, &lesson.id()).is_some_and(|it| it.injectable(true));
        is_strangers && self.request.bank.is_none() && !is_backed()
    }

    fn is_wanted(&self, lesson: &Lesson) -> bool {
        // Agents in production read the files that are exported for no project.
        if self.request.for_agents && self.project.is_none() && environment_of(&lesson.tags).is_some() {
            return false;
        }
        if self.request.for_agents && lesson.class().is_routine() {
            return false;
        }
        let is_general = !lesson.tags.has_project();
        let agents = &self.ingest.library().agents;
        self.request.kind.is_none_or(|kind| kind == lesson.kind)
            && self.request.agent.as_deref().is_none_or(|name| agents.is_called(&lesson.tags, name))
            && self.project.as_ref().is_none_or(|tags| is_general || tags.iter().any(|tag| lesson.tags.contains(tag)))
    }

    /// Applies the hooks' own checks, so that the two cannot disagree.
    fn is_injectable(&self, id: LessonId) -> bool {
        let spans_banks = self.request.bank.is_none() && self.banks.len() > 1;
        let other_banks = if spans_banks { OtherBanks::Own } else { OtherBanks::None };
        let environment = self.project.as_deref().and_then(environment_of);
        let audience = Audience::new(Some(self.trusted), other_banks).of_any_project_in(environment);
        Eligibility::new(self.ingest.library(), self.approvals, audience).allows_in_advance(&id)
    }
}

fn write_line(line: &ExportLine, out: &mut dyn Write) -> ApiResult<()> {
    let written = serde_json::to_writer(&mut *out, line).map_err(io::Error::from);
    written.and_then(|()| out.write_all(b"\n")).map_err(cannot("write the export"))
}
