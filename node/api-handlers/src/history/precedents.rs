//! Leads from the precedents that a run was given to the cases behind their counts, or says why it got none.
//!
//! A case is read when it is shown, so an erased one is gone from every run's report.

use folklore_api::{ApiResult, GivenPrecedent, PrecedentAnswer, PrecedentCase, TimeMs};
use folklore_fixes::tags::Tags;
use folklore_precedents::{Case, CaseDecision, CaseId, CaseOrigin, CountedAnswer, Label, Precedent, Reader, label_key};
use folklore_privacy::redacted;
use folklore_protocol::BankId;
use folklore_recall::kind_of_work::work_tags;
use folklore_stats::{EndedRun, GivenCount};
use folklore_store::{
    run::{digest_hex, elide},
    storage::runs::log::RunInfo,
};

use super::History;

const MAX_TASK_BYTES: usize = 400;

impl History {
    /// The cases are other customers' tasks, so they are left out unless the caller `may_read_cases`.
    pub(super) fn given_precedents(&self, given: &[Precedent], may_read_cases: bool) -> ApiResult<Vec<GivenPrecedent>> {
        let shown_answer = |counted: &CountedAnswer| -> ApiResult<PrecedentAnswer> {
            let CountedAnswer { field, answer, count, cases } = counted;
            let cases = if may_read_cases { self.read_cases(cases)? } else { Vec::new() };
            let cases = cases.iter().map(|case| self.shown_case(case, Some(label_key(counted)))).collect();
            Ok(PrecedentAnswer { field: redacted(field), answer: redacted(answer), count: *count, cases })
        };
        let mut shown = Vec::new();
        for Precedent { text, answers } in given {
            let answers = answers.iter().map(shown_answer).collect::<ApiResult<_>>()?;
            shown.push(GivenPrecedent { text: redacted(text), answers });
        }
        Ok(shown)
    }

    /// The lines of a run of `begin` and `end` last until shortly after its end. Then the index of ended runs has its counts.
    pub(super) fn precedents_of_recorded(
        &self,
        info: &RunInfo,
        may_read_cases: bool,
    ) -> ApiResult<Vec<GivenPrecedent>> {
        let remembered = self.runs.given_precedents(info)?;
        if !remembered.is_empty() {
            return self.given_precedents(&remembered, may_read_cases);
        }
        let id = info.id.to_string();
        let row = self.finder.ingest.usage().ended.find(|row| row.id == id);
        row.map_or(Ok(Vec::new()), |row| self.restored_precedents(&row, may_read_cases))
    }

    pub(super) fn restored_precedents(&self, row: &EndedRun, may_read_cases: bool) -> ApiResult<Vec<GivenPrecedent>> {
        let mut shown = Vec::new();
        for counts in &row.given_precedents {
            let answers = counts.iter().map(|count| self.restored_answer(count, may_read_cases));
            shown.push(GivenPrecedent { text: String::new(), answers: answers.collect::<ApiResult<_>>()? });
        }
        Ok(shown)
    }

    fn restored_answer(&self, given: &GivenCount, may_read_cases: bool) -> ApiResult<PrecedentAnswer> {
        let cases = self.read_cases(&given.short_ids())?;
        let mut answer = PrecedentAnswer { count: given.count, ..PrecedentAnswer::default() };
        let mut labels = cases.iter().flat_map(|case| &case.decisions).flat_map(right_labels);
        if let Some(label) = labels.find(|label| label.key() == given.label) {
            answer.field = redacted(&label.field);
            answer.answer = redacted(&label.value);
        }
        if may_read_cases {
            answer.cases = cases.iter().map(|case| self.shown_case(case, Some(given.label))).collect();
        }
        Ok(answer)
    }

    /// The case with this id, or the latest whose run had this name.
    pub(super) fn find_case(&self, name: &str) -> ApiResult<Option<PrecedentCase>> {
        let mut cases = Vec::new();
        for id in self.finder.ingest.library().precedents.named(name) {
            cases.extend(self.read_case(&id)?);
        }
        Ok(cases.iter().max_by_key(|case| case.graded_ms).map(|case| self.shown_case(case, None)))
    }

    /// Why a run with these tags gets no precedents now. `None` if its bank is not meant to have any.
    pub(super) fn why_no_precedents(&self, bank: BankId, tags: &[String], is_control: bool) -> Option<String> {
        let library = self.finder.ingest.library();
        if !library.is_fleet_bank(&bank) || library.has_examples(&bank) {
            return None;
        }
        let projects = Vec::from_iter(tags.projects().cloned());
        let work = Vec::from_iter(work_tags(tags).cloned());
        let reader = Reader { bank, projects: &projects, work: &work };
        let reason = if !library.keeps_cases(&bank) {
            "They are off at this site: see 'folklore doctor'."
        } else if is_control {
            "It is in the control group."
        } else if library.precedents.is_withheld_from(reader) {
            "Its agent writes prose, so a user could make it repeat a count. The setting precedents.prose allows them."
        } else if library.precedents.is_stopped_for(reader) {
            "They are disabled for its agent, because they predict no better than the commonest answer."
        } else {
            "No earlier case had both words of its task and an answer that is a label."
        };
        Some(reason.to_owned())
    }

    fn read_cases(&self, short_ids: &[String]) -> ApiResult<Vec<Case>> {
        let precedents = &self.finder.ingest.library().precedents;
        let mut cases = Vec::new();
        for id in short_ids.iter().filter_map(|id| precedents.with_prefix(id)) {
            cases.extend(self.read_case(&id)?);
        }
        Ok(cases)
    }

    fn read_case(&self, id: &CaseId) -> ApiResult<Option<Case>> {
        let case = self.finder.ingest.library().precedents.read(id)?;
        Ok(case.filter(|case| self.banks.view.shows(&self.banks.store, &case.agent.bank)))
    }

    /// Shows the decision that has the label with the key `counted`, or else the last one.
    fn shown_case(&self, case: &Case, counted: Option<u64>) -> PrecedentCase {
        let is_counted = |decision: &&CaseDecision| right_labels(decision).iter().any(|it| Some(it.key()) == counted);
        let decision = case.decisions.iter().rfind(is_counted).or(case.decisions.last());
        let labels = decision.map_or(&[][..], right_labels).iter().map(|Label { field, value, .. }| {
            if field.is_empty() { value.clone() } else { format!("{field} = {value}") }
        });
        PrecedentCase {
            id: case.id.short(),
            at: TimeMs(case.dated_ms.unwrap_or(case.graded_ms)),
            name: case.origin.name().map(String::from),
            site: if let CaseOrigin::Pooled { site } = &case.origin { Some(site.clone()) } else { None },
            imported: if let CaseOrigin::Import { stamp_ms } = case.origin { Some(TimeMs(stamp_ms)) } else { None },
            run: self.banks.store.run_outcome(&case.id.0).map(|_| digest_hex(&case.id.0)),
            task: decision.map(|it| elide(&redacted(&it.prompt), MAX_TASK_BYTES)).unwrap_or_default(),
            answer: redacted(&labels.collect::<Vec<_>>().join(", ")),
        }
    }
}

fn right_labels(decision: &CaseDecision) -> &[Label] {
    decision.right.as_ref().map_or(&[], |right| &right.labels)
}
