//! Lists a bank's members with their names, versions and last contacts, and describes a split.

use std::{collections::BTreeSet, time::Duration};

use folklore_api::{MemberHealth, MemberState, TimeMs};
use folklore_banks::{BankPresence, Members, Observations, Snapshot, to_author};
use folklore_pacing::timing;
use folklore_privacy::redacted;
use folklore_protocol::{AuthorId, Availability, Contact, MemberPresence, Profile, Time};
use folklore_sharing::MailboxReport;

/// A lost member counts as away for this long, because nodes replace failed links within seconds.
const GRACE: Duration = Duration::from_secs(10);
/// The members that a message names. The rest are counted.
const MAX_NAMED: usize = 5;

/// Everything that this node knows about the other members of one bank.
pub(super) struct Fleet<'a> {
    pub members: &'a Members,
    pub presence: &'a BankPresence,
    pub mailbox: Option<&'a MailboxReport>,
    pub snapshot: &'a Snapshot,
    pub observed: &'a Observations,
    pub me: AuthorId,
    pub now: Time,
}

impl Fleet<'_> {
    /// Describes `peers` and the members that use the mailbox, the most urgent state first.
    pub fn list(&self, peers: &[AuthorId]) -> Vec<MemberHealth> {
        let roster = &self.members.roster;
        let checked_in = self.mailbox.iter().flat_map(|report| report.check_ins.keys());
        let current = checked_in.filter(|id| roster.may_read(id) && !roster.role(id).left);
        let ids: BTreeSet<&AuthorId> = current.chain(peers).filter(|id| **id != self.me).collect();
        let mut list: Vec<_> = ids.into_iter().map(|id| self.describe(id)).collect();
        list.sort_by_cached_key(|member| (member.state, member.label()));
        list
    }

    pub fn find(&self, id: &AuthorId) -> Option<&MemberPresence> {
        let members = &self.presence.members;
        members.binary_search_by_key(id, |member| member.id).ok().map(|at| &members[at])
    }

    fn describe(&self, id: &AuthorId) -> MemberHealth {
        let bank = &self.members.bank;
        let presence = self.find(id);
        // Anyone can join a public bank, so its members' claims are neither shown nor alerted on.
        let profile = presence.and_then(|it| it.profile.as_ref()).filter(|_| !bank.is_public());
        let always_on = match profile.map(Profile::availability) {
            Some(Availability::AlwaysOn) => Some(true),
            Some(Availability::Intermittent) => Some(false),
            _ => None,
        };
        let check_in = self.mailbox.and_then(|report| report.check_ins.get(id)).copied();
        let peer = self.snapshot.peers.iter().find(|peer| peer.id == *id);
        let is_overdue = !bank.is_public()
            && presence.is_some_and(|it| Duration::from_millis(self.now - it.changed) >= timing::interval(GRACE));
        let state = match presence.map(|it| it.contact) {
            _ if peer.is_some_and(|peer| peer.greeted && peer.banks.contains(&bank.id)) => MemberState::Connected,
            Some(Contact::Direct | Contact::Indirect) => MemberState::Reachable,
            _ if check_in.is_some() && always_on != Some(true) => MemberState::Mailbox,
            Some(Contact::Stopped) => MemberState::Stopped,
            Some(Contact::CutOff) if is_overdue => MemberState::CutOff,
            Some(Contact::Lost) if is_overdue && always_on == Some(true) => MemberState::Missing,
            _ => MemberState::Away,
        };
        let last_heard = |it: &MemberPresence| {
            if state.is_reachable() { it.last_contact } else { self.observed.last_heard(id, it.last_contact) }
        };
        let seen = presence.map(last_heard).or(peer.and_then(|peer| peer.last_sync));
        let seen = seen.map(|time| TimeMs(time.0));
        let last_contact = match state {
            MemberState::Connected => Some(TimeMs(self.now.0)),
            MemberState::Mailbox => seen.max(check_in),
            _ => seen,
        };
        let shown = |text: &str| (!text.is_empty()).then(|| redacted(text));
        let host = profile.and_then(|it| shown(it.name()));
        let version = profile.and_then(|it| shown(it.version()));
        let checked_in_version = self.mailbox.and_then(|report| report.versions.get(id)).map(ToString::to_string);
        MemberHealth {
            id: id.to_string(),
            name: to_author(&self.members.roster, id, &self.me).name.or(host.clone()),
            host,
            version: if state == MemberState::Mailbox { checked_in_version } else { version.or(checked_in_version) },
            state,
            always_on,
            last_contact,
        }
    }
}

/// The start of the split, if any member is cut off.
pub(super) fn split_since(members: &[MemberHealth]) -> Option<TimeMs> {
    members.iter().filter(|member| member.state == MemberState::CutOff).filter_map(|member| member.last_contact).min()
}

pub(super) fn describe_split(members: &[MemberHealth], since: TimeMs) -> String {
    let cut_off = members.iter().filter(|member| member.state == MemberState::CutOff).count();
    format!(
        "split since {since}: no path to {cut_off} of {} other members ({}). Each side keeps working, and they merge \
         when a link returns. Check those machines and the network to them; 'folklore peers' lists every member",
        members.len(),
        names(members, MemberState::CutOff)
    )
}

/// Names the first few members in `state`.
pub(super) fn names(members: &[MemberHealth], state: MemberState) -> String {
    let labels: Vec<String> = members.iter().filter(|member| member.state == state).map(MemberHealth::label).collect();
    match labels.split_at_checked(MAX_NAMED) {
        Some((named, rest)) if !rest.is_empty() => format!("{} and {} more", named.join(", "), rest.len()),
        _ => labels.join(", "),
    }
}
