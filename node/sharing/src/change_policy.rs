//! Switches the approval of a bank's changes, and tells the owner what that and `--review on` do to agents.

use std::collections::BTreeMap;

use folklore_api::{ApiError, ApiResult, PolicyUpdate};
use folklore_banks::Members;
use folklore_ingest::Ingest;
use folklore_protocol::AuthorId;
use folklore_recall::{Decision, Decisions};

/// An update, with the bank's state before it.
pub(crate) struct ChangePolicy<'a> {
    pub ingest: &'a Ingest,
    pub members: &'a Members,
    pub decisions: &'a Decisions,
    pub update: &'a PolicyUpdate,
}

impl ChangePolicy<'_> {
    pub fn switch(&self) -> ApiResult<Vec<Decision>> {
        let changes = &self.decisions.changes;
        match (self.update.approval, changes.approval.baseline()) {
            (Some(true), None) => Ok(changes.turn_on(self.baseline()?)),
            (Some(true), Some(_)) => Ok(Vec::from_iter(changes.missing_binding())),
            (Some(false), Some(_)) => Ok(vec![changes.turn_off()]),
            _ => Ok(Vec::new()),
        }
    }

    fn baseline(&self) -> ApiResult<BTreeMap<AuthorId, u64>> {
        let bank = &self.members.bank;
        if bank.is_public() || bank.shard().is_some() || self.members.is_query_only() {
            return Err(ApiError::bad_request(
                "--approval needs a private bank without shards, of which this node has a copy: see --review",
            ));
        }
        let mut baseline = BTreeMap::from([(self.ingest.author(), 0)]);
        self.ingest.store().for_each_record(&bank.id, |record| {
            let last = baseline.entry(record.author()).or_default();
            *last = record.seq().max(*last);
        })?;
        Ok(baseline)
    }

    pub fn warnings(&self) -> Vec<String> {
        let Members { bank, roster, .. } = self.members;
        let mut warnings = Vec::new();
        let starts_review = self.update.review == Some(true) && !roster.policy().endorsed_only;
        if starts_review && self.ingest.catalogue().lesson_count(&bank.id) > 0 {
            let mut warning =
                "review also hides the existing lessons from agents, until a moderator endorses each".to_owned();
            if !bank.is_public() && bank.shard().is_none() {
                warning += ". To keep them and review only changes, use '--review off --approval on'";
            }
            warnings.push(warning);
        }
        if self.update.approval == Some(true) {
            warnings.extend(self.members.approval_warning());
            if self.decisions.changes.missing_binding().is_some() {
                warnings.push("write tokens can no longer skip approval: scripts need an admin token".into());
            }
            if self.update.examples.unwrap_or(self.decisions.examples.is_on()) {
                warnings.push("new examples need no approval; '--examples off' stops them".into());
            }
        }
        if self.update.approval == Some(false) {
            let waiting = self.ingest.library().proposed_ids(&bank.id).len();
            if waiting > 0 {
                warnings.push(format!("agents now get the proposals that were pending review: {waiting}"));
            }
        }
        warnings
    }
}
