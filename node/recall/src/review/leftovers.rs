//! Tells a person which [leftovers](crate::leftovers) to read, and what to do about them.

use folklore_api::{ApiResult, Check, short_id};
use folklore_protocol::LessonId;
use folklore_store::storage::bank::BankInfo;

use super::Review;
use crate::leftovers::Leftover;

/// The leftovers that `doctor` names. The rest are only counted.
const MAX_NAMED: usize = 10;

impl Review {
    /// Whether this node's user decides about a leftover in `bank`, or has agents that go without it.
    pub(super) fn is_concerned(&self, bank: &BankInfo, id: &LessonId, leftover: &Leftover) -> ApiResult<bool> {
        let is_missed = leftover.is_later && self.banks.catalogue.teaches(&bank.id, id);
        Ok(is_missed || leftover.is_erased_here || self.may_erase(bank, id)?)
    }

    fn may_erase(&self, bank: &BankInfo, id: &LessonId) -> ApiResult<bool> {
        let claims = self.banks.catalogue.claims(&bank.id, id)?;
        let is_author = claims.iter().any(|it| it.author() == self.banks.me && it.claim().body().is_some());
        Ok(is_author || (!claims.is_empty() && self.banks.curates(bank)))
    }

    /// What a person can do about a leftover, with commands in backticks.
    pub(super) fn remedy(&self, bank: &BankInfo, id: &LessonId, leftover: &Leftover) -> ApiResult<String> {
        let text = id.to_string();
        let short = short_id(&text);
        let erase = if !leftover.is_everywhere {
            format!("run `folklore forget {short}`")
        } else if self.may_erase(bank, id)? {
            format!("run `folklore forget {short} --everywhere`")
        } else {
            format!("ask its author or a moderator to run `folklore forget {short} --everywhere`")
        };
        let mut remedy = format!("If it holds the erased text, {erase}. If not, run `folklore endorse {short}`.");
        if !leftover.is_erased_here {
            remedy += " That counts only on this node. Whoever erased the lesson can endorse it for all members.";
        }
        Ok(remedy)
    }

    /// The check of `doctor`. It fails on the node whose user asked all members for the erasure.
    pub fn check_leftovers(&self) -> ApiResult<Option<Check>> {
        let banks = self.banks.all();
        let mut named = Vec::new();
        let mut is_ok = true;
        for (id, leftover) in self.approvals.leftovers().all()?.iter() {
            let mut is_concerned = false;
            for bank in &banks {
                is_concerned |= self.is_concerned(bank, id, leftover)?;
            }
            if is_concerned {
                named.push(short_id(&id.to_string()).to_owned());
                is_ok &= !(leftover.is_erased_here && leftover.is_everywhere);
            }
        }
        if named.is_empty() {
            return Ok(None);
        }
        if named.len() > MAX_NAMED {
            let more = named.split_off(MAX_NAMED).len();
            named.push(format!("and {more} more"));
        }
        let detail = format!(
            "other wordings of an erased lesson may still hold its text: {}. Read them with 'folklore review'",
            named.join(", ")
        );
        Ok(Some(Check::new("erased text", is_ok, detail)))
    }
}
