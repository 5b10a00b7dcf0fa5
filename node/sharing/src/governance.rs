//! The owner's decisions about a bank: its policy, removals, admissions and revocations.

use std::{collections::BTreeSet, sync::Arc};

use folklore_api::{self as api, ApiError, ApiResult, BankChange, PolicyUpdate, Tickets};
use folklore_banks::{Banks, Members, all_shards, ids, local_bank, parse_node_id};
use folklore_formats::brief;
use folklore_ingest::Ingest;
use folklore_privacy::redacted;
use folklore_protocol::{
    Access, AuthorId, Change, Claim, Invitation, InvitationId, LessonId, MAX_POLICY_KEYS, Policy, Roster, Statement,
    canonical::{Lines, normalise},
};
use folklore_recall::{Decision, Decisions, MAX_DESCRIPTION_BYTES, has_decisions};
use folklore_store::storage::bank::BankInfo;
use parking_lot::Mutex;

use super::{change_policy::ChangePolicy, invitations::OPEN_BANK_WARNING};

pub struct Governance {
    pub banks: Arc<Banks>,
    pub ingest: Ingest,
    /// Each decision reads the roster and then writes, so they run one at a time.
    pub deciding: Arc<Mutex<()>>,
}

impl Governance {
    pub fn members(&self, request: &api::BankRequest) -> ApiResult<api::MemberList> {
        let bank = self.banks.resolve(request.bank.as_deref())?;
        let mut members = Members::of(&self.banks, bank.clone())?;
        let Some(whole) = self.banks.whole_name(request.bank.as_deref(), &bank)? else {
            let mut list = members.list();
            if self.ingest.library().needs_approval(&bank.id) {
                list.warnings.extend(members.approval_warning());
            }
            return Ok(list);
        };
        for shard in bank.shards().into_iter().filter(|shard| *shard != bank) {
            members.add_shard(Members::of(&self.banks, shard)?);
        }
        let mut list = members.list();
        list.bank.bank_name = whole;
        Ok(list)
    }

    pub fn policy(&self, request: &api::BankRequest) -> ApiResult<api::BankPolicy> {
        self.policy_of(&Members::of(&self.banks, self.banks.resolve(request.bank.as_deref())?)?)
    }

    fn policy_of(&self, members: &Members) -> ApiResult<api::BankPolicy> {
        let decisions = self.ingest.library().decisions(&members.bank)?;
        let policy = members.policy(decisions.trials.is_on, decisions.customer_data.is_possible);
        let correction_words = decisions.corrections.keeps_words();
        let examples = decisions.examples.is_on();
        Ok(api::BankPolicy {
            bank: self.banks.label(&members.bank),
            description: redacted(&decisions.description.text),
            identifiers_only: decisions.removes_only_identifiers(),
            correction_words,
            examples,
            pool_cases: decisions.pooling.is_on(),
            verdicts: decisions.verdicts.are_on(),
            approval: decisions.changes.approval.baseline().is_some(),
            ..policy
        })
    }

    pub fn set_policy(&self, update: &PolicyUpdate) -> ApiResult<BankChange> {
        let _deciding = self.deciding.lock();
        let members = self.owned(update.bank.as_deref())?;
        if update.correction_words == Some(true) && members.bank.is_public() {
            return Err(ApiError::bad_request("only the lessons of a private bank can keep the words of corrections"));
        }
        if update.identifiers_only == Some(true) && members.bank.is_public() {
            return Err(ApiError::bad_request("only the lessons of a private bank can lose just identifiers"));
        }
        if update.verdicts == Some(true) && members.bank.is_public() {
            return Err(ApiError::bad_request(
                "only in a private bank can a model's safety check release a lesson that is pending review",
            ));
        }
        let is_sharded = all_shards(&self.banks.catalogue, &members.bank).len() > 1;
        if update.pool_cases == Some(true) && (!has_decisions(&members.bank) || is_sharded) {
            return Err(ApiError::bad_request("only a private bank without shards can pool cases"));
        }
        if update.closed == Some(true) && !members.roster.is_closed() {
            self.check_knows_authors(&members.bank)?;
        }
        let (roster, policy) = (&members.roster, updated(members.roster.policy(), update)?);
        let mut change = if update.closed == Some(true) {
            roster.close(&self.keys_in_all_shards(&members)?)
        } else {
            Change::default()
        };
        if update.closed == Some(false) && roster.is_closed() {
            change.claims.push(Statement::Opened.to_claim());
        }
        change.claims.extend(update.unvouched_quota.map(|records| Statement::UnvouchedQuota(records).to_claim()));
        change.claims.extend((policy != *roster.policy()).then_some(Claim::Policy(policy)));
        let decisions = self.ingest.library().decisions(&members.bank)?;
        let Decisions { trials, customer_data, description, examples, verdicts, .. } = &*decisions;
        if let Some(text) = update.description.as_deref().map(checked_description).transpose()?
            && text != description.text
        {
            change.claims.push(description.set(text).to_claim());
        }
        if let Some(on) = update.trials.filter(|on| *on != trials.is_on) {
            change.claims.push(trials.set(on).to_claim());
        }
        if let Some(on) = update.verdicts.filter(|on| *on != verdicts.are_on()) {
            change.claims.push(verdicts.set(on).to_claim());
        }
        if let Some(on) = update.pool_cases.filter(|on| *on != decisions.pooling.is_on()) {
            change.claims.push(decisions.set_pooling(on).to_claim());
        }
        change.claims.extend(redaction_changes(&decisions, update)?.iter().map(Decision::to_claim));
        if let Some(on) = update.examples {
            let has_customers =
                update.identifiers_only == Some(true) || update.customer_data.unwrap_or(customer_data.is_possible);
            if on && (!has_decisions(&members.bank) || has_customers) {
                return Err(ApiError::bad_request(api::EXAMPLES_NEED_DECLARATION));
            }
            if on != examples.is_on() {
                change.claims.push(examples.set(on, *customer_data).to_claim());
            }
        }
        let changes = ChangePolicy { ingest: &self.ingest, members: &members, decisions: &decisions, update };
        change.claims.extend(changes.switch()?.iter().map(Decision::to_claim));
        let warnings = changes.warnings();
        let mut result = self.commit(&members, change)?;
        result.warnings.extend(warnings);
        if update.verdicts == Some(true) && !result.policy.closed {
            result
                .warnings
                .push("the bank is open, so safety checks release only the lessons of invited members".into());
        }
        if result.policy.pool_cases && result.policy.review {
            result.warnings.push("no cases are pooled while review is on".into());
        }
        if examples.is_on() && !result.policy.examples {
            result.warnings.push("examples are off. Members keep those that 'folklore list --examples' shows".into());
        }

        let after = self.banks.roster(&members.bank);
        let dropped = ids(members.authors.keys().filter(|key| roster.may_write(key) && !after.may_write(key)));
        if !dropped.is_empty() {
            let dropped = dropped.join(", ");
            result
                .warnings
                .push(format!("all lessons of these nodes are hidden while they are not writers: {dropped}"));
        }
        Ok(result)
    }

    pub fn remove(&self, request: &api::RemoveRequest) -> ApiResult<BankChange> {
        let (_deciding, node) = (self.deciding.lock(), parse_node_id(&request.node)?);
        let members = self.find_owned(request.bank.as_deref(), "that node", |it| it.keys().contains(&node))?;
        if members.roster.role(&node).current_key == self.banks.me {
            return Err(ApiError::refused("the owner cannot be removed"));
        }
        self.check_knows_authors(&members.bank)?;
        let member = members.roster.role(&node).current_key;
        if members.roster.owners().iter().take_while(|owner| **owner != self.banks.me).any(|owner| *owner == member) {
            return Err(ApiError::refused(
                "an owner cannot remove a more senior one: ask that owner to hand over, or start a new team with \
                 'folklore team init --new --share-existing'",
            ));
        }
        let keep_through = |key: &AuthorId| match members.authors.get(key) {
            Some(usage) if !request.purge => usage.highest_seq,
            _ => 0,
        };
        let known = if members.bank.is_public() { None } else { Some(self.keys_in_all_shards(&members)?) };
        if request.keep_ticket {
            return self.commit(&members, members.roster.retire(&node, keep_through));
        }
        let mut result = self.commit(&members, members.roster.remove(&node, "", keep_through, known.as_deref()))?;
        if !result.policy.closed {
            result.warnings.push("the bank is public, so the node can return as a guest under a new key".into());
        }
        Ok(result)
    }

    pub fn admit(&self, request: &api::AdmitRequest) -> ApiResult<BankChange> {
        let (_deciding, node) = (self.deciding.lock(), parse_node_id(&request.node)?);
        let members = self.find_owned(request.bank.as_deref(), "that node", |_| true)?;
        let mut result = self.commit(&members, members.roster.admit(&node))?;
        if !self.banks.roster(&members.bank).may_read(&node) {
            result.warnings.push("the node is not among the readers: add it with 'folklore bank policy'".into());
        }
        Ok(result)
    }

    /// Makes a full member an owner too.
    pub fn name_owner(&self, request: &api::OwnerRequest) -> ApiResult<BankChange> {
        let node = parse_node_id(&request.node)?;
        let members = self.find_owned(request.bank.as_deref(), "that node", |it| it.keys().contains(&node))?;
        let holds_shard = self.holds_a_shard(&members.bank, &node)?;
        if !holds_shard && !members.keys().contains(&node) {
            return Err(ApiError::not_found("the bank has no such member: see 'folklore bank members'"));
        }
        let node = members.roster.role(&node).current_key;
        if node == self.banks.me {
            return Err(ApiError::refused("that is this node: name another member"));
        }
        if let Err(denial) = members.roster.check_write(&node) {
            return Err(ApiError::refused(format!("only a member that may write can be an owner, but {denial}")));
        }
        if members.roster.role(&node).left || (!holds_shard && members.peers.query_only.contains(&node)) {
            return Err(ApiError::refused("an owner needs a copy of the bank: join there without --query-only first"));
        }
        self.name_owners(&members.bank, &[node], request.hand_over)
    }

    /// With `resigns`, this node stops being an owner in the same commit.
    pub(crate) fn name_owners(&self, bank: &BankInfo, keys: &[AuthorId], resigns: bool) -> ApiResult<BankChange> {
        let _deciding = self.deciding.lock();
        let members = self.owned(Some(&bank.id.to_string()))?;
        let mut change = members.roster.name_owners(keys);
        if resigns {
            change.claims.push(Statement::Resigned.to_claim());
        }
        self.commit(&members, change)
    }

    pub fn revoke(&self, request: &api::RevokeRequest) -> ApiResult<BankChange> {
        let _deciding = self.deciding.lock();
        let name = match request.invitation.parse::<Tickets>().as_ref().map(|it| it.first().credential()) {
            Ok(Some(credential)) => credential.terms.id.to_string(),
            Ok(None) => {
                let remedy = "to end them all, run 'folklore bank policy BANK --close'";
                return Err(ApiError::bad_request(format!("a bank's plain tickets are all alike: {remedy}")));
            }
            Err(_) => request.invitation.clone(),
        };
        let members = self.find_owned(request.bank.as_deref(), "that invitation", |it| find(it, &name).is_some())?;
        let unknown = || ApiError::not_found("the bank has no such invitation: see 'folklore bank members'");
        let change = members.roster.revoke_invitation(&find(&members, &name).ok_or_else(unknown)?);
        let mut result = self.commit(&members, change)?;
        result.warnings.extend((!result.policy.closed).then(|| OPEN_BANK_WARNING.to_owned()));
        Ok(result)
    }

    fn commit(&self, before: &Members, mut change: Change) -> ApiResult<BankChange> {
        if !change.claims.is_empty() {
            change.claims.splice(..0, before.roster.next_round());
        }
        let (catalogue, bank) = (&self.banks.catalogue, &before.bank.id);
        let awaited = catalogue.awaited_bodies(bank);
        self.ingest.claim(bank, change.claims)?;
        let mut revived = catalogue.awaited_bodies(bank);
        revived.retain(|id| awaited.binary_search(id).is_err());
        let after = Members::of(&self.banks, before.bank.clone())?;
        let warnings = after.outdated_warning().into_iter().chain(revived_warning(&revived)).collect();
        Ok(BankChange {
            policy: self.policy_of(&after)?,
            tickets_closed: change.closes,
            kept: ids(&change.kept),
            revoked_invitations: newly_revoked(&before.roster, &after.roster),
            warnings,
        })
    }

    fn owned(&self, name: Option<&str>) -> ApiResult<Members> {
        let bank = self.banks.resolve(name)?;
        local_bank::check_shareable(&bank)?;
        if !self.banks.owns(&bank) {
            let remedy = self.way_to_an_owner(&bank);
            return Err(ApiError::refused(format!("only the owner of bank '{}' can do that: {remedy}", bank.name)));
        }
        Members::of(&self.banks, bank)
    }

    fn way_to_an_owner(&self, bank: &BankInfo) -> String {
        let (roster, me) = (self.banks.roster(bank), &self.banks.me);
        let is_person_an_owner = roster.owners().iter().any(|owner| roster.share_name(owner, me));
        match (roster.name(me), roster.name(&roster.owner())) {
            (Some(name), _) if is_person_an_owner => {
                format!("run 'folklore team owner \"{}\"' once on your other machine", brief(name))
            }
            (_, Some(owner)) => format!(
                "ask {}. If no owner is left, 'folklore team init --new --share-existing' carries on with the lessons",
                brief(owner)
            ),
            _ => format!("ask {}", roster.owner()),
        }
    }

    /// The named bank, or else the only one of this node's that `has` the request's `subject`.
    fn find_owned(&self, name: Option<&str>, subject: &str, has: impl Fn(&Members) -> bool) -> ApiResult<Members> {
        if name.is_some() {
            return self.owned(name);
        }
        let shared = self.banks.all().into_iter().filter(|bank| !local_bank::is_local(bank));
        let all = shared.map(|bank| Members::of(&self.banks, bank)).collect::<ApiResult<Vec<_>>>()?;
        let mut seen = BTreeSet::new();
        let found = all.iter().filter(|it| has(it) && seen.insert(it.bank.whole_id()));
        let (owned, joined): (Vec<_>, Vec<_>) = found.partition(|it| self.banks.owns(&it.bank));
        match (&owned[..], &joined[..]) {
            ([], []) => Err(ApiError::not_found(format!("no bank has {subject}: see 'folklore bank members'"))),
            ([only], _) | ([], [only, ..]) => self.owned(Some(&only.bank.id.to_string())),
            _ => {
                let names: Vec<&str> = owned.iter().map(|it| it.bank.name.as_str()).collect();
                Err(ApiError::bad_request(format!("give --bank with one of: {}", names.join(", "))))
            }
        }
    }
}

fn newly_revoked(before: &Roster, after: &Roster) -> Vec<String> {
    let was_valid = |id: &InvitationId| before.invitation(id).is_some_and(|state| !state.revoked);
    let revoked = after.invitations().filter(|state| state.revoked && was_valid(&state.terms.id));
    let label = |terms: &Invitation| if terms.name.is_empty() { terms.id.to_string() } else { redacted(&terms.name) };
    revoked.map(|state| label(&state.terms)).collect()
}

/// A curator's withdrawals and erasures end with its role.
fn revived_warning(lessons: &[LessonId]) -> Option<String> {
    let lessons: Vec<String> = lessons.iter().map(ToString::to_string).collect();
    (!lessons.is_empty()).then(|| {
        format!(
            "these lessons are no longer withdrawn or erased, and return if any member still has their text; \
             'folklore forget --everywhere ID' prevents that: {}",
            lessons.join(", ")
        )
    })
}

fn find(members: &Members, name: &str) -> Option<InvitationId> {
    let mut all = members.roster.invitations().map(|state| &state.terms).filter(|_| !name.is_empty());
    let found =
        all.find(|it| it.name == name || (name.len() >= api::MIN_ID_PREFIX && it.id.to_string().starts_with(name)));
    found.map(|terms| terms.id)
}

/// The text as it is stored: one line without secrets.
fn checked_description(text: &str) -> ApiResult<String> {
    let line = normalise(&redacted(text), Lines::One);
    if line.len() > MAX_DESCRIPTION_BYTES {
        return Err(ApiError::bad_request(format!(
            "a description has at most {MAX_DESCRIPTION_BYTES} bytes: shorten it"
        )));
    }
    Ok(line)
}

fn updated(policy: &Policy, update: &PolicyUpdate) -> ApiResult<Policy> {
    let keys = |list: &[String]| {
        list.iter().map(|id| parse_node_id(id)).collect::<ApiResult<BTreeSet<_>>>().map(Vec::from_iter)
    };
    let access = |list: &Option<Vec<String>>, current: &Access| match list {
        None => Ok(current.clone()),
        Some(list) if *list == [api::ANYONE] => Ok(Access::Anyone),
        Some(list) => keys(list).map(Access::Listed),
    };
    let policy = Policy {
        readers: access(&update.readers, &policy.readers)?,
        writers: access(&update.writers, &policy.writers)?,
        curators: update.curators.as_deref().map_or_else(|| Ok(policy.curators.clone()), keys)?,
        principals: policy.principals.clone(),
        records_per_author: update.author_quota.unwrap_or(policy.records_per_author),
        endorsed_only: update.review.unwrap_or(policy.endorsed_only),
    };
    let len = |access: &Access| if let Access::Listed(keys) = access { keys.len() } else { 0 };
    if len(&policy.readers) + len(&policy.writers) + policy.curators.len() > MAX_POLICY_KEYS {
        return Err(ApiError::bad_request(format!("a policy lists at most {MAX_POLICY_KEYS} keys: use invitations")));
    }
    Ok(policy)
}

/// The decisions that give a bank the rule for customers' data that `update` asks for.
fn redaction_changes(decisions: &Decisions, update: &PolicyUpdate) -> ApiResult<Vec<Decision>> {
    let Decisions { customer_data, corrections, .. } = decisions;
    let is_relaxed = decisions.removes_only_identifiers();
    let mut changes = Vec::new();
    let mut keeps_words = update.correction_words;
    if update.identifiers_only == Some(true) {
        if update.customer_data == Some(false) || keeps_words == Some(false) {
            return Err(ApiError::bad_request(
                "a bank that removes only identifiers has customers' data and keeps a correction's words: choose one rule",
            ));
        }
        keeps_words = Some(true);
        if !is_relaxed {
            changes = customer_data.set_identifiers_only();
        }
    } else if let Some(possible) = update.customer_data {
        if possible != customer_data.is_possible || !customer_data.is_declared() || is_relaxed {
            changes.push(customer_data.set(possible));
        }
    } else if is_relaxed && (update.identifiers_only == Some(false) || keeps_words == Some(false)) {
        changes.push(customer_data.set(true));
    }
    if let Some(kept) = keeps_words.filter(|kept| *kept != corrections.keeps_words()) {
        changes.push(corrections.set(kept));
    }
    Ok(changes)
}
