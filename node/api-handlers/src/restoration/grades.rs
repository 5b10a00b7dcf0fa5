//! The part of a project's rollback that sets its grades aside, for precedents and for examples.

use folklore_api::{self as api, ApiError, ApiResult};
use folklore_banks::all_shards;
use folklore_fixes::tags::Tags;
use folklore_precedents::{CaseAgent, Period, SetAside};
use folklore_protocol::{BankId, Claim};
use folklore_recall::has_decisions;
use folklore_store::storage::bank::BankInfo;

use crate::Services;

/// The tags of one project. `None` stands for the grades without a project.
pub(super) type ProjectTags = [Option<String>];

pub(super) struct Rollback {
    pub claims: Vec<(BankId, Claim)>,
    pub effect: api::RestoredGrades,
}

impl Rollback {
    /// `None` unless a site may have made cases or examples of grades in this bank. This node cannot see them all.
    pub fn plan(
        Services { ingest, .. }: &Services,
        bank: &BankInfo,
        projects: &ProjectTags,
        after_ms: u64,
        until_ms: u64,
    ) -> ApiResult<Option<Self>> {
        let library = ingest.library();
        if !has_decisions(bank) || !(library.is_fleet_bank(&bank.id) || library.has_examples(&bank.id)) {
            return Ok(None);
        }
        ingest.check_may_write(&bank.id)?;
        let needs_curator = ingest.catalogue().policy(&bank.id).endorsed_only || library.needs_approval(&bank.id);
        if needs_curator && !library.curates(&bank.id) {
            return Err(ApiError::refused(
                "the bank's changes need approval: go back at the site of the bank's owner or a moderator",
            ));
        }
        let before = library.set_aside()?;
        let mut after = before.clone();
        let mut claims = Vec::new();
        for shard in all_shards(ingest.catalogue(), bank) {
            let known = library.decisions(&shard)?;
            let mut rollbacks = known.rollbacks.clone();
            for project in projects {
                let decision = known.rollbacks.next(Period { project: project.clone(), after_ms, until_ms });
                claims.push((shard.id, decision.to_claim()));
                rollbacks.add(decision);
            }
            after.set(shard.id, rollbacks.in_force());
        }
        let [counted, then] = [&before, &after].map(|periods| library.precedents.counted(periods, |_| true));
        let effect = api::RestoredGrades {
            cases_set_aside: counted.difference(&then).count() as u64,
            cases_back: then.difference(&counted).count() as u64,
            examples: ingest.examples().changed_by(&after).len() as u64,
        };
        Ok(Some(Self { claims, effect }))
    }
}

/// Whether this node knows of a case, an example or a rollback of the project in a bank.
pub(super) fn has_grades(
    Services { ingest, .. }: &Services,
    bank: &BankInfo,
    projects: &ProjectTags,
) -> ApiResult<bool> {
    let library = ingest.library();
    let is_of_project = |agent: &CaseAgent| agent.bank == bank.id && projects.contains(&agent.project);
    if library.decisions(bank)?.rollbacks.in_force().iter().any(|period| projects.contains(&period.project))
        || !library.precedents.counted(&SetAside::default(), is_of_project).is_empty()
    {
        return Ok(true);
    }
    for id in ingest.catalogue().example_ids(&bank.id) {
        if ingest.catalogue().lesson(&id)?.is_some_and(|it| projects.contains(&it.tags.projects().next().cloned())) {
            return Ok(true);
        }
    }
    Ok(false)
}
